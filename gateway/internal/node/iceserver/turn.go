package iceserver

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/internal/base/reach"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/turnsrv"
)

// refreshInterval is how often the keys and the other nodes' addresses are checked.
const refreshInterval = time.Second

// TURN is the node's TURN server. If TURN is disabled, its methods do nothing.
type TURN struct {
	server    *turnsrv.Server // nil if disabled
	socket    *udp.Conn       // nil if UDP is off or shares the media socket
	cfg       Config
	bound     netip.AddrPort // of UDP and TCP; zero if they are off
	tlsPort   uint16         // 0 if TLS is off
	announced atomic.Pointer[announcement]

	node *node.Node
	keys *keyring
	log  *slog.Logger
}

// Run rotates the keys, and permits relaying to the other nodes' media addresses,
// until ctx is done.
func (t *TURN) Run(ctx context.Context) {
	if t.server == nil {
		return
	}
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	var others, permitted []netip.AddrPort
	for {
		if t.node.Started() {
			if err := t.keys.rotate(ctx, time.Now()); err != nil && ctx.Err() == nil {
				t.log.Debug("TURN key not rotated yet", "err", err)
			}
		}
		others = t.node.Registry.MediaAddrs(others[:0])
		if !slices.Equal(others, permitted) {
			permitted = slices.Clone(others)
			t.server.SetOthers(permitted)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// Login returns credentials for a user that are valid until the given time. It creates
// the first key if there is none.
func (t *TURN) Login(ctx context.Context, user string, until time.Time) (username, credential string, ok bool) {
	key, ok := t.keys.signing(time.Now())
	if !ok {
		if err := t.keys.rotate(ctx, time.Now()); err != nil {
			t.log.Debug("TURN is not advertised yet", "err", err)
			return "", "", false
		}
		if key, ok = t.keys.signing(time.Now()); !ok {
			return "", "", false
		}
	}
	username, credential = key.Login(user, until)
	return username, credential, true
}

// urisNear returns the server's URIs, after those of the address that suits a client best if they lack it.
func (t *TURN) urisNear(near []netip.Addr) (uris []string) {
	a := t.announced.Load()
	if len(near) > 0 && len(a.addresses) > 0 {
		best := reach.Order(a.addresses, near)[0]
		for _, transport := range plainTransports {
			if uri := uriOf("turn", best.Addr().String(), best.Port(), transport); !slices.Contains(a.uris, uri) {
				uris = append(uris, uri)
			}
		}
	}
	return append(uris, a.uris...)
}

// servers returns the server's URIs with credentials for a user, whose reach.Route has near.
func (t *TURN) servers(ctx context.Context, user string, near []netip.Addr) (list []Server) {
	if t.server == nil {
		return nil
	}
	username, credential, ok := t.Login(ctx, user, time.Now().Add(credentialLifetime))
	if !ok {
		return nil
	}
	for _, uri := range t.urisNear(near) {
		list = append(list, Server{URI: uri, username: username, credential: credential})
	}
	return list
}

// String returns the server's URIs, or "off".
func (t *TURN) String() string {
	if t.server == nil {
		return "off"
	}
	return strings.Join(t.announced.Load().uris, "  ")
}

// EndSession closes the allocations of the session with the given public ID.
func (t *TURN) EndSession(id string) {
	if t.server != nil {
		t.server.End(id)
	}
}

// Drain sets whether new allocations are refused.
func (t *TURN) Drain(refuse bool) {
	if t.server != nil {
		t.server.Drain(refuse)
	}
}

// Guests returns the number of allocations for sessions on other nodes.
func (t *TURN) Guests() int {
	if t.server == nil {
		return 0
	}
	return t.server.Guests()
}

// SharedDrops returns the drops of the UDP socket that indicate a full link.
func (t *TURN) SharedDrops() uint64 {
	if t.socket == nil {
		return 0
	}
	return t.socket.SharedDrops()
}

// RemoteBytes returns the bytes relayed for the sessions of other nodes.
func (t *TURN) RemoteBytes() uint64 {
	if t.server == nil {
		return 0
	}
	return t.server.RemoteBytes()
}

// Close closes the server and its sockets.
func (t *TURN) Close() error {
	if t.server == nil {
		return nil
	}
	return t.server.Close()
}

// Collect is a metrics.Source.
func (t *TURN) Collect(out metrics.Sink) {
	var s turnsrv.Stats
	if t.server != nil {
		s = t.server.Stats()
		if t.socket != nil {
			s.Dropped += t.socket.Expired()
		}
	}
	metrics.Gauge(out, "sluice_turn_allocations", "Current TURN allocations.", s.Allocations)
	metrics.Gauge(out, "sluice_turn_connections", "Open TCP and TLS connections to TURN.", s.Connections)
	metrics.Counter(out, "sluice_turn_allocated_total", "TURN allocations created.", s.Allocated)
	metrics.Counter(out, "sluice_turn_challenged_total", "TURN requests that were challenged for credentials, including every client's first.", s.Challenged)
	for direction, tally := range map[string]turnsrv.Tally{"in": s.ToPeers, "out": s.ToClients} {
		metrics.Counter(out, "sluice_turn_packets_total", "Packets that TURN relayed, in from clients or out to them.", tally.Packets, "direction", direction)
		metrics.Counter(out, "sluice_turn_bytes_total", "Bytes that TURN relayed, in from clients or out to them.", tally.Bytes, "direction", direction)
	}
	metrics.Counter(out, "sluice_turn_dropped_total", "Packets dropped because a TURN socket or connection was full.", s.Dropped)
	for reason, n := range s.Refused {
		metrics.Counter(out, "sluice_turn_refused_total", "Packets and requests that TURN refused, by reason.", n, "reason", reason.String())
	}
}
