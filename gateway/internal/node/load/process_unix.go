//go:build unix

package load

import (
	"syscall"
	"time"
)

// processTime returns the user and system CPU time of the process, or 0 on error.
func processTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
