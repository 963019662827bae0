//go:build !windows

package errno

import "syscall"

func equivalents(syscall.Errno) []syscall.Errno { return nil }
