//go:build !linux

package udp

import (
	"errors"
	"net"
	"net/netip"
)

// ControlSize is the room for the control message that carries a local address.
const ControlSize = 0

// Destination returns the zero address: only Linux reports one.
func Destination([]byte) netip.Addr { return netip.Addr{} }

func forceReadBuffer(*net.UDPConn, int) error  { return errors.ErrUnsupported }
func forceWriteBuffer(*net.UDPConn, int) error { return errors.ErrUnsupported }

// sender writes to the plain socket.
type sender struct{ conn *net.UDPConn }

func newSender(c *net.UDPConn) (*sender, error) { return &sender{c}, nil }

func (*sender) reportDestinations() error { return errors.ErrUnsupported }

func (s *sender) send(b []byte, to netip.AddrPort, _ netip.Addr) error {
	_, err := s.conn.WriteToUDPAddrPort(b, to)
	return err
}
