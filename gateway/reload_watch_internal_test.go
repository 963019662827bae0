package gateway

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestFileWatcher(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	replace := func(size int) {
		next, modified := path+".next", time.Unix(1, 0)
		if err := errors.Join(os.WriteFile(next, make([]byte, size), 0o600), os.Chtimes(next, modified, modified), os.Rename(next, path)); err != nil {
			t.Fatal(err)
		}
	}
	replace(0)
	var w fileWatcher
	w.add(path)
	for range 2 * maxSettlePolls {
		if w.poll() {
			t.Fatal("an unchanged file is reported")
		}
	}
	replace(0)
	if first, second := w.poll(), w.poll(); first || !second {
		t.Errorf("replaced with the same size and time: got %t, %t, want false, true", first, second)
	}
	w = fileWatcher{}
	w.add(path)
	for polls := 1; time.Duration(polls)*filePollInterval <= 2*time.Second; polls++ {
		replace(polls)
		if w.poll() {
			return
		}
	}
	t.Error("a file that keeps changing is not reported within 2 s")
}
