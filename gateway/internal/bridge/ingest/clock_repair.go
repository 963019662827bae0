package ingest

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/clocksync"
)

// clockRepair corrects a track of an encoder whose clock drifts against that of the other. Its zero
// value does nothing: the readers of RTP align their tracks themselves, with sender reports.
type clockRepair struct{ clocks *clocksync.Synchronizer }

func newClockRepair(protocol string) clockRepair {
	cfg := clocksync.Config{Muxed: true, MaxLead: math.MaxInt64, MaxBatch: bridge.MaxBatch}
	if lead, paced := maxLead[protocol]; paced {
		cfg.MaxLead = lead - bridge.MaxBatch
	}
	return clockRepair{clocksync.New(cfg)}
}

// place corrects the times of a frame on a timeline. It returns false for audio that must be dropped.
func (r clockRepair) place(f *bridge.Frame, now time.Time) bool {
	if r.clocks == nil {
		return true
	}
	c, pts, dts := r.clocks.Audio, f.PTS-origin, f.DTS-origin
	if f.Format.Video {
		c = r.clocks.Video
	}
	r.clocks.Advance(c, pts, dts, now)
	f.PTS, f.DTS = origin+c.At(pts), origin+c.At(dts)
	return !c.Repeats(f.PTS)
}

func (r clockRepair) allowsBatches() bool { return r.clocks == nil || !r.clocks.NeedsExactArrivals() }
