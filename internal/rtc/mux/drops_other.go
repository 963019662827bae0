//go:build !linux

package mux

import "syscall"

// socketDrops returns 0: only Linux reports receive buffer drops.
func socketDrops(syscall.Conn) uint64 { return 0 }
