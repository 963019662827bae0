package gateway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/events/webhook"
	"github.com/sluicemedia/sluice/gateway/cert"
	"github.com/sluicemedia/sluice/gateway/load"
	"github.com/sluicemedia/sluice/gateway/ports"
	"github.com/sluicemedia/sluice/gateway/relay"
	"github.com/sluicemedia/sluice/internal/access"
	"github.com/sluicemedia/sluice/internal/mutes"
	"github.com/sluicemedia/sluice/internal/record"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/session"
	"github.com/sluicemedia/sluice/sfu"
	"github.com/sluicemedia/sluice/web"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// Gateway is one node.
type Gateway struct {
	cfg      Config // as it was at the start
	log      *slog.Logger
	node     string       // its name
	url      string       // public base URL, no trailing slash
	ports    *ports.Ports // TCP, shared by all who listen at one address
	http     net.Listener
	redirect net.Listener // --http-redirect; nil: none
	plain    net.Listener // for HTTP without TLS where --http has it; nil: none
	admin    net.Listener // nil: none
	mediaTCP net.Listener // of ICE-TCP; nil: none
	// advertised is where clients are told to send media; none: to the address of the socket.
	advertised []netip.Addr

	rooms    *sfu.Rooms
	sessions *session.Table // owns the media socket
	registry *cluster.Node  // what outlives the node
	opened   chan struct{}  // closed once registry is set
	port     *link.Port     // for other nodes; nil: there are none
	forNodes atomic.Pointer[http.Handler]
	whip     whip.Endpoint
	whep     whep.Endpoint
	pages    *web.Pages
	hub      *events.Hub     // the logs of the rooms
	webhooks *webhook.Outbox // nil: no endpoint is configured

	recordings *recording.Archive
	record     *record.Service // their state in the cluster
	auto       *autoRecorder   // of rooms that say so

	turn     turn
	relay    *relay.Relay // brings rooms from other nodes, and to them
	edges    *edges       // the rooms that come from there
	owned    *ownership   // what other nodes have and what this one has
	journal  *journal     // to the logs of rooms, wherever they are
	draining sync.Mutex   // held while a drain begins or is ended; guards drain
	drain    *drain       // nil: none
	keeper   *roomKeeper  // makes rooms as the registry has them
	creating atomic.Int64 // rooms that are being made
	muting   sync.Mutex   // held while what is muted is looked at and changed

	ready   atomic.Bool
	running atomic.Bool // Run has begun: everything is made
	stats   *stats
	limits  *limits // of what is done for whom
	// refusals bounds the lines about refused sessions in the log.
	refusals     *rate.Limiter
	webhookTests *rate.Limiter
	load         *load.Monitor // says who else there is room for
	reload       *reloader
	startupFiles fileWatcher // the files as New found them
	warned       []error     // input warnings of the last load of the files

	services authServices // that know tokens
	access   *access.Authority
	mutes    *mutes.Store
	certs    *cert.Keeper // gets certificates; nil: nobody does

	// What a reload replaces.
	verifiers  atomic.Pointer[access.Verifiers]
	cert       atomic.Pointer[tls.Certificate] // of --tls-cert
	iceServers atomic.Pointer[[]iceServer]
}

// New opens the node's sockets. Run must follow.
func New(cfg Config, log *slog.Logger) (_ *Gateway, err error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	g := &Gateway{
		cfg: cfg, log: log, stats: newStats(), refusals: rate.NewLimiter(2, 20), webhookTests: rate.NewLimiter(1, 3),
		limits: newLimits(), keeper: newRoomKeeper(), auto: newAutoRecorder(),
	}
	// Files first: what fails here leaves nothing open.
	g.startupFiles.add(cfg.reloadedFiles()...)
	if g.node, err = nodeID(&cfg); err != nil {
		return nil, err
	}
	g.owned, g.opened = newOwnership(g.node), make(chan struct{})
	if g.services, err = openAuthServices(&cfg, log); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, g.services.close())
		}
	}()
	if err := g.loadFiles(&cfg); err != nil {
		return nil, err
	}
	if g.pages, err = web.New(web.Config{FrameAncestors: cfg.FrameAncestors}); err != nil {
		return nil, err
	}
	// The registry before sockets: whoever is second in a directory is told
	// so, and who can reach the node finds what outlived the last one.
	if err := g.openRegistry(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, g.closeListeners(), g.closeWebhooks(), g.registry.Close(), g.closePort())
		}
	}()
	if g.webhooks, err = openWebhooks(&cfg, log); err != nil {
		return nil, err
	}
	g.hub = events.NewHub(events.Config{Log: log, History: g.history, Keep: g.keepsLog, Sink: g.tellWebhooks})
	g.journal = g.newJournal()
	if err := g.openPorts(&cfg); err != nil {
		return nil, err
	}
	g.rooms = sfu.NewRooms(g.roomsConfig(), log)
	g.relay = relay.New(relay.Config{Rooms: g.rooms, Node: g.node, Log: log, Fanout: cfg.RelayFanout})
	g.edges = newEdges(g.registry, g.rooms, g.relay, g.node, log)
	g.loadRooms()
	g.whip = whip.Endpoint{Rooms: g.rooms, Sessions: g.sessions}
	g.whep = whep.Endpoint{
		Rooms: g.rooms, Sessions: g.sessions, CounterOffer: cfg.WHEPCounterOffer, ServerOffer: cfg.WHEPServerOffer,
	}
	if err := g.openRecordings(); err != nil {
		return nil, errors.Join(err, g.closeRooms())
	}
	g.load = load.NewMonitor(load.Source{Media: g.mediaLoad, Census: g.census, Process: readProcess}, g.loadChanged)
	warnOfExposure(&cfg, log)
	between := g.between()
	g.forNodes.Store(&between)
	return g, nil
}

