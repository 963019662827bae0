package gateway

import (
	"github.com/sluicemedia/sluice/internal/api"
	"github.com/sluicemedia/sluice/internal/api/control"
	"github.com/sluicemedia/sluice/internal/room/health"
)

// openHealth judges the streams of this node's rooms.
func openHealth(g *Gateway) (feature, error) {
	monitor := health.New(health.Config{Node: g.node, RPC: g.rpc, SFU: g.sfu, Load: g.admission.Status, Log: g.log})
	return feature{
		run: monitor.Run, onSession: monitor.OnSession, collect: monitor.Collect,
		routes: func(locate *api.Locator) []api.Route {
			return (&control.Health{Locate: locate, Monitor: monitor}).Routes()
		},
	}, nil
}
