//go:build linux || darwin

package diskspace

import (
	"errors"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Free returns the bytes available on the file system of path, which need not exist
// yet. If known is false, a full disk is only detected when a write fails.
func Free(path string) (free int64, known bool) {
	var s unix.Statfs_t
	err := unix.Statfs(path, &s)
	if parent := filepath.Dir(path); errors.Is(err, unix.ENOENT) && parent != path {
		return Free(parent)
	}
	if err != nil || s.Blocks == 0 { // some file systems report no size
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true //nolint:unconvert // its type differs between systems
}

// IsSameDisk reports whether two paths exist on one file system.
func IsSameDisk(a, b string) bool {
	var x, y unix.Stat_t
	return unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil && x.Dev == y.Dev
}
