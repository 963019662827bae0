package acceptenc

import (
	"net/http"
	"testing"
)

func TestGzip(t *testing.T) {
	for value, want := range map[string]bool{
		"":                  false,
		"identity":          false,
		"gzip":              true,
		"br, GZIP ;q=0.5":   true,
		"gzip;q=0, deflate": false,
		"gzip; q=0.000":     false,
		"gzip;q=":           false,
		"notgzip":           false,
	} {
		if got := Gzip(http.Header{"Accept-Encoding": {value}}); got != want {
			t.Errorf("%q: got %t, want %t", value, got, want)
		}
	}
}
