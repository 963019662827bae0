package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPasswordFileIsNormalized(t *testing.T) {
	longer := strings.Repeat("\u0958", 300) // its NFC exceeds the limit
	for content, want := range map[string]string{"cafe\u0301\n": "caf\u00e9", "caf\u00e9": "caf\u00e9", "\ufb01": "\ufb01", longer: longer} {
		path := filepath.Join(t.TempDir(), "password")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readPassword(t.Context(), path, io.Discard); got != want || err != nil {
			t.Errorf("%+.20q: got %+.20q, %v, want %+.20q", content, got, err, want)
		}
	}
}
