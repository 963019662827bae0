package gateway

import (
	"context"
	"fmt"
	"os"
	"runtime"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api/listener"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/gateway/internal/node/inflight"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/gateway/internal/node/relay"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/drain"
	"github.com/sluicemedia/sluice/gateway/internal/room/mutes"
	"github.com/sluicemedia/sluice/gateway/internal/room/outbox"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/gateway/internal/room/restart"
	"github.com/sluicemedia/sluice/gateway/internal/room/roomlog"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// openNode reads the configured files and opens the data directory.
func (g *Gateway) openNode(ctx context.Context) (err error) {
	cfg := &g.cfg
	id, err := node.LoadID(cfg.Data, cfg.Node)
	if err != nil {
		return settingError("data", err)
	}
	g.secrets, err = openSecrets(ctx, cfg, g.log)
	if err != nil {
		return err
	}
	g.pages, err = cfg.newPages(g.log)
	if err != nil {
		return err
	}
	acme := cfg.acme()
	acme.Node, acme.Log = id, g.log
	acme.Roots, err = loadRoots(cfg.ACMECA)
	if err != nil {
		return err
	}
	g.node, err = node.Open(ctx, node.Config{
		ID: id, Dir: cfg.Data, URL: cfg.NodeURL, Region: cfg.Region, Memory: g.memory, Log: g.log, Env: cfg.Env,
		Listen: unlessOff(cfg.Cluster), Join: cfg.Join, Expect: cfg.BootstrapExpect, Voters: cfg.ClusterVoters, Identity: cfg.identity(),
	})
	if err != nil {
		return err
	}
	if err := cfg.markSecured(); err != nil {
		return err
	}
	g.records, err = restart.OpenStore(cfg.Data, g.log)
	if err != nil {
		return err
	}
	registry := g.node.Registry
	g.rpc = noderpc.New(g.node, g.log)
	g.access = access.New(access.Config{
		Node: id, Registry: registry, CatchUp: g.node.CatchUp, Log: g.log, Verifiers: g.secrets.verifiers.Load, Policy: cfg.accessPolicy(),
		KeysChanged: g.secrets.keysChanged,
	})
	g.mutes = mutes.New(registry, g.log)
	g.certs = listener.NewCertificates(g.secrets.cert.Load, acme, registry)
	g.secrets.webhooks, err = openWebhooks(cfg, &g.recordingSpace, g.log)
	if err != nil {
		return err
	}
	g.outbox = outbox.New(g.secrets.webhooks, g.node, g.rpc, g.log)
	return nil
}

// openHTTP opens the HTTP listeners. Their address is the default for media and TURN.
func (g *Gateway) openHTTP(context.Context) (err error) {
	cfg := &g.cfg
	g.pending.Charge(g.memory)
	g.inFlight = inflight.New(int64(cfg.HTTPMemory), g.memory)
	g.http, err = listener.Listen(listener.Config{
		Address: cfg.HTTP, RedirectAddress: cfg.HTTPRedirect, AdminAddress: unlessOff(cfg.Admin),
		TLS: cfg.hasTLS(), Certificates: g.certs, HTTPSOnly: cfg.HTTPSOnly, HSTS: cfg.HSTS,
		Proxies: cfg.TrustedProxies, ProxyProtocol: cfg.ProxyProtocol, IdleTimeout: cfg.HTTPIdleTimeout, InFlight: g.inFlight, Log: g.log, Env: cfg.Env,
		Pending: &g.pending,
	})
	return err
}

// openMedia opens the media port and TURN.
func (g *Gateway) openMedia(ctx context.Context) error {
	cfg := &g.cfg
	addr, err := cfg.mediaAddr(g.http.Addr())
	if err != nil {
		return err
	}
	g.addresses, err = cfg.readAddresses(ctx, addr.Addr())
	if err != nil {
		return err
	}
	advertised := g.addresses.Present()
	warnOfMissingNetwork(cfg, advertised, g.log)
	g.url = cfg.baseURL(g.http.Addr(), addrsOf(advertised), g.secrets.cert.Load(), g.log)
	g.presentURL.Store(&g.url)
	g.collector = g.newCollector()
	g.media, err = listener.ListenMedia(g.http.Ports, session.Config{
		Node: g.node.ID, URL: g.url, Media: addr, Candidates: advertised, OnEvent: g.onSessionEvent, OnTransport: g.onTransport(),
		ConsentTimeout: cfg.ConsentTimeout, LenientPatch: cfg.PatchLenient, Simulcast: cfg.Simulcast, Env: cfg.Env,
		NoRedundancy: cfg.Redundancy == "off", Overloaded: func() bool { return g.health.IsOverloaded() },
		OnPublisherChange: g.onPublisherChange(), OnPublisherEnd: func(s *session.Session) { g.journal.PublisherEnded(s) },
		Secret: g.records.ICESecret(), Paused: true,
	}, g.log)
	if err != nil {
		return settingError("media", err)
	}
	turn := cfg.turn(g.MediaAddr(), g.http.Addr(), g.URL)
	turn.Node, turn.Ports, turn.Sessions, turn.Log, turn.Env = g.node, g.http.Ports, g.media.Sessions, g.log, cfg.Env
	turn.Memory = g.memory
	g.turn, err = iceserver.Listen(turn)
	return err
}

// openRooms creates the SFU and the components that manage and record its rooms.
func (g *Gateway) openRooms(context.Context) error {
	cfg, sessions := &g.cfg, g.media.Sessions
	rooms := cfg.sfu(g.onRoomEvent, g.log)
	rooms.OnLayer, rooms.Memory = g.collector.OnLayer, g.memory
	g.sfu = sfu.NewRooms(rooms, g.log)
	g.roomLog = roomlog.New(roomlog.Config{Node: g.node, RPC: g.rpc, SFU: g.sfu, BaseURL: g.URL, Sink: g.onLogEvent, Log: g.log, Memory: g.memory})
	g.relay = relay.New(relay.Config{Rooms: g.sfu, Node: g.node.ID, Region: cfg.Region, Log: g.log, Fanout: cfg.RelayFanout, Memory: g.memory})
	g.edges = placement.NewEdges(g.node, g.rpc, g.sfu, g.relay, g.log)
	g.whip = &whip.Endpoint{Rooms: g.sfu, Sessions: sessions}
	g.whep = &whep.Endpoint{Rooms: g.sfu, Sessions: sessions, CounterOffer: cfg.WHEPCounterOffer, ServerOffer: cfg.WHEPServerOffer}
	g.whep.RoomLatency = func(name string) whep.Latency {
		r, _ := g.node.Registry.Room(name)
		return whep.Latency(r.Latency)
	}
	g.whep.IsAnonymous = func(l session.Labels) bool { return access.AdmissionOf(l).IsPublic() }
	g.whep.IsEncrypted = func(name string) bool {
		r, _ := g.node.Registry.Room(name)
		return r.E2EE
	}
	g.participants = room.NewParticipants(g.node, g.rpc, g.access.Sessions, g.sfu, g.roomLog.Hub)
	g.muter = room.NewMuter(g.rpc, g.mutes, g.participants, g.sfu, sessions)
	g.openJournal() // before the first event
	g.roomRate = ratelimit.NewRooms()
	g.rooms = room.New(room.Config{
		Node: g.node, RPC: g.rpc, SFU: g.sfu, Hub: g.roomLog.Hub, MaxRooms: cfg.MaxRooms, Rate: g.roomRate, Log: g.log,
		Warnings:     func(r cluster.Room) []string { return append(g.access.Warnings(r), g.features.warnings(r)...) },
		GuestGrants:  g.access.GuestGrants,
		Health:       func(info sfu.RoomInfo) string { return string(g.health.Verdict(info)) },
		OnKeepRaised: func(ctx context.Context, r cluster.Room) { g.dvr.NoteRaise(ctx, r) },
	})

	archive, err := cfg.archiveWithTools(g.log)
	if err != nil {
		return err
	}
	g.composer = newComposer(cfg, g.memory, g.log)
	archive.Rooms, archive.Composer, archive.Memory = g.sfu, g.composer, g.memory
	archive.OriginalAudio, archive.Reserve = cfg.recordsOriginalAudio, g.recordingSpace.reserve
	// The directory must exist to be locked. If it cannot be created, the first recording reports why.
	_ = os.MkdirAll(archive.Dir, 0o700)
	g.record, err = record.Open(record.Config{
		Archive: archive, Node: g.node, RPC: g.rpc, BaseURL: g.URL, Publish: g.onRecordingEvent,
		Share: cfg.RecordShare, OnSharedStart: g.onSharedRecordingStart,
	})
	return settingError("record-dir", err)
}

// openPlacement creates the components that decide where rooms and sessions go.
func (g *Gateway) openPlacement(context.Context) error {
	sessions := g.media.Sessions
	source := placement.LoadSource(g.sfu, sessions, g.turn.SharedDrops)
	if g.cfg.Env.SharesProcess() {
		source.Process = func() load.Process { return load.Process{CPU: g.cfg.Env.CPUTime(), Cores: runtime.GOMAXPROCS(0)} }
	}
	g.admission = placement.NewAdmission(source, g.log)
	if err := g.openUplink(); err != nil {
		return err
	}
	g.placer = placement.NewPlacer(g.node, g.rpc, g.edges, g.uplink, g.cfg.Relay, g.log)
	g.owner = placement.NewOwner(placement.OwnerConfig{
		Node: g.node, RPC: g.rpc, Placer: g.placer, Edges: g.edges, SFU: g.sfu, Sessions: sessions,
		RoomLog: g.roomLog, Recordings: g.record.Archive, Log: g.log,
		IsStreaming: func(room string) bool {
			return g.remotes.IsRunning(room) || g.hls.IsPackaging(room) || g.dvr.IsStoring(room)
		},
	})
	g.drainer = drain.New(drain.Config{
		Node: g.node, Placer: g.placer, Owner: g.owner, SFU: g.sfu, Sessions: sessions, TURN: g.turn,
		PendingRecordings: func() int { return g.record.Archive.Pending() + g.record.Notifier.Pending() + g.dvr.Pending() },
		IsRevocable:       func(l session.Labels) bool { return g.access.Enabled() && !access.AdmissionOf(l).IsPublic() },
		WHIP:              g.whip, WHEP: g.whep, MarkMove: g.collector.MarkMove, BaseURL: g.URL, UseNodeURL: g.cfg.URL == "", Log: g.log,
	}, g.cfg.drainSettings())
	return nil
}

// openAPI creates the HTTP API, and then connects all components to the cluster.
func (g *Gateway) openAPI(context.Context) (err error) {
	g.api, err = g.newAPI()
	if err != nil {
		return fmt.Errorf("gateway: %w", err)
	}
	applyMutes := func(c cluster.Change) { g.mutes.Apply(c, g.node.ID) }
	g.node.Attach(g.rpc.Handler(g.api.PeerHandler(), g.url),
		g.access.Apply, applyMutes, g.rooms.Apply, g.record.Apply, g.owner.Apply, g.certs.Apply, g.features.apply)
	return nil
}

// onSessionEvent passes an event of the session table to the components that follow it.
func (g *Gateway) onSessionEvent(e session.Event) {
	switch e.Type {
	case session.Joined:
		g.access.Sessions.Started(e)
		if e.Role == session.RolePublisher {
			g.muter.MuteNew(e.Session, e.Labels)
		}
	case session.Left:
		g.access.Sessions.Ended(e)
		g.turn.EndSession(e.Session)
		defer g.drainer.SessionEnded() // after the event is in the room's log
	case session.Changed:
	}
	g.uplink.OnSession(e)
	g.features.onSession(e)
	if e.Type != session.Left || !g.journal.IsSuspended(e.Session) {
		g.roomLog.PublishSessionEvent(e)
	}
}

// onRoomEvent passes an event of the SFU to the components that follow it.
func (g *Gateway) onRoomEvent(e sfu.Event) {
	switch e.Type {
	case sfu.PublicationStarted:
		if g.journal.IsResumed(e.Session) {
			g.record.PublicationResumed(e.Room)
		} else {
			g.record.PublicationStarted(e.Room)
		}
	case sfu.PublicationMuted:
		g.journal.AdmissionChanged(e.Session)
	case sfu.RoomEnded, sfu.RoomLeft:
		g.mutes.Forget(e.Room)
	default:
	}
	g.features.onRoomEvent(e)
	if e.Type != sfu.PublicationStopped || !g.journal.IsSuspended(e.Session) {
		g.roomLog.PublishRoomEvent(e)
	}
}

// load returns this node's report to the others.
func (g *Gateway) load() cluster.Load {
	l := g.admission.Load()
	l.Rooms, l.Media = g.sfu.Len(), iceserver.MediaAddrs(g.media.Sessions)
	if g.node.Clustered() {
		l.Rooms = len(g.owner.Rooms()) // a relayed room counts on its owner
	}
	g.transcodePool.Report(&l)
	return l
}
