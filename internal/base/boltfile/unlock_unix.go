//go:build linux || darwin

package boltfile

import (
	"os"
	"syscall"
)

// Unlock releases the lock that bbolt has taken on f. Closing is not enough while f is mapped, or
// while a child process that is being started still shares the descriptor.
func Unlock(f *os.File) {
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // fails only for a closed file
}
