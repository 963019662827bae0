package bench

import (
	"bytes"
	"net"
	"sync"
	"time"

	"github.com/pion/transport/v5/packetio"
)

// pipe is the net.PacketConn on which the DTLS handshake runs.
type pipe struct {
	in   *packetio.Buffer
	peer net.Addr
	send func([]byte) error

	mu        sync.Mutex // guards the fields below
	flight    [][]byte   // datagrams sent since the last delivery
	delivered bool       // whether a datagram was delivered since the last send
	retired   bool
}

func newPipe(peer net.Addr, send func([]byte) error) *pipe {
	return &pipe{in: packetio.NewBuffer(), peer: peer, send: send}
}

// deliver queues a received datagram. If the buffer is full it drops the datagram, and
// the peer retransmits.
func (p *pipe) deliver(b []byte) {
	p.mu.Lock()
	p.delivered = true
	p.mu.Unlock()
	_, _ = p.in.Write(b, nil) // an error is a full or closed buffer
}

// retire discards all later writes, so that closing the DTLS connection sends no
// close_notify. It returns the last flight.
func (p *pipe) retire() [][]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.retired = true
	return p.flight
}

func (p *pipe) ReadFrom(b []byte) (int, net.Addr, error) {
	n, _, err := p.in.Read(b, nil)
	return n, p.peer, err
}

func (p *pipe) WriteTo(b []byte, _ net.Addr) (int, error) {
	p.mu.Lock()
	if p.retired {
		p.mu.Unlock()
		return len(b), nil
	}
	if p.delivered {
		p.flight, p.delivered = nil, false
	}
	p.flight = append(p.flight, bytes.Clone(b))
	p.mu.Unlock()
	if err := p.send(b); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (p *pipe) Close() error                       { return p.in.Close() }
func (p *pipe) LocalAddr() net.Addr                { return p.peer } // unused
func (p *pipe) SetDeadline(t time.Time) error      { return p.in.SetReadDeadline(t) }
func (p *pipe) SetReadDeadline(t time.Time) error  { return p.in.SetReadDeadline(t) }
func (p *pipe) SetWriteDeadline(_ time.Time) error { return nil }
