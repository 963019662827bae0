//go:build linux || darwin || windows

package dirlock

import (
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
)

func TestLock(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	var first, second Lock
	defer second.Release()
	for _, name := range []string{filepath.Join(dir, "missing"), dir, dir} {
		if err := first.Acquire(name, log); err != nil {
			t.Fatal(err)
		}
	}
	if err := second.Acquire(dir, log); !errors.Is(err, errLocked) {
		t.Errorf("while it is held: got %v, want %v", err, errLocked)
	}
	first.Release()
	if err := second.Acquire(dir, log); err != nil {
		t.Errorf("after the release: got %v, want nil", err)
	}
}
