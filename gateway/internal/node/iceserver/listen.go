package iceserver

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/ports"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/errno"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/reach"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/turnsrv"
)

// maxPortAttempts limits the search for a port that is free for both TCP and UDP.
const maxPortAttempts = 20

// Config configures the node's TURN server.
type Config struct {
	Address string // HOST:PORT for UDP and TCP; "" for none
	// Optional means that the node runs without Address if that is in use.
	Optional   bool
	TLSAddress string        // HOST:PORT for TLS; "" for none
	TLSName    func() string // returns the host name in the certificate; "" leaves TLSAddress unadvertised
	RelayPorts string        // see turnsrv.ParsePorts
	// Advertised means that clients must use the media addresses to reach TURN, even if
	// it listens on a specific address.
	Advertised bool

	Node     *node.Node
	Ports    *ports.Ports
	Sessions *session.Table
	Memory   *memory.Ledger
	Log      *slog.Logger
	Env      *env.Env
}

// Listen starts the TURN server, or returns a disabled one if there is no address.
func Listen(cfg Config) (_ *TURN, err error) {
	t := &TURN{node: cfg.Node, keys: &keyring{registry: cfg.Node.Registry}, log: cfg.Log, cfg: cfg}
	sessions := cfg.Sessions
	isLocal := func(id string) bool { return node.OfSession(id) == cfg.Node.ID }
	server := turnsrv.Config{
		Keys: t.keys.all, Refused: sessions.RelayRefused, Media: MediaAddrs(sessions), Relayed: relayAddrs(sessions),
		Limits: turnsrv.DefaultLimits(), Memory: cfg.Memory, Log: cfg.Log, Env: cfg.Env,
		IsLocal: isLocal,
		Ended: func(id string) bool {
			return isLocal(id) &&
				!slices.ContainsFunc(sessions.List(), func(s *session.Session) bool { return session.PublicID(s.ID()) == id })
		},
		// Packets between TURN and this node's own media socket stay in memory.
		Open: func(p turnsrv.Peer) turnsrv.Way {
			return sessions.OpenPath(mux.PathConfig{Peer: p.Relayed, Transport: mux.TransportRelay, Writer: p.Writer, Ended: p.Ended})
		},
	}
	if err = t.listenAll(cfg, &server); err == nil && len(server.Listeners) > 0 {
		server.Ports, err = turnsrv.ParsePorts(cfg.RelayPorts)
		if err == nil {
			t.server, err = turnsrv.New(server) // owns the sockets, even if it fails
			t.FollowAddresses()
			return t, err
		}
	}
	for _, c := range server.Packets {
		err = errors.Join(err, c.Close())
	}
	for _, l := range server.Listeners {
		err = errors.Join(err, l.Close())
	}
	return t, err
}

// listenAll adds the configured sockets to server.
func (t *TURN) listenAll(cfg Config, server *turnsrv.Config) error {
	if cfg.Address != "" {
		err := t.listenPlain(cfg, server)
		if errno.Is(err, syscall.EADDRINUSE) && cfg.Optional {
			cfg.Log.Warn("no TURN: its port is in use, perhaps by another node; choose another with --turn, or set it to off", "err", err)
		} else if err != nil {
			return fmt.Errorf("turn: %w", err)
		}
	}
	if cfg.TLSAddress != "" {
		l, err := cfg.Ports.Listen(ports.TURNS, cfg.TLSAddress)
		if err != nil {
			return fmt.Errorf("turn-tls: %w", err)
		}
		server.Listeners = append(server.Listeners, l)
		t.tlsPort = addrPortOf(l).Port()
	}
	return nil
}

// listenPlain opens one port for TCP and UDP.
func (t *TURN) listenPlain(cfg Config, server *turnsrv.Config) error {
	for attempt := 1; ; attempt++ {
		tcp, err := cfg.Ports.Listen(ports.TURN, cfg.Address)
		if err != nil {
			return err
		}
		bound := addrPortOf(tcp)
		packets, err := t.listenUDP(cfg.Env, bound, cfg.Sessions)
		if err != nil {
			err = errors.Join(err, tcp.Close())
			if strings.HasSuffix(cfg.Address, ":0") && attempt < maxPortAttempts && errno.Is(err, syscall.EADDRINUSE) {
				continue
			}
			return err
		}
		server.Packets, server.Listeners = append(server.Packets, packets), append(server.Listeners, tcp)
		t.bound = bound
		return nil
	}
}

