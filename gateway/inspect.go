package gateway

import "github.com/sluicemedia/sluice/gateway/internal/analytics/schema"

// showComponents shows a test the components whose state the HTTP API does not expose.
func (g *Gateway) showComponents() {
	if e := g.cfg.Env; e != nil && e.Inspect != nil {
		for _, c := range []any{g.memory, g.node, g.access, g.outbox, g.turn, g.whip, g.whep, g.admission, g.drainer, g.api, g.audience, &g.features} {
			e.Inspect(c)
		}
	}
}

// TellAnalytics passes a test's event to the sinks, as the collector does.
func (fs *features) TellAnalytics(e schema.Event) { fs.onAnalytics(e) }

// TapAnalytics adds a test's receiver of analytics events. It must be called before Run.
func (fs *features) TapAnalytics(receive func(schema.Event)) {
	*fs = append(*fs, feature{onAnalytics: receive})
}
