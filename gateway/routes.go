package gateway

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/control"
	"github.com/sluicemedia/sluice/gateway/internal/api/health"
	"github.com/sluicemedia/sluice/gateway/internal/api/media"
	"github.com/sluicemedia/sluice/gateway/internal/api/pages"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/gateway/internal/room/sessioninfo"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
)

// newAPI gives each group of routes the components that it uses.
func (g *Gateway) newAPI() (*api.Server, error) {
	cfg, table, registry := &g.cfg, g.media.Sessions, g.node.Registry
	proxy := &noderpc.Proxy{Transport: registry.Transport(), BaseURL: g.url, Log: g.log}
	locate := &api.Locator{Node: g.node, Proxy: proxy, RoomLog: g.roomLog}
	iceServers := &iceserver.List{TURN: g.turn, External: g.secrets.externalICEServers}
	directory := sessioninfo.New(sessioninfo.Config{
		NodeID: g.node.ID, RPC: g.rpc, Table: table, SFU: g.sfu, WHEP: g.whep, Tokens: g.access.Sessions, EndedBy: g.access.EndedBy,
		Freezes: g.collector.Freezes, LacksFFmpeg: g.lacksFFmpeg,
	})

	rtmpURL := g.rtmpURL
	if cfg.RTMP == autoRTMP && cfg.URL != "" { // callers of the public URL do not reach loopback
		rtmpURL = ""
	}

	routes := append(health.Routes(g.node), g.features.routes(locate)...)
	for _, group := range []interface{ Routes() []api.Route }{
		&media.Endpoints{
			Node: g.node, Access: g.access, Placer: g.placer, Proxy: proxy, Gate: g.gate(),
			ICEServers: iceServers, WHIP: g.whip, WHEP: g.whep, Regions: cfg.regionMap(), Analytics: g.collector,
		},
		&media.Sessions{
			Node: g.node, Access: g.access, Proxy: proxy, Table: table, Directory: directory,
			WHIP: g.whip, WHEP: g.whep, RequireAuth: cfg.SessionRequireAuth, Transcoder: g.transcoder,
		},
		&control.Rooms{Locate: locate, Access: g.access, Service: g.rooms, SFU: g.sfu, BaseURL: g.url, RTMPURL: rtmpURL, SRTURL: g.srtURL, RTSPURL: g.rtspURL, Transcoder: g.transcoder},
		&control.Streams{
			Locate: locate, Playlists: g.access.Playlists, Access: g.access, Gate: g.gate(), SFU: g.sfu, Ingest: g.ingest,
			Directory: &room.Directory{Rooms: g.rooms, IsPublic: g.access.Playlists.IsPublic},
		},
		&control.Sessions{Locate: locate, Registry: registry, Tokens: g.access.Sessions, Directory: directory, Table: table, SFU: g.sfu},
		&control.Publications{Locate: locate, Rooms: g.rooms, Storage: g.access.Storage, Muter: g.muter, SFU: g.sfu, Transcoder: g.transcoder},
		&control.Events{Locate: locate, Node: g.node, Access: g.access, Placer: g.placer, Hub: g.roomLog.Hub, Participants: g.participants, RoomRate: g.roomRate, Streams: ratelimit.NewStreams()},
		&control.Tokens{Locate: locate, Access: g.access, Passwords: ratelimit.NewPasswords(), ICEServers: iceServers, SFU: g.sfu, BaseURL: g.url, RTMPURL: rtmpURL, FFmpeg: g.ffmpeg},
		&control.Invites{Locate: locate, Registry: registry, Access: g.access, Rooms: g.rooms, BaseURL: g.url},
		&control.StreamKeys{Keys: g.access.StreamKeys, Rooms: g.rooms, Ingest: g.ingest, BaseURL: g.url},
		&control.Revocations{Registry: registry, Access: g.access, Sessions: directory, AuthWebhook: cfg.AuthWebhook != ""},
		&control.Recordings{Locate: locate, Service: g.record, Access: g.access, Sources: g.remotes, Log: g.log},
		&control.RecordingLinks{Locate: locate, Links: g.access.Links, Service: g.record, BaseURL: g.url},
		&control.Placement{Locate: locate, Node: g.node, Owner: g.owner, Edges: g.edges, SFU: g.sfu},
		&control.Cluster{Node: g.node, Proxy: proxy, Roster: g.record.Roster, DVR: g.dvr, Memory: g.memory, Health: g.health, ReloadError: g.reloadError},
		&control.Drain{Locate: locate, Drainer: g.drainer, BaseURL: g.url},
		&control.Webhooks{Locate: locate, Outbox: g.outbox, Timeout: cmp.Or(cfg.WebhookTimeout, webhook.DefaultConfig().Timeout)},
		&pages.Handlers{Pages: g.pages, OpenAPI: cfg.OpenAPI, Advice: directory.Advice, Node: g.node, IsPublic: g.access.Playlists.IsPublic},
	} {
		routes = append(routes, group.Routes()...)
	}
	return api.New(api.Config{
		Node: g.node, Reconcile: g.rooms.Reconcile,
		Access: g.access, LocalOnly: !cfg.Open, Aliases: cfg.Aliases, AllowQueryToken: cfg.AuthAllowQuery, AllowBareToken: cfg.AuthAllowBare, InFlight: g.inFlight, Log: g.log,
		OnEncoder: g.ingest.NoteEncoder,
		URLs:      api.URLs{Base: g.url, Present: g.URL, FollowHost: cfg.URL == "", Advertised: table.Candidates, RelativeLocation: cfg.RelativeLocation},
		Origins: api.Origins{
			URLs:        append([]string{g.url, cfg.NodeURL}, cfg.CORSOrigins...),
			Hosts:       slices.Concat(cfg.ACMEDomains, cfg.Advertise, []string{cfg.HTTP}),
			Certificate: g.secrets.cert.Load,
		},
	}, routes...)
}

func (g *Gateway) gate() *gate.Gate {
	return &gate.Gate{Access: g.access, Admission: g.admission, Participants: g.participants, Link: g.uplink, Rooms: g.sfu, Memory: g.memory}
}

// adminHandler returns the handler of the --admin listener.
func (g *Gateway) adminHandler() http.Handler {
	sources := []metrics.Source{
		metrics.Memory(g.memory), g.collectReload,
		g.node.Collect, g.api.Collect, g.http.Collect, g.certs.Collect, g.turn.Collect, g.roomLog.Collect, g.outbox.Collect, g.record.Collect,
		metrics.Rooms(g.sfu), metrics.Sessions(g.media.Sessions), metrics.Load(g.loadStatus), g.uplink.Collect, metrics.Registry(g.node.Registry),
		metrics.Auth(g.access.Refused, g.secrets.jwks, g.secrets.authWebhook),
	}
	sources = append(sources, g.features.metrics()...)
	if g.node.Clustered() {
		sources = append(sources, g.owner.Collect, g.drainer.Collect, metrics.Cluster(g.node.Registry, g.node.ID), metrics.Relay(g.relay))
	}
	return health.AdminHandler(g.node, metrics.Handler(g.log, sources...))
}
