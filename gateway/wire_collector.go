package gateway

import (
	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// newCollector creates the source of analytics events, or returns nil if they have no
// destination. It precedes the features, because the archive reports recordings that it
// recovers as soon as it opens.
func (g *Gateway) newCollector() *analytics.Collector {
	if !g.cfg.hasAnalyticsSink() {
		return nil
	}
	cfg := analytics.Config{
		Node: g.node.ID, Region: g.cfg.Region, Identities: analytics.Identities(g.cfg.AnalyticsIdentities),
		Countries: &g.secrets.countries, Registry: g.node.Registry, Log: g.log,
		RoomState: func(room string) events.State { state, _ := g.roomLog.Hub.State(room); return state },
		Emit:      func(e schema.Event) { g.features.onAnalytics(e) },
	}
	if g.node.Clustered() {
		cfg.RPC, cfg.Peers = g.rpc, g.node.Peers
	}
	return analytics.New(cfg)
}

// openCollector connects the source of analytics events to the sessions and rooms.
func openCollector(g *Gateway) (feature, error) {
	c := g.collector
	if c == nil {
		return feature{}, nil
	}
	return feature{run: c.Run, flush: c.Flush, collect: c.Collect, onSession: c.OnSession}, nil
}

// onTransport returns session.Config.OnTransport.
func (g *Gateway) onTransport() func(session.TransportChange) {
	if g.collector == nil {
		return nil
	}
	return g.collector.OnTransport
}

// onLogEvent receives the events of the room logs on this node, and the changes that it
// makes to calls.
func (g *Gateway) onLogEvent(e events.Event) {
	g.outbox.Put(e)
	g.journal.OnLogEvent(e)
	g.attendance.OnLogEvent(e)
	g.collector.OnLogEvent(e)
}

// onRecordingEvent receives the changes of this node's recordings.
func (g *Gateway) onRecordingEvent(room string, t events.Type, data any) {
	g.collector.OnRecording(room, t, data)
	g.roomLog.Publish(room, t, data)
}
