package diskspace

import "golang.org/x/sys/unix"

// Preallocate allocates disk space for a file to grow by ahead bytes, so that it can do so
// after something else has filled the disk. The file's size does not change. It returns the
// bytes that are allocated beyond the size, which are fewer if the disk is full already or its
// file system cannot preallocate.
func Preallocate(path string, ahead int64) int64 {
	var s unix.Stat_t
	if unix.Stat(path, &s) != nil {
		return 0
	}
	allocated := s.Blocks*512 - s.Size
	if allocated >= ahead {
		return allocated
	}
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return max(allocated, 0)
	}
	defer func() { _ = unix.Close(fd) }() // nothing was written
	ahead += ahead / 8                    // so that most calls end early
	if unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, 0, s.Size+ahead) != nil {
		return max(allocated, 0)
	}
	return ahead
}
