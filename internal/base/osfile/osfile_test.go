package osfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestOpenFileCanBeRenamedAndDeleted(t *testing.T) {
	dir := t.TempDir()
	first, second := filepath.Join(dir, "first"), filepath.Join(dir, "second")
	if err := os.WriteFile(first, []byte("video"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := Open(first)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := errors.Join(Rename(first, second), os.Remove(second)); err != nil {
		t.Error(err)
	}
	if got, err := io.ReadAll(f); string(got) != "video" {
		t.Errorf("got %q and %v, want the content", got, err)
	}
	if _, err := Open(first); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want %v", err, fs.ErrNotExist)
	}
}

func TestNamesOfDevices(t *testing.T) {
	dir := Literal(t.TempDir())
	for _, name := range []string{"aux.1", "con.1", "NUL.1", "com1.1"} {
		file := filepath.Join(dir, name, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(name), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(file); string(got) != name {
			t.Errorf("got %q and %v, want %q", got, err, name)
		}
		if err := errors.Join(os.Remove(file), os.Remove(filepath.Dir(file))); err != nil {
			t.Error(err)
		}
	}
}
