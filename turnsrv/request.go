package turnsrv

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pion/logging"
	"github.com/pion/stun/v4"
	"github.com/pion/turn/v4"
)

// request is the request that pion is handling, with the results of the callbacks so
// far.
type request struct {
	message  []byte // as received; valid until the next ReadFrom
	from     netip.AddrPort
	local    netip.Addr // its destination address; zero if the socket has only one
	name     string     // username
	key      []byte
	verified bool           // MESSAGE-INTEGRITY matches key
	code     stun.ErrorCode // overrides pion's error code, unless 0
	admitted *allocation
}

// refuse sets the code of the error response that pion is about to send, and counts the
// refusal.
func (pc *packetConn) refuse(code stun.ErrorCode, reason Refused) {
	r := &pc.request
	r.code = code
	pc.server.count.refused[reason].Add(1)
	if notify := pc.server.cfg.Refused; notify != nil && messageType(r.message) == allocateRequest {
		l, _ := parseLogin(r.name)
		notify(l.subject, r.from.Addr().Unmap())
	}
}

// authenticate returns the key that a request must be signed with. Expired credentials
// cannot create allocations, but remain valid for an existing one.
func (pc *packetConn) authenticate(username, _ string, _ net.Addr) ([]byte, bool) {
	r := &pc.request
	r.name = username
	allocates := messageType(r.message) == allocateRequest
	a := pc.allocationOf(r.from)
	if a != nil && a.name == username {
		r.key = a.key
		return r.key, true
	}
	r.key = pc.server.keyOf(username)
	if r.key == nil {
		pc.refuse(stun.CodeUnauthorized, RefusedLogin)
		return nil, false
	}
	if a != nil && !allocates {
		// The allocation belongs to another username. pion does not check that, so
		// refuse here.
		r.verified = signedBy(r.message, r.key)
		code := stun.CodeUnauthorized
		if r.verified {
			code = stun.CodeWrongCredentials
		}
		pc.refuse(code, RefusedLogin)
		return nil, false
	}
	return r.key, true
}

// keyOf returns the integrity key for a valid, unexpired username, or nil.
func (s *Server) keyOf(username string) []byte {
	l, ok := parseLogin(username)
	if !ok || !time.Now().Before(l.until) {
		return nil
	}
	for _, k := range s.cfg.Keys() {
		if k.ID == l.key {
			return integrityKey(username, k.password(username))
		}
	}
	return nil
}

// signedBy reports whether a message's MESSAGE-INTEGRITY matches key.
func signedBy(message, key []byte) bool {
	m := stun.Message{Raw: append([]byte(nil), message...)}
	return m.Decode() == nil && stun.MessageIntegrity(key).Check(&m) == nil
}

// admit is pion's quota handler, which runs after all its other checks of an Allocate
// request. It prepares the allocation, or sets the error code and returns false.
func (pc *packetConn) admit(username, _ string, _ net.Addr) bool {
	r, s := &pc.request, pc.server
	if v := attribute(r.message, attrTransport); len(v) != 4 || v[0] != protocolUDP {
		r.code = stun.CodeUnsupportedTransProto
		return false
	}
	var family byte
	if v := attribute(r.message, attrFamily); len(v) == 4 {
		family = v[0]
	}
	address, ok := s.relayedFor(family)
	if !ok {
		r.code = stun.CodeAddrFamilyNotSupported
		return false
	}
	l, _ := parseLogin(username)
	acct := s.accountOf(l, r.from.Addr())
	// Ended is called only after authentication, because it is too expensive to run for
	// forged requests.
	if l.hasSession() && s.cfg.Ended != nil && s.cfg.Ended(l.subject) {
		pc.refuse(stun.CodeUnauthorized, RefusedLogin)
		return false
	}
	if s.draining.Load() {
		pc.refuse(stun.CodeInsufficientCapacity, RefusedQuota)
		return false
	}
	if !s.hasQuota(acct) {
		pc.refuse(stun.CodeAllocQuotaReached, RefusedQuota)
		return false
	}
	if victim := s.victimFor(acct); victim != nil {
		victim.drop()
	}
	port, ok := s.takePort()
	if !ok {
		pc.refuse(stun.CodeInsufficientCapacity, RefusedQuota)
		return false
	}
	r.admitted = &allocation{
		server: s, conn: pc, client: r.from, local: r.local, relayed: netip.AddrPortFrom(address, port), account: acct,
		name: username, key: r.key, closed: make(chan struct{}),
		hosts: make(map[netip.Addr]bool), peers: make(map[netip.AddrPort]*peer),
	}
	if !r.admitted.charge() || !s.admit(r.admitted) {
		r.admitted.memory.Close()
		s.freePort(port)
		r.admitted = nil
		pc.refuse(stun.CodeInsufficientCapacity, RefusedQuota)
		return false
	}
	r.admitted.memory.OnEnd(r.admitted.drop)
	return true
}