// openPorts opens what clients come to. HTTP is first: its port and address are the
// defaults of the rest. After an error closeListeners closes what it left open.
func (g *Gateway) openPorts(cfg *Config) error {
	if err := g.listen(cfg); err != nil {
		return err
	}
	media, err := g.mediaAddr()
	if err != nil {
		return err
	}
	if g.advertised, err = cfg.advertisedAddrs(context.Background(), media.Addr()); err != nil { //nolint:forbidigo // bounded by itself
		return err
	}
	g.url = g.baseURL()
	if err := g.openMedia(session.Config{
		Node: g.node, URL: g.url, Media: media, Advertise: g.advertised,
		ConsentTimeout: cfg.ConsentTimeout, LenientPatch: cfg.PatchLenient, Simulcast: cfg.Simulcast,
		OnEvent: g.sessionChanged,
	}); err != nil {
		return err
	}
	if err := g.openTURN(); err != nil {
		return errors.Join(err, g.closeMedia())
	}
	return nil
}

// mediaAddr is where media is received. Its default host is what --http was
// bound to, with a name resolved and with the address family that works.
func (g *Gateway) mediaAddr() (netip.AddrPort, error) {
	bound, err := netip.ParseAddrPort(g.http.Addr().String())
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("http: %w", err)
	}
	if g.cfg.Media == "" {
		return netip.AddrPortFrom(bound.Addr(), defaultMediaPort), nil
	}
	host, port, err := splitAddress(g.cfg.Media)
	if err != nil || host == "" {
		return netip.AddrPortFrom(bound.Addr(), port), err
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("media: %w", err)
	}
	return netip.AddrPortFrom(ip, port), nil
}

// baseURL is --url, or else where --http listens: by the name that the certificate is
// for, if there is one. A wildcard is nowhere to go to, so another address of this
// machine stands in for it.
func (g *Gateway) baseURL() string {
	if g.cfg.URL != "" {
		return strings.TrimRight(g.cfg.URL, "/")
	}
	host, _, _ := splitAddress(g.cfg.HTTP) // Check has seen it
	if ip, err := netip.ParseAddr(host); len(g.cfg.ACMEDomains) > 0 {
		host = g.cfg.ACMEDomains[0]
	} else if host == "" || err == nil && ip.IsUnspecified() {
		host = g.reachableIP().String()
	}
	if file := g.cert.Load(); file != nil && len(g.cfg.ACMEDomains) == 0 && !isLoopback(host) {
		host = g.certified(file.Leaf, host)
	}
	_, port, _ := net.SplitHostPort(g.http.Addr().String()) // the address of a TCP listener
	if scheme := g.scheme(); scheme == "https" && port == "443" || scheme == "http" && port == "80" {
		return scheme + "://" + bracketed(host)
	}
	return g.scheme() + "://" + net.JoinHostPort(host, port)
}

// certified is host, or when the certificate is not for it, the first name that it is
// for: clients would refuse session URLs with any other.
func (g *Gateway) certified(c *x509.Certificate, host string) string {
	if c.VerifyHostname(host) == nil {
		return host
	}
	for _, name := range c.DNSNames {
		if !strings.HasPrefix(name, "*") && !isLoopback(name) {
			return name
		}
	}
	g.log.Warn("clients will refuse session URLs: the certificate is not for their host; set --url with a name that it is for, or have one made for this host", "host", host, "certificate", c.DNSNames)
	return host
}

