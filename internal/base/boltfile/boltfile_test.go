package boltfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOpenClosesFileAfterPanic(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file.db")
	db, err := Open(path, time.Nanosecond)
	must(t, err)
	must(t, db.Close())
	content, err := os.ReadFile(path)
	must(t, err)
	clear(content[2*os.Getpagesize():]) // all but the meta pages
	must(t, os.WriteFile(path, content, 0o600))

	var handle *os.File
	_, err = open(path, time.Nanosecond, func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
		handle, err = os.OpenFile(name, flag, mode)
		return handle, err
	})
	if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "invalid freelist page") {
		t.Errorf("got %v, want ErrDamaged with bbolt's panic about the freelist", err)
	}
	if err := handle.Close(); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("Close: got %v, want %v", err, fs.ErrClosed)
	}
}

func TestCheckFreelist(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file.db")
	must(t, checkFreelist(path)) // a new database
	content := sample(t, true)
	must(t, os.WriteFile(path, content, 0o600))
	must(t, checkFreelist(path))

	clear(content[2048:]) // all but the meta pages
	must(t, os.WriteFile(path, content, 0o600))
	if err := checkFreelist(path); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v, want %v", err, ErrDamaged)
	}
}

func TestOpenErrors(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(filepath.Join(dir, "locked"), time.Nanosecond)
	must(t, err)
	defer db.Close()
	must(t, os.WriteFile(filepath.Join(dir, "text"), []byte("text"), 0o600))
	for name, want := range map[string]error{"locked": ErrInUse, "text": ErrDamaged, "missing/file": fs.ErrNotExist} {
		_, err := Open(filepath.Join(dir, name), time.Nanosecond)
		if !errors.Is(err, want) || errors.Is(err, ErrDamaged) != errors.Is(want, ErrDamaged) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}
