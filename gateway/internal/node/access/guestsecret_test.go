package access

import (
	"crypto/rand"
	"testing"
)

func TestGuestSecretDiffersFromASimilarName(t *testing.T) {
	id, secret := newGuestSecret()
	similar := "conferencing." + rand.Text()
	for name, want := range map[string]bool{
		secret:                   true,
		"cam" + secret + ".m3u8": true,
		secret + "2":             true,
		similar + "-" + secret:   true,
		similar:                  false,
		id:                       false,
	} {
		if got := containsGuestSecret(name); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}