// generator is pion's relay address generator. It returns the allocation that admit
// prepared.
type generator struct{ conn *packetConn }

var errNoPort = errors.New("turnsrv: ports are not reserved in pairs")

func (g generator) Validate() error { return nil }

func (g generator) AllocatePacketConn(string, int) (net.PacketConn, net.Addr, error) {
	pc := g.conn
	a := pc.request.admitted
	if a == nil { // for EVEN-PORT, pion calls this before admit
		return nil, nil, errNoPort
	}
	pc.request.admitted = nil
	pc.server.reading.Add(1)
	pc.addAllocation(a)
	if pc.stream != nil {
		pc.stream.memory.Admit()
	}
	return a, a.LocalAddr(), nil
}

func (g generator) AllocateConn(string, int) (net.Conn, net.Addr, error) {
	return nil, nil, errors.ErrUnsupported // RFC 6062
}

// permit is pion's permission handler. It reports whether the client may send to host.
// For ChannelBind it checks the port too. The client may keep using an in-memory path to
// an address that this process no longer has.
func (pc *packetConn) permit(client net.Addr, host net.IP) bool {
	t, ok := pc.server.targets.Load(), false
	var paths []netip.AddrPort
	if a := pc.allocationOf(addrPort(client)); a != nil {
		paths = a.pathAddresses()
	}
	if messageType(pc.request.message) == channelRequest {
		if number := attribute(pc.request.message, attrChannel); len(number) != 4 || number[0]>>6 != 1 { // pion accepts any number
			pc.refuse(stun.CodeBadRequest, RefusedChannel)
			return false
		}
		peer := peerOf(pc.request.message)
		ok = t.has(peer) || slices.Contains(paths, peer)
	} else if address, valid := netip.AddrFromSlice(host); valid {
		ok = t.hosts[address] || slices.ContainsFunc(paths, func(p netip.AddrPort) bool { return p.Addr() == address })
	}
	if !ok {
		pc.refuse(stun.CodeForbidden, RefusedPeer)
	}
	return ok
}

// events returns the handlers that record pion's authentication result, and mirror its
// permissions and channels for the data path.
func (pc *packetConn) events() turn.EventHandler {
	permission := func(allowed bool) func(src, dst net.Addr, protocol, username, realm string, relayed net.Addr, peer net.IP) {
		return func(src, _ net.Addr, _, _, _ string, _ net.Addr, peer net.IP) {
			host, ok := netip.AddrFromSlice(peer)
			if a := pc.allocationOf(addrPort(src)); a != nil && ok {
				a.setPermission(host, allowed)
			}
		}
	}
	return turn.EventHandler{
		OnAuth: func(_, _ net.Addr, _, _, _, _ string, valid bool) {
			pc.request.verified = valid
			if !valid {
				pc.refuse(stun.CodeUnauthorized, RefusedLogin)
			}
		},
		OnPermissionCreated: permission(true),
		OnPermissionDeleted: permission(false),
		OnChannelCreated: func(src, _ net.Addr, _, _, _ string, _, peer net.Addr, number uint16) {
			if a := pc.allocationOf(addrPort(src)); a != nil {
				a.bind(addrPort(peer), number)
			}
		},
		OnChannelDeleted: func(src, _ net.Addr, _, _, _ string, _, peer net.Addr, _ uint16) {
			if a := pc.allocationOf(addrPort(src)); a != nil {
				a.bind(addrPort(peer), 0)
			}
		},
	}
}

// pionLogger logs pion's warnings and errors at debug level and discards the rest.
type pionLogger struct{ log *slog.Logger }

func (l pionLogger) NewLogger(string) logging.LeveledLogger { return l }

func (l pionLogger) Trace(string)              {}
func (l pionLogger) Tracef(string, ...any)     {}
func (l pionLogger) Debug(string)              {}
func (l pionLogger) Debugf(string, ...any)     {}
func (l pionLogger) Info(string)               {}
func (l pionLogger) Infof(string, ...any)      {}
func (l pionLogger) Warn(m string)             { l.log.Debug("pion log message", "text", m) }
func (l pionLogger) Warnf(f string, a ...any)  { l.Warn(fmt.Sprintf(f, a...)) }
func (l pionLogger) Error(m string)            { l.Warn(m) }
func (l pionLogger) Errorf(f string, a ...any) { l.Warn(fmt.Sprintf(f, a...)) }
