package udp

import (
	"errors"
	"net"
	"syscall"

	"github.com/sluicemedia/sluice/internal/base/errno"
)

// Buffers sets the buffer sizes of a socket. A process with CAP_NET_ADMIN gets
// the requested size; for others Linux silently caps it at net.core.rmem_max or
// net.core.wmem_max (socket(7)).
type Buffers struct{ Conn *net.UDPConn }

// SetReadBuffer requests a receive buffer of the given size.
func (b Buffers) SetReadBuffer(bytes int) error {
	if forceReadBuffer(b.Conn, bytes) == nil {
		return nil
	}
	return setLargest(b.Conn.SetReadBuffer, bytes)
}

// SetWriteBuffer requests a send buffer of the given size.
func (b Buffers) SetWriteBuffer(bytes int) error {
	if forceWriteBuffer(b.Conn, bytes) == nil {
		return nil
	}
	return setLargest(b.Conn.SetWriteBuffer, bytes)
}

// setLargest halves a size until it is accepted. macOS and the BSDs refuse what Linux caps.
func setLargest(set func(bytes int) error, bytes int) error {
	const smallest = 1 << 20 // less would not improve on their defaults
	for ; ; bytes /= 2 {
		if err := set(bytes); !errno.Is(err, syscall.ENOBUFS) || bytes/2 < smallest {
			return err
		}
	}
}

// SetBuffers requests the same size for both directions. A simulated socket keeps its own.
func SetBuffers(s Socket, bytes int) error {
	c, ok := s.(*net.UDPConn)
	if !ok {
		return nil
	}
	return errors.Join(Buffers{c}.SetReadBuffer(bytes), Buffers{c}.SetWriteBuffer(bytes))
}
