package transport

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/ice/v4"

	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// publisherConn is the publishers' share of the media socket.
type publisherConn interface {
	net.PacketConn
	ice.AddrPortReaderWriter
}

// helloRepeats lists the delays between retransmissions of a ClientHello.
var helloRepeats = [...]time.Duration{40 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond}

// helloRepeater retransmits a ClientHello at short intervals until the peer sends a
// DTLS record. ffmpeg (setup:passive) starts listening shortly after the first
// ClientHello reaches it, and DTLS would retransmit only a second later. Shortening all
// handshake timers does not work: if a flight reaches ffmpeg 9 after its handshake, it
// waits for a datagram before every packet it sends, which stops its media.
type helloRepeater struct {
	publisherConn

	mu      sync.Mutex // guards the fields below
	waiting map[netip.AddrPort]*pendingHello
	closed  bool
}

// pendingHello is a ClientHello that has not been answered yet.
type pendingHello struct {
	record []byte
	timer  *time.Timer
	sent   int // retransmissions so far
}

func newHelloRepeater(side publisherConn) *helloRepeater {
	return &helloRepeater{publisherConn: side, waiting: make(map[netip.AddrPort]*pendingHello)}
}

// WriteToAddrPort implements ice.AddrPortReaderWriter.
func (r *helloRepeater) WriteToAddrPort(b []byte, to netip.AddrPort) (int, error) {
	if isClientHello(b) {
		r.expectAnswer(b, to)
	}
	return r.publisherConn.WriteToAddrPort(b, to)
}

// WriteTo implements net.PacketConn.
func (r *helloRepeater) WriteTo(b []byte, to net.Addr) (int, error) {
	if a, ok := to.(*net.UDPAddr); ok {
		return r.WriteToAddrPort(b, a.AddrPort())
	}
	return r.publisherConn.WriteTo(b, to)
}

// ReadFromAddrPort implements ice.AddrPortReaderWriter.
func (r *helloRepeater) ReadFromAddrPort(b []byte) (int, netip.AddrPort, error) {
	n, from, err := r.publisherConn.ReadFromAddrPort(b)
	if err == nil && n > 0 && mux.IsDTLS(b[:n]) {
		r.answered(from)
	}
	return n, from, err
}

// ReadFrom implements net.PacketConn.
func (r *helloRepeater) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := r.ReadFromAddrPort(b)
	if err != nil {
		return 0, nil, err
	}
	return n, net.UDPAddrFromAddrPort(from), nil
}

// Close implements net.PacketConn.
func (r *helloRepeater) Close() error {
	r.mu.Lock()
	r.closed = true
	for to := range r.waiting {
		r.stopLocked(to)
	}
	r.mu.Unlock()
	return r.publisherConn.Close()
}

func (r *helloRepeater) expectAnswer(record []byte, to netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopLocked(to)
	if r.closed {
		return
	}
	h := &pendingHello{record: append([]byte(nil), record...)}
	h.timer = time.AfterFunc(helloRepeats[0], func() { r.repeat(h, to) })
	r.waiting[to] = h
}

func (r *helloRepeater) repeat(h *pendingHello, to netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting[to] != h {
		return
	}
	_, _ = r.publisherConn.WriteToAddrPort(h.record, to) // a failed write is like packet loss
	h.sent++
	if h.sent == len(helloRepeats) {
		delete(r.waiting, to)
		return
	}
	h.timer.Reset(helloRepeats[h.sent])
}

func (r *helloRepeater) answered(from netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopLocked(from)
}

// stopLocked stops the retransmissions to an address. The caller holds r.mu.
func (r *helloRepeater) stopLocked(to netip.AddrPort) {
	if h := r.waiting[to]; h != nil {
		h.timer.Stop()
		delete(r.waiting, to)
	}
}

// isClientHello reports whether b is an unencrypted handshake record that starts with a
// ClientHello (RFC 6347 sections 4.1 and 4.3.2).
func isClientHello(b []byte) bool {
	const handshake, clientHello, header = 22, 1, 13
	return len(b) > header && b[0] == handshake && b[3] == 0 && b[4] == 0 && b[header] == clientHello
}
