package gateway

import (
	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/control"
	"github.com/sluicemedia/sluice/gateway/internal/api/media"
	"github.com/sluicemedia/sluice/gateway/internal/room/audience"
)

// openReports accepts the reports of players, and counts the audience of rooms.
func openReports(g *Gateway) (feature, error) {
	table := g.media.Sessions
	reports := analytics.NewReports(g.node.ID, g.collector, func(id string) bool {
		_, err := table.Status(id)
		return err == nil
	})
	g.audience = audience.New(audience.Config{
		Node: g.node, RPC: g.rpc, SFU: g.sfu, Hub: g.roomLog.Hub, Players: reports.HLSPlayers, Relayed: g.edges.Rooms, Log: g.log,
	})
	return feature{
		run:     g.audience.Run,
		collect: reports.Collect,
		routes: func(locate *api.Locator) []api.Route {
			sessions := &media.Sessions{Node: g.node, Access: g.access, Proxy: locate.Proxy, Table: table, RequireAuth: g.cfg.SessionRequireAuth}
			standalone := &control.PlayerReports{Locate: locate, Node: g.node, Hub: g.roomLog.Hub, Reports: reports, OnHLS: g.audience.Wake}
			return append(standalone.Routes(), sessions.StatsRoute(reports))
		},
	}, nil
}
