//go:build linux || darwin

package recording

import (
	"errors"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// freeSpace returns the bytes available on the file system of dir, which need not exist
// yet. If known is false, a full disk is only detected when a write fails.
func freeSpace(dir string) (free int64, known bool) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	if parent := filepath.Dir(dir); errors.Is(err, unix.ENOENT) && parent != dir {
		return freeSpace(parent)
	}
	if err != nil {
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true //nolint:unconvert // its type differs between systems
}
