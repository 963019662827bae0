package turnsrv

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Server is a TURN server for clients that cannot reach the media addresses directly.
type Server struct {
	cfg              Config
	log              *slog.Logger
	started          time.Time
	targets          atomic.Pointer[targets]
	challengeLimiter *prefixLimiter // limits responses to TURN requests without valid credentials
	bindingLimiter   *prefixLimiter // limits responses to Binding requests
	buffers          sync.Pool
	count            counters
	running          sync.WaitGroup // this package's goroutines
	reading          sync.WaitGroup // pion's goroutines, which block in ReadFrom
	draining         atomic.Bool

	addressMu sync.Mutex // guards others, cfg.Media and cfg.Relayed; no other lock is taken under it
	others    []netip.AddrPort

	mu             sync.Mutex // guards the rest
	closing        bool
	allocations    map[*allocation]struct{}
	perSession     map[string]int
	perAddress     map[netip.Addr]int
	perSubnet      map[netip.Addr]int
	packetConns    map[*packetConn]struct{}
	connsPerSubnet map[netip.Addr]int // TCP and TLS
	ports          map[uint16]bool    // reserved relay ports
}

// New starts a server. It takes ownership of the sockets and listeners in cfg, even if
// it fails.
func New(cfg Config) (*Server, error) {
	s := &Server{
		cfg: cfg, log: cfg.Log, started: time.Now(),
		challengeLimiter: newPrefixLimiter(cfg.Limits.Challenges, cfg.Limits.ChallengesOfAll),
		bindingLimiter:   newPrefixLimiter(5*cfg.Limits.Challenges, 5*cfg.Limits.ChallengesOfAll), // Binding responses amplify traffic twofold, challenges fourfold
		buffers:          sync.Pool{New: func() any { return new([datagramBuffer]byte) }},
		allocations:      make(map[*allocation]struct{}),
		perSession:       make(map[string]int), perAddress: make(map[netip.Addr]int), perSubnet: make(map[netip.Addr]int),
		packetConns: make(map[*packetConn]struct{}), connsPerSubnet: make(map[netip.Addr]int), ports: make(map[uint16]bool),
	}
	s.SetOwn(cfg.Media, cfg.Relayed)
	err := cfg.check()
	for _, c := range cfg.Packets {
		if err == nil {
			err = s.serve(newSocket(c))
		}
	}
	if err != nil {
		for _, c := range cfg.Packets {
			_ = c.Close() // some are closed already
		}
		return nil, errors.Join(err, s.Close())
	}
	for _, l := range cfg.Listeners {
		s.running.Go(func() { s.accept(l) })
	}
	return s, nil
}

// now returns the time since the server started, which is the clock of the rate
// limiters.
func (s *Server) now() time.Duration { return time.Since(s.started) }

// SetOthers replaces the media addresses of other nodes.
func (s *Server) SetOthers(others []netip.AddrPort) {
	s.addressMu.Lock()
	defer s.addressMu.Unlock()
	s.others = others
	s.targets.Store(newTargets(s.cfg.Media, s.others))
}

// SetOwn replaces Config.Media and Config.Relayed. Existing allocations keep their relayed
// addresses and their in-memory paths.
func (s *Server) SetOwn(media []netip.AddrPort, relayed []netip.Addr) {
	s.addressMu.Lock()
	defer s.addressMu.Unlock()
	s.cfg.Media = media
	s.cfg.Relayed = relayed
	s.targets.Store(newTargets(s.cfg.Media, s.others))
}

// Drain sets whether new allocations are refused.
func (s *Server) Drain(on bool) { s.draining.Store(on) }

// Guests returns the number of allocations that relayed data to another node in the
// last ten seconds. Their sessions belong to other nodes, so a drain would otherwise
// not count them.
func (s *Server) Guests() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, now := 0, s.now()
	for a := range s.allocations {
		if at := time.Duration(a.active.Load()); at > 0 && now-at < guestWindow {
			n++
		}
	}
	return n
}

// guestWindow is longer than the interval between consent checks (RFC 7675).
const guestWindow = 10 * time.Second

// End ends the allocations of a session and closes their TCP and TLS connections.
func (s *Server) End(session string) {
	s.mu.Lock()
	var ended []*allocation
	if s.perSession[session] > 0 {
		for a := range s.allocations {
			if a.account.session == session {
				ended = append(ended, a)
			}
		}
	}
	s.mu.Unlock()
	for _, a := range ended {
		a.drop()
	}
}

// Close closes all sockets, connections and allocations, and waits for the goroutines.
func (s *Server) Close() error {
	s.mu.Lock()
	s.closing = true
	var packetConns []*packetConn
	for pc := range s.packetConns {
		packetConns = append(packetConns, pc)
	}
	var allocations []*allocation
	for a := range s.allocations {
		allocations = append(allocations, a)
	}
	s.mu.Unlock()
	var errs []error
	for _, l := range s.cfg.Listeners {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	for _, pc := range packetConns {
		if err := pc.Close(); !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	for _, a := range allocations {
		a.end()
	}
	s.running.Wait()
	s.reading.Wait()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("turnsrv: close: %w", err)
	}
	return nil
}

// takePort reserves a random free port of the range. It returns false if there is none.
func (s *Server) takePort() (uint16, bool) {
	first, n := int(s.cfg.Ports.First), int(s.cfg.Ports.Last)-int(s.cfg.Ports.First)+1
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.ports) >= n {
		return 0, false
	}
	for at := rand.IntN(n); ; at++ { //nolint:gosec // the port need not be secret: only media addresses can send through it
		port := uint16(first + at%n)
		if !s.ports[port] {
			s.ports[port] = true
			return port, true
		}
	}
}

func (s *Server) freePort(port uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ports, port)
}

// relayedFor returns the relayed address of the requested family. If family is 0, it
// prefers IPv4 (RFC 8656 section 7.2) and falls back to the first address.
func (s *Server) relayedFor(family byte) (netip.Addr, bool) {
	s.addressMu.Lock()
	defer s.addressMu.Unlock()
	first := func(is4 bool) (netip.Addr, bool) {
		i := slices.IndexFunc(s.cfg.Relayed, func(a netip.Addr) bool { return a.Is4() == is4 })
		if i < 0 {
			return netip.Addr{}, false
		}
		return s.cfg.Relayed[i], true
	}
	if family != 0 {
		return first(family == family4)
	}
	if a, ok := first(true); ok {
		return a, true
	}
	return first(false)
}
