package srt

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	srtnet "github.com/datarhei/gosrt/net"
	"github.com/datarhei/gosrt/packet"
	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/base/udp"
)

// lingerTime is how long a finished caller is remembered, so that a repetition of its
// handshake is not taken for a new request.
const lingerTime = time.Second

// batchSize is the most datagrams that one system call reads.
const batchSize = 32

// Config configures a Listener.
type Config struct {
	Address string
	// Latency is how long to wait for a lost packet; zero means 120 ms. A caller may raise it to 8 s.
	Latency time.Duration
	// Passphrase makes encryption mandatory. Without it, callers must not encrypt.
	Passphrase string
	// DefaultStreamID is used for a caller that sends none.
	DefaultStreamID string
	// WrongPassphrase counts a caller's failure, and reports whether its address has had too many.
	// It may be nil.
	WrongPassphrase func(from netip.Addr) (limited bool)
	// Pending counts the callers that await a decision, or were refused less than lingerTime ago.
	// If it is nil, the listener has a set of its own.
	Pending *pending.Set
	Log     *slog.Logger // may be nil
	Env     *env.Env     // nil for the system's network
}

// Listener accepts encoders on a UDP port.
type Listener struct {
	config   Config
	socket   *udp.Conn
	cookies  *srtnet.SYNCookie
	logLimit *rate.Limiter
	// derivations limits the passphrases that a subnet may try, because each costs a run of PBKDF2.
	derivations *ratelimit.Failures
	handlers    sync.WaitGroup
	closed      chan struct{}

	mu        sync.Mutex              // guards the fields below, the responses of encoders, and closing closed
	encoders  map[socketKey]*encoder  // by the caller's socket ID
	receivers map[socketKey]*receiver // by the local socket ID
}

type socketKey struct {
	remote netip.AddrPort
	id     uint32
}

// Listen opens the port. Callers get no response before Serve.
func Listen(c Config) (*Listener, error) {
	if err := checkPassphrase(c.Passphrase); err != nil {
		return nil, err
	}
	socket, err := c.openSocket()
	if err != nil {
		return nil, fmt.Errorf("listen for SRT: %w", err)
	}
	l, err := newListener(socket, c)
	if err != nil {
		_ = socket.Close()
		return nil, fmt.Errorf("listen for SRT: %w", err)
	}
	return l, nil
}

func (c Config) openSocket() (udp.Socket, error) {
	address, err := net.ResolveUDPAddr("udp", c.Address)
	if err != nil {
		return nil, err
	}
	at := address.AddrPort()
	return c.Env.ListenUDP("udp", netip.AddrPortFrom(at.Addr().Unmap(), at.Port()))
}

func newListener(socket udp.Socket, c Config) (*Listener, error) {
	c.Latency, c.Log = cmp.Or(c.Latency, defaultLatency), cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	c.Pending = cmp.Or(c.Pending, new(pending.Set))
	cookies, err := srtnet.NewSYNCookie(c.Address, nil)
	if err != nil {
		return nil, err
	}
	_ = udp.SetBuffers(socket, socketBuffer) // smaller buffers only cost retransmissions
	conn, err := udp.NewConn(socket)
	if err == nil {
		err = conn.Coalesce()
	}
	if err != nil {
		return nil, err
	}
	return &Listener{
		config: c, socket: conn, cookies: cookies, derivations: ratelimit.NewFailures(), logLimit: rate.NewLimiter(1, 10), closed: make(chan struct{}),
		encoders: map[socketKey]*encoder{}, receivers: map[socketKey]*receiver{},
	}, nil
}

// Addr returns the address of the port.
func (l *Listener) Addr() net.Addr { return l.socket.LocalAddr() }

// Close ends all connections and closes the port. It may be called again.
func (l *Listener) Close() error {
	if !l.endConnections() {
		return nil
	}
	return l.socket.Close() // it waits for receive, which takes the lock
}

// endConnections reports false if it has been called before.
func (l *Listener) endConnections() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isClosed(l.closed) {
		return false
	}
	close(l.closed)
	for _, r := range l.receivers {
		r.close()
	}
	return true
}

// Serve calls handle on a new goroutine for each encoder, whose connection ends when handle
// returns. Serve returns after Close, when all those calls have returned.
func (l *Listener) Serve(handle func(bridge.Encoder)) {
	defer l.handlers.Wait()
	receive := func(b []byte, from netip.AddrPort, local netip.Addr) bool {
		if e := l.receive(b, from, local); e != nil {
			l.handlers.Go(func() { e.serve(handle) })
		}
		return true
	}
	for datagrams := udp.NewReader(l.socket, batchSize); ; {
		if errors.Is(datagrams.Read(receive), net.ErrClosed) { // another error concerns one datagram
			return
		}
	}
}

// receive handles a datagram, and returns the encoder if it is a new request.
func (l *Listener) receive(b []byte, from netip.AddrPort, local netip.Addr) *encoder {
	p, ok := parsePacket(b)
	if !ok {
		return nil
	}
	if isHandshake(p) {
		return l.handshake(p, from, local)
	}
	l.mu.Lock()
	r := l.receivers[socketKey{from, p.Header().DestinationSocketId}]
	l.mu.Unlock()
	if r != nil {
		r.enqueue(p)
	}
	return nil
}

// handshake responds to a handshake packet, or returns the encoder whose new request it is.
// Nothing is stored before the cookie has proved the caller's address.
func (l *Listener) handshake(p packet.Packet, from netip.AddrPort, local netip.Addr) *encoder {
	h, valid := parseHandshake(p)
	to := peer{h.SRTSocketId, time.Now(), func(b []byte) { _ = l.socket.WriteDatagram(b, from, local) }}
	h.PeerIP.FromNetIP(from.Addr().AsSlice())
	// Responding to a response would let a forged packet circulate between two listeners.
	if h.HandshakeType == packet.HSTYPE_INDUCTION && h.ExtensionField != handshakeMagic {
		h.Version, h.EncryptionField, h.ExtensionField, h.SynCookie = 5, 0, handshakeMagic, l.cookies.Get(from.String())
		to.control(packet.CTRLTYPE_HANDSHAKE, 0, &h)
		return nil
	}
	if h.HandshakeType != packet.HSTYPE_CONCLUSION || !l.cookies.Verify(h.SynCookie, from.String()) {
		return nil
	}
	e := &encoder{listener: l, peer: to, remote: from, handshake: h, valid: valid}
	if !l.add(e) {
		return nil
	}
	e.pending = l.config.Pending.Add(from.Addr(), func(reason error) { e.rejectAndLog(rejectBacklog, reason.Error()) })
	return e
}

// add stores an encoder and reports whether it is new. Otherwise it repeats the response, if any.
func (l *Listener) add(e *encoder) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := socketKey{e.remote, e.peer.id}
	if known := l.encoders[key]; known != nil {
		if known.response != nil {
			known.peer.control(packet.CTRLTYPE_HANDSHAKE, 0, known.response)
		}
		return false
	}
	l.encoders[key] = e
	return true
}

// remove forgets an encoder after lingerTime, or when it makes room for another.
func (l *Listener) remove(e *encoder) {
	select {
	case <-time.After(lingerTime):
	case <-e.pending.Dropped():
	case <-l.closed:
	}
	e.pending.Remove()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.encoders, socketKey{e.remote, e.peer.id})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
