//go:build !linux

package relay

import "net"

func tune(*net.TCPConn) {}
