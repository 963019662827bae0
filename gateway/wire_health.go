package gateway

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/control"
	"github.com/sluicemedia/sluice/gateway/internal/room/health"
)

// refusalLife is how long a refused encoder explains why its room is offline.
const refusalLife = 10 * time.Minute

// openHealth judges the streams of this node's rooms.
func openHealth(g *Gateway) (feature, error) {
	monitor := health.New(health.Config{
		Node: g.node, RPC: g.rpc, SFU: g.sfu, Load: g.admission.Status, Publish: g.roomLog.Publish, Log: g.log,
		Refusal: func(room string) string {
			if r, ok := g.ingest.LastRefusal(room); ok && time.Since(r.Time) < refusalLife {
				return r.Detail
			}
			return ""
		},
		Traffic: func() health.Traffic {
			out := g.media.Sessions.Load()
			return health.Traffic{Received: g.sfu.Stats().Bytes, Sent: out.Bytes + out.Redundant + g.features.sentBytes()}
		},
	})
	g.health = monitor
	return feature{
		run: monitor.Run, onSession: monitor.OnSession, collect: monitor.Collect,
		routes: func(locate *api.Locator) []api.Route {
			return (&control.Health{Locate: locate, Monitor: monitor}).Routes()
		},
	}, nil
}
