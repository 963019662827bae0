// Package ports lets several services share a TCP port. Each service listens for a
// protocol on an address. Listeners with the same address share one port, and each
// accepts only the connections of its protocol.
//
// The first bytes of a connection identify it as TLS, HTTP, STUN (which includes TURN),
// ICE-TCP or RTMP. The protocol inside TLS is identified by ALPN or, failing that, by the
// first decrypted bytes. A connection from a configured proxy begins with a PROXY
// protocol header, which is read first.
//
// Each port has one goroutine that accepts, and one for each connection whose protocol is
// not known yet. Connections are limited in number, size and time until their clients are
// admitted, and all together stay below the limit on open files. The lock order is
// Ports.mu, port.mu, limiter.mu.
package ports

import (
	"cmp"
	"container/list"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicemedia/sluice/internal/base/advice"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/errno"
	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/base/resource"
)

// Protocol identifies the application protocol of a connection.
type Protocol uint8

// The supported protocols.
const (
	HTTP      Protocol = iota // cleartext HTTP/1 and HTTP/2
	HTTPS                     // HTTP over TLS
	TURN                      // STUN and TURN over TCP
	TURNS                     // STUN and TURN over TLS
	ICE                       // ICE-TCP with RFC 4571 framing
	RTMP                      // RTMP over TCP
	RTMPS                     // RTMP over TLS
	protocols                 // number of protocols
)

func (p Protocol) String() string {
	return [protocols]string{"http", "https", "turn", "turns", "ice-tcp", "rtmp", "rtmps"}[p]
}

func (p Protocol) inTLS() bool { return p == HTTPS || p == TURNS || p == RTMPS }

// ErrNoCertificate is returned by Listen for a TLS protocol if Config.TLS is nil.
var ErrNoCertificate = errors.New("there is no certificate for TLS")

// Config configures the ports.
type Config struct {
	TLS *tls.Config // nil disables TLS; each port adds its protocols to a copy of NextProtos
	// Patience is the timeout for identifying the protocol of a connection, including
	// the TLS handshake. Zero means 10 s.
	Patience time.Duration
	// Proxies contains the addresses whose connections must begin with a PROXY
	// protocol header. Other peers may not send one. nil: there are none.
	Proxies interface{ Contains(netip.Addr) bool }
	Log     *slog.Logger

	// Pending is for the servers of this module, which admit each connection themselves. If
	// it is nil, a connection is admitted once its protocol is known.
	Pending *pending.Set

	// Env is for the tests of this module. Leave it nil.
	Env *env.Env
}

// Ports manages the TCP ports of a node.
type Ports struct {
	cfg     Config
	stats   counters
	limiter limiter
	pending *pending.Set

	mu   sync.Mutex // guards open
	open []*port
}

// counters holds the values behind Stats.
type counters struct {
	accepted           [protocols]atomic.Uint64
	unknown, overLimit atomic.Uint64
}

// Stats counts connections.
type Stats struct {
	Taken   map[string]uint64 // accepted, by protocol
	Unknown uint64            // closed before the protocol was identified, or because it has no listener
	Crowded uint64            // closed because too many connections were open or pending
}

// New returns a Ports. It opens no port until Listen is called.
func New(cfg Config) *Ports {
	if cfg.Patience == 0 {
		cfg.Patience = 10 * time.Second
	}
	return &Ports{
		cfg: cfg, pending: cmp.Or(cfg.Pending, new(pending.Set)),
		limiter: limiter{limit: connectionLimit(), open: map[*conn]*list.Element{}},
	}
}

// Listen returns a listener for the connections of one protocol to an address. Port 0
// selects a free port and so never shares that of another listener. A port closes with
// its last listener.
func (s *Ports) Listen(proto Protocol, address string) (net.Listener, error) {
	if proto.inTLS() && s.cfg.TLS == nil {
		return nil, ErrNoCertificate
	}
	resolved, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.open {
		if !Same(p.addr, resolved.AddrPort()) {
			continue
		}
		if l, err := p.add(proto); !errors.Is(err, net.ErrClosed) {
			return l, err
		}
	}
	s.open = slices.DeleteFunc(s.open, (*port).isClosed)
	ln, err := s.cfg.Env.ListenTCP(resolved.String())
	if err != nil {
		return nil, s.explain(err, resolved.AddrPort())
	}
	p := newPort(ln, &s.cfg, &s.stats, &s.limiter, s.pending)
	s.open = append(s.open, p)
	return p.add(proto)
}

// explain adds advice to an error from opening a port.
func (s *Ports) explain(err error, want netip.AddrPort) error {
	if errors.Is(err, fs.ErrPermission) && want.Port() < 1024 {
		return fmt.Errorf("%w: ports below 1024 need the capability CAP_NET_BIND_SERVICE (docs/https.md)", err)
	}
	for _, p := range s.open {
		if p.addr.Port() == want.Port() {
			return fmt.Errorf("%w: this node has %s already; write the same address in both places, and they share the port", err, p.addr)
		}
	}
	if errno.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w: another node on this machine? %s shows the process; stop it or use another port",
			err, advice.Local.FindListener("tcp", strconv.Itoa(int(want.Port()))))
	}
	return err
}

// Same reports whether two addresses denote the same port: they are equal and the port
// is not 0.
func Same(a, b netip.AddrPort) bool {
	normalize := func(ip netip.Addr) netip.Addr {
		if !ip.IsValid() { // of ":443"
			return netip.IPv6Unspecified()
		}
		return ip.Unmap()
	}
	return a.Port() != 0 && a.Port() == b.Port() && normalize(a.Addr()) == normalize(b.Addr())
}

// Stats returns the connection counters.
func (s *Ports) Stats() Stats {
	stats := Stats{Taken: map[string]uint64{}, Unknown: s.stats.unknown.Load(), Crowded: s.stats.overLimit.Load() + s.pending.Crowded()}
	for p := range protocols {
		stats.Taken[p.String()] = s.stats.accepted[p].Load()
	}
	return stats
}

// connectionLimit leaves a quarter of the process's file descriptors for the
// registry, recordings, their downloads and connections between nodes.
func connectionLimit() int { return resource.FileLimit() / 4 * 3 }
