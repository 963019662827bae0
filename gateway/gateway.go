package gateway

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/listener"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ingest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/remote"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/workers"
	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/addresses"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/gateway/internal/node/inflight"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/gateway/internal/node/relay"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/audience"
	"github.com/sluicemedia/sluice/gateway/internal/room/drain"
	"github.com/sluicemedia/sluice/gateway/internal/room/health"
	"github.com/sluicemedia/sluice/gateway/internal/room/mutes"
	"github.com/sluicemedia/sluice/gateway/internal/room/outbox"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/gateway/internal/room/restart"
	"github.com/sluicemedia/sluice/gateway/internal/room/roomlog"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
	"github.com/sluicemedia/sluice/gateway/internal/room/uplink"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/compose"
	"github.com/sluicemedia/sluice/web"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// Gateway is one node.
type Gateway struct {
	cfg Config // as it was at the start
	log *slog.Logger
	url string // the public base URL at the start, without a trailing slash; see api.URLs

	presentURL atomic.Pointer[string] // see URL

	// The components, in the order in which New creates them.
	memory        *memory.Ledger
	secrets       *secrets
	pages         *web.Pages
	node          *node.Node
	records       *restart.Store
	rpc           *noderpc.RPC
	access        *access.Authority
	mutes         *mutes.Store
	certs         *listener.Certificates
	outbox        *outbox.Outbox
	inFlight      *inflight.Budget
	http          *listener.HTTP
	addresses     *addresses.Follower
	collector     *analytics.Collector // nil if analytics events have no destination
	roomLog       *roomlog.Log
	attendance    share.Attendance
	media         *listener.Media
	turn          *iceserver.TURN
	sfu           *sfu.Rooms
	relay         *relay.Relay
	edges         *placement.Edges
	whip          *whip.Endpoint
	whep          *whep.Endpoint
	roomRate      *ratelimit.Rooms
	rooms         *room.Service
	participants  *room.Participants
	muter         *room.Muter
	journal       *restart.Journal
	record        *record.Service
	presence      *presence.Hub
	inbox         *share.Inbox
	composer      *compose.Composer
	admission     *placement.Admission
	health        *health.Monitor
	uplink        *uplink.Link
	pending       pending.Set
	placer        *placement.Placer
	owner         *placement.Owner
	drainer       *drain.Drainer
	ffmpeg        *ffmpeg.Tool
	aac           *playout.AACPool
	encoder       *encoder.Local
	transcodePool *workers.Pool
	transcoder    *transcode.Service
	dvr           *dvr.Service
	hls           *hls.Service
	ingest        *ingest.Service
	remotes       *remote.Service
	audience      *audience.Counter
	features      features
	api           *api.Server

	recordingSpace           recordingSpace
	rtmpURL, srtURL, rtspURL string // like url; "" without the listener

	startupFiles fileWatcher  // the reloadable files as New found them
	dialer       *dial.Dialer // of sources and destinations
	reloader     *reloader    // nil without ReloadOn
	lastReload   atomic.Pointer[reloadResult]

	ready       chan struct{}      // see Ready
	workers     sync.WaitGroup     // the goroutines that Run starts
	stopWorkers context.CancelFunc // nil before Run
}

// New opens the node's data directory and sockets. The caller must call Run or Close.
func New(cfg Config, log *slog.Logger) (*Gateway, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	if err := cfg.CheckSecured(); err != nil {
		return nil, err
	}
	ctx := context.Background() //nolint:forbidigo // the released signature has none; each step has its own timeout
	g := &Gateway{cfg: cfg, log: log, ready: make(chan struct{})}
	g.memory = g.newLedger()
	g.startupFiles.add(cfg.reloadedFiles()...)
	// The registry opens before the sockets. A second node on the same directory then
	// reports that and not a port conflict, and clients never see an empty registry.
	for _, open := range []func(context.Context) error{g.openNode, g.openHTTP, g.openMedia, g.openRooms, g.openPlacement, g.openFeatures, g.openAPI} {
		if err := open(ctx); err != nil {
			closeErr := g.shutdown(ctx)
			return nil, errors.Join(err, cfg.busyPorts(err), closeErr)
		}
	}
	warnOfExposure(&cfg, log)
	g.showComponents()
	return g, nil
}

// URL returns the public base URL of the service, without a trailing slash. Without --url, it may
// change with the node's addresses.
func (g *Gateway) URL() string { return *g.presentURL.Load() }

// LocalURL returns the base URL at which the node itself listens.
func (g *Gateway) LocalURL() string { return g.cfg.scheme() + "://" + g.http.Addr().String() }

// AdminURL returns the base URL of the --admin listener, or "" if there is none.
func (g *Gateway) AdminURL() string {
	if addr := g.http.AdminAddr(); addr != "" {
		return "http://" + addr
	}
	return ""
}

// ClusterAddress returns the HOST:PORT at which other nodes reach this one, or "" for a
// single node.
func (g *Gateway) ClusterAddress() string { return g.node.ClusterAddress() }

// MediaAddr returns the address of the media socket.
func (g *Gateway) MediaAddr() netip.AddrPort { return g.media.Sessions.MediaAddr() }

// Rooms returns the node's SFU, for tests.
func (g *Gateway) Rooms() *sfu.Rooms { return g.sfu }

// Sessions returns the node's session table, for tests.
func (g *Gateway) Sessions() *session.Table { return g.media.Sessions }