// announcement says where clients reach the TURN server. It is never modified.
type announcement struct {
	uris []string // in the order of preference
	// addresses has the server's address for each media address, unless it is announced at only one.
	addresses []netip.AddrPort
}

// FollowAddresses adapts the server and its URIs to the present candidates of the session table. It must
// not be called concurrently.
func (t *TURN) FollowAddresses() {
	if t.server != nil {
		t.server.SetOwn(MediaAddrs(t.cfg.Sessions), relayAddrs(t.cfg.Sessions))
		t.announced.Store(t.announce())
	}
}

func (t *TURN) announce() *announcement {
	a, sessions := &announcement{}, t.cfg.Sessions
	if t.bound.IsValid() {
		hosts := withPublicAddr(relayAddrs(sessions), sessions)
		if ip := t.bound.Addr().Unmap(); !t.cfg.Advertised && !ip.IsUnspecified() {
			hosts = []netip.Addr{ip}
		} else {
			for _, c := range sessions.Candidates() {
				a.addresses = append(a.addresses, netip.AddrPortFrom(c.Addr().Unmap(), publicPort(t.bound, c.Addr(), sessions)))
			}
		}
		for _, transport := range plainTransports {
			for _, host := range hosts {
				a.uris = append(a.uris, uriOf("turn", host.String(), publicPort(t.bound, host, sessions), transport))
			}
		}
	}
	if name := t.cfg.TLSName(); t.tlsPort != 0 && name != "" {
		a.uris = append(a.uris, uriOf("turns", name, t.tlsPort, "tcp"))
	}
	return a
}

// withPublicAddr adds the node's first public IPv4 address to hosts, which may have only a private one.
func withPublicAddr(hosts []netip.Addr, sessions *session.Table) []netip.Addr {
	for _, c := range sessions.Candidates() {
		if a := c.Addr(); a.Is4() && reach.IsPublic(a) {
			if slices.Contains(hosts, a) {
				break
			}
			return append(slices.Clip(hosts), a)
		}
	}
	return hosts
}

// publicPort returns the port at which clients reach TURN at host. If TURN shares the media port, that
// is the advertised one.
func publicPort(bound netip.AddrPort, host netip.Addr, sessions *session.Table) uint16 {
	for _, c := range sessions.Candidates() {
		if c.Addr() == host && ports.Same(bound, sessions.MediaAddr()) {
			return c.Port()
		}
	}
	return bound.Port()
}

// listenUDP opens a UDP socket, or shares the media socket if that has the same address.
func (t *TURN) listenUDP(e *env.Env, addr netip.AddrPort, sessions *session.Table) (net.PacketConn, error) {
	if ports.Same(addr, sessions.MediaAddr()) {
		return sessions.STUNConn(), nil
	}
	c, err := e.ListenUDP("udp", addr)
	if err != nil {
		return nil, err
	}
	if err := udp.SetBuffers(c, mux.SocketBuffer); err != nil {
		t.log.Warn("TURN socket has the default buffer sizes", "err", err)
	}
	t.socket, err = udp.NewConn(c)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return t.socket, nil
}

var plainTransports = []string{"udp", "tcp"}

func uriOf(scheme, host string, port uint16, transport string) string {
	return scheme + ":" + httpx.BracketHost(host) + ":" + strconv.Itoa(int(port)) + "?transport=" + transport
}

func addrPortOf(l net.Listener) netip.AddrPort {
	addr, _ := netip.ParseAddrPort(l.Addr().String()) // valid for a TCP listener
	return addr
}

// MediaAddrs returns every address at which a node receives media: its candidates, and
// the address of its socket. TURN servers relay only to these.
func MediaAddrs(sessions *session.Table) []netip.AddrPort {
	addrs := sessions.Candidates()
	if bound := sessions.MediaAddr(); !bound.Addr().IsUnspecified() && !slices.Contains(addrs, bound) {
		addrs = append(addrs, bound)
	}
	return addrs
}

// relayAddrs returns the first candidate address of each family. IPv4 comes first,
// because more clients reach it.
func relayAddrs(sessions *session.Table) (addrs []netip.Addr) {
	for _, candidate := range sessions.Candidates() {
		ip := candidate.Addr().Unmap()
		if !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return a.Is4() == ip.Is4() }) {
			addrs = append(addrs, ip)
		}
	}
	slices.SortStableFunc(addrs, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
	return addrs
}
