//go:build !linux

package mux

import (
	"errors"
	"net"
	"net/netip"
)

// openSenders fails: only Linux can choose which of several sockets on one address
// receives.
func openSenders(string, netip.AddrPort, *net.UDPConn, int) ([]*net.UDPConn, error) {
	return nil, errors.New("session: this system supports only one media socket")
}

func allowFragments(*net.UDPConn) error              { return nil }
func leavePoller(c *net.UDPConn) (sendSocket, error) { return c, nil }
func reportDrops(*net.UDPConn) error                 { return nil }

// tuneTCP does nothing on this system.
func tuneTCP(net.Conn) {}