func (g *Gateway) reachableIP() netip.Addr {
	addrs := g.advertised
	if len(addrs) == 0 {
		var err error
		if addrs, err = g.cfg.interfaceAddrs(); err != nil {
			g.log.Warn("no address was found for session URLs: set --url", "err", err)
		}
	}
	if len(addrs) == 0 {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return addrs[0]
}

// URL is the public base URL of the service, without a trailing slash.
func (g *Gateway) URL() string { return g.url }

// LocalURL is the base URL at which the node listens itself.
func (g *Gateway) LocalURL() string { return g.scheme() + "://" + g.http.Addr().String() }

func (g *Gateway) scheme() string {
	if g.cfg.hasTLS() {
		return "https"
	}
	return "http"
}

// AdminURL is the base URL of the --admin listener, "" without one.
func (g *Gateway) AdminURL() string {
	if g.admin == nil {
		return ""
	}
	return "http://" + g.admin.Addr().String()
}

// ClusterAddress is the HOST:PORT at which other nodes reach this one, "" for a node
// alone.
func (g *Gateway) ClusterAddress() string {
	if g.port == nil {
		return ""
	}
	return g.port.Address()
}

// MediaAddr is where media is received.
func (g *Gateway) MediaAddr() netip.AddrPort { return g.sessions.MediaAddr() }

// Rooms is the node's set of rooms, for tests.
func (g *Gateway) Rooms() *sfu.Rooms { return g.rooms }

// Sessions is the node's table of sessions, for tests.
func (g *Gateway) Sessions() *session.Table { return g.sessions }

// stopTime bounds how long HTTP may take to end: with the rest it must fit
// into 2 s.
const stopTime = time.Second

// Run serves until ctx ends, then stops everything that New and Run started.
func (g *Gateway) Run(ctx context.Context) error {
	var running sync.WaitGroup
	failed := make(chan error, 4) // one of each server
	public, plain, admin := g.publicServer(g.onlyHTTPS(g.handler())), g.publicServer(g.secured()), g.adminServer()
	serve := func(srv *http.Server, ln net.Listener) {
		if ln == nil {
			return
		}
		running.Go(func() {
			if err := srv.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
				failed <- err
			}
		})
	}
	serve(public, g.http)
	serve(plain, g.plain)
	serve(plain, g.redirect)
	serve(admin, g.admin)
	running.Go(g.serveMediaTCP)
	// All of it goes on while the node drains.
	watching, stopWatching := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWatching()
	g.watch(watching, &running)
	g.running.Store(true)
	g.ready.Store(true)
	g.log.Info("node started", "node", g.node, "url", g.url, "media", g.MediaAddr())

	var err error
	select {
	case err = <-failed:
	case <-ctx.Done():
	}

	// Load balancers look at this: nothing new from here on.
	g.ready.Store(false)
	g.turn.drain(true)
	if err == nil {
		g.leave()
	}
	g.stopDrain()
	g.log.Info("node stopping", "sessions", len(g.sessions.List()))
	// Sessions before HTTP: everybody gets close_notify at once, and an
	// encoder that answers it with DELETE still finds somebody.
	err = errors.Join(err, g.closeMedia())
	// TURN after those who are reached by it.
	err = errors.Join(err, g.turn.close())
	// What comes from other nodes and goes there ends with the sessions that it was for.
	g.edges.close()
	err = errors.Join(err, g.relay.Close())
	// Recordings before rooms: they follow them.
	g.recordings.Close() //nolint:contextcheck // ctx has ended, and what was recorded is still to be written
	// Rooms after sessions: closing sessions closes claims and subscriptions,
	// which rooms only have to wait for.
	g.rooms.Close()
	g.journal.close()
	// Event streams after rooms: they tell of the ends.
	g.hub.Close()
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTime)
	defer cancel()
	err = errors.Join(err, shutdown(stop, public), shutdown(stop, plain))
	g.hub.Wait()
	// Admin last: probes and scrapes see the stop to its end.
	err = errors.Join(err, shutdown(stop, admin))
	// After all that happens in rooms, and after those who look at them.
	g.handOverWebhooks(ctx)
	err = errors.Join(err, g.closeWebhooks())
	stopWatching()
	running.Wait()
	// The registry last: all of the above may write to it.
	err = errors.Join(err, g.registry.Close(), g.closePort(), g.services.close())
	g.log.Info("node stopped", "node", g.node)
	return err
}

// watch starts all that goes on beside requests, until ctx ends.
func (g *Gateway) watch(ctx context.Context, running *sync.WaitGroup) {
	if g.reload != nil {
		running.Go(func() { g.reload.run(ctx, g) })
	}
	if g.certs != nil {
		running.Go(func() { g.keepCertificates(ctx) })
	}
	running.Go(func() { newRelief(g.log).run(ctx) })
	running.Go(func() { g.load.Run(ctx) })
	running.Go(func() { g.hub.Run(ctx) })
	running.Go(func() { g.access.Run(ctx) })
	running.Go(func() { g.keepRooms(ctx) })
	running.Go(func() { g.recordRooms(ctx) })
	running.Go(func() { g.record.Run(ctx) })
	running.Go(func() { g.followOwners(ctx) })
	running.Go(func() { g.serveRelay(ctx) })
	running.Go(func() { g.mutes.Run(ctx) })
	running.Go(func() { g.keepTURN(ctx) })
	running.Go(func() { g.logHostWarnings(ctx) })
}

// Close ends a node that was made and never run.
func (g *Gateway) Close() error {
	g.recordings.Close()
	return errors.Join(g.closeRooms(), g.closeListeners(), g.closeWebhooks(), g.registry.Close(), g.closePort(), g.services.close())
}

// closeRooms ends what New made for media.
func (g *Gateway) closeRooms() error {
	err := errors.Join(g.closeMedia(), g.turn.close())
	g.edges.close()
	err = errors.Join(err, g.relay.Close())
	g.rooms.Close()
	g.journal.close()
	return err
}
