//go:build !linux

package mux

import "net"

// socketDrops returns 0: only Linux reports receive buffer drops.
func socketDrops(*net.UDPConn) uint64 { return 0 }
