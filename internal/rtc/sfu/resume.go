package sfu

import (
	"math"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

// Resume is what a viewer takes along to a new session, usually on another node, to
// continue on its layer. The zero value starts on the best layer.
type Resume struct {
	Selection Selection
	Limited   bool   // the link cannot carry the best layer, and RID and Rate apply
	RID       string // the layer that the link carries; "" leaves the choice to Rate
	Rate      int64  // its bitrate in bit/s, in case the layer is gone; 0 if video was paused
	Estimate  int64  // the bandwidth for video in bit/s; 0 if unknown
}

// Resume returns the viewer's selection and adaptation state, for
// SubscriptionConfig.Resume.
func (s *Subscription) Resume() Resume {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	a, r := &s.allocation, Resume{Selection: s.selection}
	if !s.started {
		r = s.cfg.Resume
		r.Selection = s.selection
	}
	if a.stream != nil {
		r.Estimate = a.stream.Decision().Estimate
	}
	top := a.ceiling.Load()
	if top == nil || !a.choice.Limited {
		return r
	}
	// Use the choice, because the viewer may not have switched yet or the layer may be gone.
	l := top.options.ladders.get(time.Now())
	switch i := slices.IndexFunc(l.rungs, func(o adapt.Rung) bool { return o.ID == a.choice.Rung.ID }); {
	case i < 0:
		r.Limited, r.Rate = true, a.choice.Rung.Rate
	case i > 0:
		r.Limited, r.RID, r.Rate = true, l.renditions[i].track.cfg.RID, l.rungs[i].Rate
	}
	return r
}

// resume starts adaptation from the state of an earlier session. A viewer whose video was
// paused starts on the lowest layer, because only video measures the link. The room's
// lock must be held.
func (a *allocation) resume(p *publication, now time.Time) {
	from := a.sub.cfg.Resume
	if a.stream == nil || !from.Limited && from.Estimate <= 0 {
		return
	}
	const maxRate = 1e9 // the values may come from a client
	start := adapt.Start{Estimate: min(max(from.Estimate, 0), maxRate)}
	if from.Limited {
		// No rung has this ID, so the rate selects one.
		start.Rung = adapt.Rung{ID: math.MaxUint64, Rate: min(max(from.Rate, 0), maxRate)}
	}
	if from.Limited && from.RID != "" && p != nil && p.current.hasLayers() {
		l := a.sub.optionsOf(p.current).ladders.get(now)
		isLayer := func(r rendition) bool { return r.track.cfg.RID == from.RID }
		// The SVC subsets of a layer share its RID, and differ by their rates.
		if i := slices.IndexFunc(l.renditions, isLayer); i >= 0 && !slices.ContainsFunc(l.renditions[i+1:], isLayer) {
			start.Rung = l.rungs[i]
		}
	}
	a.choice = start.Choice()
	a.stream.Resume(start)
}
