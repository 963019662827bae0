package recording

import (
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"
)

func TestLeftoverIsRemovedLater(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs a system that refuses a path through a file")
	}
	parent := filepath.Join(t.TempDir(), "parent")
	dir := filepath.Join(parent, "sub", "id"+deletedSuffix)
	if err := os.WriteFile(parent, nil, 0o600); err != nil { // it makes the removal fail, also for root
		t.Fatal(err)
	}
	l := newEntryTable(slog.New(slog.DiscardHandler)).leftovers
	l.remove(dir)
	if err := os.Remove(parent); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	later := time.Now().Add(leftoverInterval)
	if !l.sweep(later) || l.sweep(later) {
		t.Error("want a leftover before the sweep, and none after it")
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the directory still exists")
	}
}
