package gateway

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicemedia/sluice/egress/adapt"
	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/sfu"
)

// roomsConfig returns the SFU configuration for the node's settings.
func (g *Gateway) roomsConfig() sfu.Config {
	c := sfu.DefaultConfig()
	c.OnEvent, c.Adapt = g.announceRoom, g.cfg.Adapt != "off"
	c.MaxRooms, c.MaxPublications, c.MaxViewers = g.cfg.MaxRooms, g.cfg.MaxPublications, g.cfg.MaxViewers
	if g.cfg.Adapt == "trace" {
		c.Trace = func(session string, in adapt.Input, d adapt.Decision) {
			g.log.Info("link observed", "session", session, "input", in, "decision", d)
		}
	}
	return c
}

func layerEvent(e *sfu.Event) events.Layer {
	toVideo := func(l sfu.Layer) events.Video {
		return events.Video{RID: l.RID, Spatial: l.Spatial, Temporal: l.Temporal, Paused: l.Paused}
	}
	out := events.Layer{Session: e.Session, Publication: e.Publication, RID: e.RID, After: toVideo(e.Layer), Cause: string(e.Cause), Estimate: e.Estimate}
	if e.Cause != sfu.CauseStart {
		out.Before = new(toVideo(e.Before))
	}
	return out
}

func adaptMetrics() []metric {
	return []metric{
		{"sluice_layer_changes_total", "Changes of a viewer's video layer, by cause.", prometheus.CounterValue, []string{"cause"}, func(s *snapshot, out emit) {
			for i, cause := range sfu.LayerCauses {
				out(float64(s.rooms.Changes[i]), string(cause))
			}
		}},
		gauge("sluice_viewers_lowered", "Viewers that receive a lower layer because of limited bandwidth.", func(s *snapshot) float64 { return float64(s.rooms.Lowered) }),
		gauge("sluice_viewers_paused", "Viewers that receive only audio because of limited bandwidth.", func(s *snapshot) float64 { return float64(s.rooms.Paused) }),
		counter("sluice_probes_total", "Bandwidth probes sent to viewers.", func(s *snapshot) uint64 { return s.sessions.Egress.Probes }),
	}
}
