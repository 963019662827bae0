//go:build unix

package resource

import (
	"math"
	"syscall"
)

// FileLimit returns how many files and sockets this process may have open.
func FileLimit() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return math.MaxInt32
	}
	return int(min(files.Cur, math.MaxInt32))
}
