package testenv

import (
	"syscall"
	"testing"
)

// mountTmpfs mounts a tmpfs on dir until the test ends.
func mountTmpfs(t testing.TB, dir, size string) error {
	t.Helper()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		return err
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return nil
}
