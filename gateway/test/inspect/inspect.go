// Package inspect gives tests the state of a node in their process that its HTTP API does not
// expose. Prefer the API where it suffices.
package inspect

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/internal/room/audience"
	"github.com/sluicemedia/sluice/gateway/internal/room/drain"
	"github.com/sluicemedia/sluice/gateway/internal/room/outbox"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// Probe holds the components of one node.
type Probe struct {
	env       *env.Env
	memory    *memory.Ledger
	node      *node.Node
	access    *access.Authority
	outbox    *outbox.Outbox
	turn      *iceserver.TURN
	whip      *whip.Endpoint
	whep      *whep.Endpoint
	admission *placement.Admission
	drainer   *drain.Drainer
	api       *api.Server
	audience  *audience.Counter
	analytics
}

type analytics interface {
	TellAnalytics(schema.Event)
	TapAnalytics(receive func(schema.Event))
}

// probes maps each *gateway.Gateway of a running test to its Probe.
var probes sync.Map

// NewGateway is gateway.New for a node that [Of] knows until the test ends. cfg.Env must be set.
func NewGateway(t testing.TB, cfg gateway.Config, log *slog.Logger) (*gateway.Gateway, error) {
	t.Helper()
	p := &Probe{env: cfg.Env}
	cfg.Env.Inspect = p.add
	g, err := gateway.New(cfg, log)
	if err == nil {
		probes.Store(g, p)
		t.Cleanup(func() { probes.Delete(g) })
	}
	return g, err
}

// Of returns the Probe of a node from [NewGateway].
func Of(g *gateway.Gateway) *Probe {
	p, _ := probes.Load(g)
	return p.(*Probe)
}

func (p *Probe) add(component any) {
	switch c := component.(type) {
	case *memory.Ledger:
		p.memory = c
	case *node.Node:
		p.node = c
	case *access.Authority:
		p.access = c
	case *outbox.Outbox:
		p.outbox = c
	case *iceserver.TURN:
		p.turn = c
	case *whip.Endpoint:
		p.whip = c
	case *whep.Endpoint:
		p.whep = c
	case *placement.Admission:
		p.admission = c
	case *drain.Drainer:
		p.drainer = c
	case *api.Server:
		p.api = c
	case *audience.Counter:
		p.audience = c
	case analytics:
		p.analytics = c
	}
}

// Host returns the host of a simulated node.
func (p *Probe) Host() *memnet.Host { return p.env.Network.(*memnet.Host) }

// RevisionOf returns the revision of a room in this node's copy of the registry.
func (p *Probe) RevisionOf(room string) uint64 {
	r, _ := p.node.Registry.Room(room)
	return r.Revision
}

// OnRegistryChange calls f for each later change. While f blocks, the node applies no other.
func (p *Probe) OnRegistryChange(f func(cluster.Change)) { p.node.Subscribe(f) }

// CatchingUp returns the number of requests that wait for this node's registry.
func (p *Probe) CatchingUp() int { return p.node.CatchingUp() }

// Registry returns the node's replica of the registry.
func (p *Probe) Registry() *cluster.Node { return p.node.Registry }

// Memory returns the node's ledger.
func (p *Probe) Memory() *memory.Ledger { return p.memory }

// Access returns the node's authority.
func (p *Probe) Access() *access.Authority { return p.access }

// SetRegistryQuota scales the registry quotas of tenants, so that a test can fill them quickly.
func (p *Probe) SetRegistryQuota(bytes int) { p.access.Storage.SetQuota(bytes) }

// Reconnect asks the client of the session at a path, "/s/" and its ID, to reconnect.
func (p *Probe) Reconnect(path, url string) (notified bool, err error) {
	id := strings.TrimPrefix(path, "/s/")
	if _, err := p.whip.Events(id); err == nil {
		return p.whip.Reconnect(id, url)
	}
	return p.whep.Reconnect(id, url)
}

// Routes returns "METHOD /path" for every route.
func (p *Probe) Routes() (list []string) {
	for _, r := range p.api.Routes() {
		list = append(list, r.Method+" "+r.Path)
	}
	return list
}

// Watch replaces the node's load measurements. It must be called before Run.
func (p *Probe) Watch(s load.Source) { p.admission.Measure(s) }

// TellWebhooks queues an event for the webhooks, as a room's log does.
func (p *Probe) TellWebhooks(e events.Event) { p.outbox.Put(e) }

// CountHLSViewer counts a viewer of a room, as a request for its playlist does.
func (p *Probe) CountHLSViewer(room string) { p.audience.AddAddress(room, netip.IPv6Loopback()) }

// SessionIDs returns the IDs of the sessions with a role.
func (p *Probe) SessionIDs(role string) (ids []string) {
	for _, s := range p.whip.Sessions.List() {
		if string(s.Info().Role) == role {
			ids = append(ids, s.ID())
		}
	}
	return ids
}

// TURNLogin returns credentials for the node's TURN server.
func (p *Probe) TURNLogin(user string, until time.Time) (username, password string) {
	username, password, _ = p.turn.Login(context.Background(), user, until)
	return username, password
}

// Drain starts to drain the node, and returns a channel that is closed at the end.
func (p *Probe) Drain(deadline time.Duration) <-chan struct{} {
	return p.drainer.Start(drain.Request{Deadline: deadline})
}

// OwnerOf returns the node that owns a room.
func (p *Probe) OwnerOf(room string) string {
	owner, _ := p.node.Registry.Owner(room)
	return owner.Node
}

// Name returns the node's ID.
func (p *Probe) Name() string { return p.node.ID }
