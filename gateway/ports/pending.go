package ports

import (
	"container/list"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// evictionGrace is how long a pending connection is safe from eviction. A client
	// that sends at once needs far less.
	evictionGrace = time.Second
	// maxPending limits the pending connections of a port, and maxPendingPerSource
	// those from one source. Many clients may share an address, but one source must not
	// lock out all others.
	maxPending          = 2048
	maxPendingPerSource = maxPending / 4
)

// pendingSet holds the connections of a port whose protocol is not known yet. When it
// is full, the oldest connection is evicted for a new one.
type pendingSet struct {
	mu        sync.Mutex // guards the fields below
	closed    bool
	conns     list.List // of *pendingConn, oldest first
	perSource map[netip.Prefix]int
}

// pendingConn is an entry of a pendingSet.
type pendingConn struct {
	conn       net.Conn
	source     netip.Prefix // the zero Prefix: not counted
	since      time.Time
	element    *list.Element // nil after removal
	identified bool          // the protocol is known; the entry is no longer evicted
}

func newPendingSet() *pendingSet { return &pendingSet{perSource: map[netip.Prefix]int{}} }

// add adds a connection, evicting another one if necessary. It returns nil if the set
// is closed or has no room. overLimit reports whether a limit caused an eviction or a
// refusal.
func (s *pendingSet) add(source netip.Prefix, c net.Conn, now time.Time) (p *pendingConn, overLimit bool) {
	p = &pendingConn{conn: c, source: source, since: now}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, false
	}
	full := s.conns.Len() >= maxPending
	sourceFull := p.source.IsValid() && s.perSource[p.source] >= maxPendingPerSource
	if full || sourceFull {
		oldest := s.oldest(p.source, sourceFull)
		if oldest == nil || now.Sub(oldest.since) < evictionGrace {
			return nil, true
		}
		s.remove(oldest)
		_ = oldest.conn.Close() // its reader sees the error
	}
	p.element = s.conns.PushBack(p)
	if p.source.IsValid() {
		s.perSource[p.source]++
	}
	return p, full || sourceFull
}

// oldest returns the oldest unidentified connection, or nil. If sameSource is set, it
// considers only connections from the given source.
func (s *pendingSet) oldest(source netip.Prefix, sameSource bool) *pendingConn {
	for e := s.conns.Front(); e != nil; e = e.Next() {
		if p := e.Value.(*pendingConn); !p.identified && (!sameSource || p.source == source) {
			return p
		}
	}
	return nil
}

func (s *pendingSet) remove(p *pendingConn) {
	if p.element == nil {
		return
	}
	s.conns.Remove(p.element)
	p.element = nil
	if !p.source.IsValid() {
		return
	}
	if s.perSource[p.source]--; s.perSource[p.source] == 0 {
		delete(s.perSource, p.source)
	}
}

// markIdentified protects a connection from eviction until it is delivered. It returns
// false if the connection has already been evicted and closed.
func (s *pendingSet) markIdentified(p *pendingConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.identified = p.element != nil
	return p.identified
}

func (s *pendingSet) release(p *pendingConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(p)
}

// close empties the set and closes all unidentified connections.
func (s *pendingSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for s.conns.Len() > 0 {
		p := s.conns.Front().Value.(*pendingConn)
		s.remove(p)
		if !p.identified { // otherwise deliver notices that the listener is closed
			_ = p.conn.Close() // its reader sees the error
		}
	}
}

// sourcePrefix returns the prefix that identifies a client: its IPv4 address or its
// IPv6 /64. It returns the zero Prefix for loopback, from where proxies connect for all
// their clients.
func sourcePrefix(a net.Addr) netip.Prefix {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	ip := tcp.AddrPort().Addr().Unmap().WithZone("")
	if ip.IsLoopback() {
		return netip.Prefix{}
	}
	bits := ip.BitLen()
	if ip.Is6() {
		bits = 64
	}
	prefix, _ := ip.Prefix(bits) // bits is in range
	return prefix
}
