//go:build linux || darwin || windows

package diskspace

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFree(t *testing.T) {
	dir := t.TempDir()
	file, missing := filepath.Join(dir, "file"), filepath.Join(dir, "not", "yet")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, file, missing, ".", "missing"} {
		if free, known := Free(path); !known || free <= 0 {
			t.Errorf("%s: got %d bytes and known = %t, want some", path, free, known)
		}
	}
	if !IsSameDisk(dir, file) || IsSameDisk(dir, missing) {
		t.Errorf("got the same disk %t for a file and %t for a missing one", IsSameDisk(dir, file), IsSameDisk(dir, missing))
	}
}
