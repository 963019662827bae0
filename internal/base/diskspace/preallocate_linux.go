package diskspace

import "golang.org/x/sys/unix"

// Allocated returns the disk space that a file holds, in bytes, or 0 if that is unknown.
func Allocated(path string) int64 {
	var s unix.Stat_t
	if unix.Stat(path, &s) != nil {
		return 0
	}
	return s.Blocks * 512
}

// Preallocate allocates disk space for a file to grow to size bytes, so that it can do so after
// something else has filled the disk. The file's size does not change. It reports false if the
// disk is full already or its file system cannot preallocate.
func Preallocate(path string, size int64) bool {
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Close(fd) }() // nothing was written
	return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, 0, size) == nil
}
