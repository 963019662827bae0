// Package errno classifies the errors of system calls in the same way on every system.
package errno

import (
	"errors"
	"slices"
	"syscall"
)

// Is reports whether err is a POSIX error such as syscall.EADDRINUSE, or this system's equivalent.
// errors.Is does not suffice: Windows has its own codes, and never returns those constants.
func Is(err error, posix syscall.Errno) bool {
	if errors.Is(err, posix) {
		return true
	}
	code, ok := errors.AsType[syscall.Errno](err)
	return ok && slices.Contains(equivalents(posix), code)
}
