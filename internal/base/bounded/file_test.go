package bounded_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/bounded"
)

func TestReadFile(t *testing.T) {
	const limit = 1 << 10
	path := filepath.Join(t.TempDir(), "file")
	if _, err := bounded.ReadFile(path, limit); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing file: got %v, want %v", err, fs.ErrNotExist)
	}
	if err := os.WriteFile(path, make([]byte, limit), 0o600); err != nil {
		t.Fatal(err)
	}
	if data, err := bounded.ReadFile(path, limit); err != nil || len(data) != limit {
		t.Errorf("at the limit: got %d bytes, %v, want %d", len(data), err, limit)
	}
	if err := os.Truncate(path, limit+1); err != nil {
		t.Fatal(err)
	}
	want := path + " is larger than 1 KiB"
	if _, err := bounded.ReadFile(path, limit); err == nil || err.Error() != want {
		t.Errorf("over the limit: got %v, want %s", err, want)
	}
}
