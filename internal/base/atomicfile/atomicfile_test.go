package atomicfile_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
)

// wantOnly checks that name has the given content and is alone in its directory.
func wantOnly(t *testing.T, name, want string) {
	t.Helper()
	if got, err := os.ReadFile(name); err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	if entries, err := os.ReadDir(filepath.Dir(name)); err != nil || len(entries) != 1 {
		t.Errorf("got entries %v, %v, want one", entries, err)
	}
}

func TestWriteKeepsOldContentOnError(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name+atomicfile.TempSuffix, []byte("left by a crash"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		text string
		err  error
	}{{"old", nil}, {"new", io.ErrShortWrite}} {
		err := atomicfile.Write(name, func(w io.Writer) error {
			_, err := io.WriteString(w, c.text)
			return errors.Join(err, c.err)
		})
		if !errors.Is(err, c.err) {
			t.Errorf("got %v, want %v", err, c.err)
		}
		wantOnly(t, name, "old")
	}
}

func TestWriteFileIsPrivate(t *testing.T) {
	name := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(name, []byte("public"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.WriteFile(name, []byte("secret")); err != nil {
		t.Fatal(err)
	}
	wantOnly(t, name, "secret")
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	if got := info.Mode().Perm(); got != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("got mode %o, want 600", got)
	}
}
