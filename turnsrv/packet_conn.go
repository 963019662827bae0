package turnsrv

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/turn/v4"
)

// packetConn presents a UDP socket or a connection to pion. pion handles one message at
// a time, so all its callbacks and writes between two calls of ReadFrom belong to
// request.
type packetConn struct {
	server    *Server
	transport transport
	stream    *streamConn // the transport, unless that is a UDP socket
	// request is the request that pion is handling. Only the goroutine that calls
	// ReadFrom uses it.
	request request

	mu          sync.RWMutex // guards allocations; taken after Server.mu and before streamConn.mu
	allocations map[netip.AddrPort]*allocation
}

// serve starts a pion server on a socket or connection.
func (s *Server) serve(c transport) error {
	pc := &packetConn{server: s, transport: c, allocations: make(map[netip.AddrPort]*allocation)}
	pc.stream, _ = c.(*streamConn)
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		return errors.Join(net.ErrClosed, c.Close())
	}
	s.packetConns[pc] = struct{}{}
	s.reading.Add(1)
	s.mu.Unlock()
	// pion's goroutine exits when ReadFrom fails.
	_, err := turn.NewServer(turn.ServerConfig{
		Realm: realm, AuthHandler: pc.authenticate, QuotaHandler: pc.admit, EventHandler: pc.events(), LoggerFactory: pionLogger{s.log},
		PacketConnConfigs: []turn.PacketConnConfig{{PacketConn: pc, RelayAddressGenerator: generator{pc}, PermissionHandler: pc.permit}},
	})
	if err != nil {
		s.removeConn(pc)
		return fmt.Errorf("turnsrv: %w", err)
	}
	return nil
}

// removeConn unregisters and closes a packetConn that pion no longer reads.
func (s *Server) removeConn(pc *packetConn) {
	s.mu.Lock()
	s.unregisterLocked(pc)
	s.mu.Unlock()
	_ = pc.transport.Close() // already closed or broken
	s.reading.Done()
}

func (pc *packetConn) allocationOf(client netip.AddrPort) *allocation {
	pc.mu.RLock()
	defer pc.mu.RUnlock()
	return pc.allocations[client]
}

func (pc *packetConn) addAllocation(a *allocation) {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	pc.allocations[a.client] = a
	if pc.stream != nil {
		pc.stream.idleTimer.Stop()
	}
}

func (pc *packetConn) removeAllocation(a *allocation) {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	if pc.allocations[a.client] == a { // the client may already have a newer allocation
		delete(pc.allocations, a.client)
		if pc.stream != nil {
			pc.stream.restartIdleTimer()
		}
	}
}

// ReadFrom returns the next request for pion. It handles all other messages itself.
func (pc *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	err := pc.transport.read(func(message []byte, from netip.AddrPort, local netip.Addr) bool {
		return !from.IsValid() || len(message) >= len(b) || !pc.filter(message, from, local)
	})
	if err != nil {
		pc.server.removeConn(pc)
		return 0, nil, err
	}
	return copy(b, pc.request.message), net.UDPAddrFromAddrPort(pc.request.from), nil
}

// filter relays data messages, drops invalid or rate-limited ones, and reports whether
// b is a request that pion should handle.
func (pc *packetConn) filter(b []byte, from netip.AddrPort, local netip.Addr) bool {
	s := pc.server
	refuse := func(reason Refused) bool {
		s.count.refused[reason].Add(1)
		return false
	}
	if isChannelData(b) {
		a := pc.allocationOf(from)
		number, data, ok := channelData(b)
		switch {
		case !ok:
			return refuse(RefusedMalformed)
		case a == nil:
			return refuse(RefusedUnknown)
		}
		a.onChannel(number, data)
		return false
	}
	if !isMessage(b) {
		return refuse(RefusedMalformed)
	}
	switch messageType(b) {
	case sendIndication:
		a := pc.allocationOf(from)
		if a == nil {
			return refuse(RefusedUnknown)
		}
		a.onSend(peerOf(b), attribute(b, attrData))
		return false
	case bindingRequest:
		if !pc.transport.isStream() && !s.bindingLimiter.allow(from.Addr(), s.now()) {
			return refuse(RefusedUnsolicited)
		}
	case allocateRequest, refreshRequest, permissionRequest, channelRequest:
		// Limit responses to unauthenticated UDP requests, whose source address may be
		// spoofed.
		if attribute(b, attrIntegrity) == nil && !pc.transport.isStream() && !s.challengeLimiter.allow(from.Addr(), s.now()) {
			return refuse(RefusedUnsolicited)
		}
	default:
		return refuse(RefusedMalformed)
	}
	if !hasValidAttributes(b) {
		return refuse(RefusedMalformed)
	}
	pc.request = request{message: b, from: from, local: local}
	if kind := messageType(b); kind != bindingRequest && kind != allocateRequest && pc.allocationOf(from) == nil && attribute(b, attrIntegrity) != nil {
		pc.sendMismatch(b)
		return false
	}
	pc.raiseLifetime()
	return true
}

// WriteTo corrects and sends pion's response to the current request.
func (pc *packetConn) WriteTo(b []byte, _ net.Addr) (int, error) {
	r := &pc.request
	out := r.fixResponse(b)
	switch {
	case r.verified || messageType(r.message) == bindingRequest:
	case attribute(r.message, attrIntegrity) == nil:
		pc.server.count.challenged.Add(1)
	case !pc.transport.isStream() && !pc.server.challengeLimiter.allow(r.from.Addr(), pc.server.now()): // invalid credentials
		pc.server.count.refused[RefusedUnsolicited].Add(1)
		return len(b), nil
	}
	if !pc.transport.write(out, r.from, r.local) {
		pc.server.count.dropped.Add(1)
	}
	return len(b), nil
}

// Close makes ReadFrom fail.
func (pc *packetConn) Close() error { return pc.transport.Close() }

// LocalAddr returns the local address of the socket or connection.
func (pc *packetConn) LocalAddr() net.Addr { return pc.transport.local() }

// SetDeadline, SetReadDeadline and SetWriteDeadline are never called.
func (pc *packetConn) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (pc *packetConn) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (pc *packetConn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

// accept serves each connection that l accepts.
func (s *Server) accept(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil { // the listener retries temporary errors itself
			if !errors.Is(err, net.ErrClosed) {
				s.log.Error("stopped accepting connections", "err", err)
			}
			return
		}
		sc := newStreamConn(c, s.cfg.Limits.Idle)
		if !s.admitConn(sc) {
			s.count.refused[RefusedConnection].Add(1)
			_ = sc.Close() // over the connection limit
			continue
		}
		s.running.Go(sc.writeLoop)
		if err := s.serve(sc); err != nil && !errors.Is(err, net.ErrClosed) {
			s.log.Warn("failed to serve a connection", "err", err)
		}
	}
}
