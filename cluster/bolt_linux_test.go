package cluster

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Between fork and exec, a child process has a copy of every descriptor.
func TestSharedLockIsNotLeftToAChild(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), logFile)
	openAndClose := func() {
		db, err := openBolt(path, durable)
		if err == nil {
			err = db.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	openAndClose()
	err := withSharedLock(path, func(f *os.File) error {
		inherited, err := syscall.Dup(int(f.Fd()))
		t.Cleanup(func() { _ = syscall.Close(inherited) })
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	openAndClose()
}
