package sfu

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

// Each viewer receives the best video that its selection allows and its link can carry.
// Package adapt estimates the link and picks a rung of the ladder; this file applies
// that choice.

// allocation selects a subscription's video layer. It implements egress.Allocator.
type allocation struct {
	sub     *Subscription
	ceiling atomic.Pointer[ceiling] // nil if there is no video

	// Guarded by the room's lock.
	stream *egress.Stream // nil if adaptation is disabled
	shared bool           // stream is in the subscription's budget
	choice adapt.Choice
	cause  LayerCause // cause of the pending layer change; "" means the publisher
	level  allocationLevel
	layer  Layer // the layer that the viewer receives

	keyframes keyframeFeed
}

// allocationLevel classifies how much of the available video a viewer's link allows.
type allocationLevel uint8

const (
	levelFull allocationLevel = iota
	levelReduced
	levelPaused
	numLevels
)

// ceiling is the layer that a viewer would receive on an unconstrained link.
type ceiling struct {
	track   *Track
	options *options  // the layers that track is one of
	want    Selection // the part of the viewer's selection that applies
}

// startAdaptation starts bandwidth adaptation on stream if Config.Adapt is set.
func (a *allocation) startAdaptation(stream *egress.Stream) {
	rs := a.sub.room.rooms
	if !rs.cfg.Adapt {
		return
	}
	var trace egress.Trace
	if rs.cfg.Trace != nil {
		trace = func(in adapt.Input, d adapt.Decision) { rs.cfg.Trace(a.sub.cfg.Session, in, d) }
	}
	a.stream, a.shared = stream, a.sub.budget != nil && stream.CanShare()
	stream.Adapt(a, trace)
	if a.shared {
		stream.JoinBudget(a.sub.budget.link)
	}
}

// Ladder implements egress.Allocator.
func (a *allocation) Ladder(now time.Time) (rungs []adapt.Rung, pinned bool) {
	top := a.ceiling.Load()
	if top == nil {
		return nil, false
	}
	l := top.options.ladders.get(now)
	return l.rungs[l.indexOf(top.track):], top.want.isPinned()
}

// Reconsider implements egress.Allocator. It applies the decision on a new goroutine,
// because the caller serves all viewers and must not wait for a room's lock.
func (a *allocation) Reconsider() {
	if a.shared { // set before the stream's first step
		a.sub.budget.reconsider()
		return
	}
	r := a.sub.room
	r.rooms.spawn(func() {
		r.mu.Lock()
		defer r.unlockAndNotify()
		if a.sub.ended {
			return
		}
		now := time.Now()
		a.setChoice(a.stream.Decision().Choice)
		a.sub.refresh(now)
		r.armTimer(now)
	})
}

// setChoice records a decision, and its cause if it changes the layer.
func (a *allocation) setChoice(c adapt.Choice) {
	if c.Limited && (c.Rung != a.choice.Rung || !a.choice.Limited) {
		a.cause = LayerCause(c.Cause)
	}
	a.choice = c
}

// rebalance tells the budget what the viewer wants now, and takes its decision.
func (a *allocation) rebalance(now time.Time) {
	if !a.shared {
		return
	}
	selected := a.cause == CauseSelected
	a.setChoice(a.stream.Rebalance(int(a.sub.priority), now))
	if selected {
		a.cause = CauseSelected
	}
}

// assignment is the video allocated to a viewer.
type assignment struct {
	rendition
	paused    bool   // the link carries no layer
	downgrade bool   // the link cannot carry the viewer's current track
	keyframes *Track // the layer whose keyframes a paused viewer gets; may be nil
}

// allocate returns the best rendition that the link can carry, up to top.
func (a *allocation) allocate(top ceiling, now time.Time) assignment {
	best := top.track
	if best == nil {
		a.ceiling.Store(nil)
		a.rebalance(now)
		return assignment{}
	}
	if old := a.ceiling.Load(); old == nil || *old != top {
		a.ceiling.Store(new(top))
	}
	a.rebalance(now)
	g := assignment{track: best}
	if top.want.isPinned() || !a.choice.Limited {
		g.limits, _ = best.limitsFor(top.want) // on failure the track lacks the requested layers, so none are dropped
		return g
	}
	l, cur := top.options.ladders.get(now), &a.sub.sinks[video]
	from := l.indexOf(best)
	switch at := from + a.choice.Position(l.rungs[from:]); {
	case a.choice.Paused():
		g.paused = true
		if n := len(l.renditions); n > 0 && !a.shared { // in a budget, other sessions need the room
			g.keyframes = l.renditions[n-1].track
		}
	case at < len(l.renditions):
		g.rendition, g.downgrade = l.renditions[at], at > from && cur.track != nil && cur.track.claim == best.claim && l.indexOf(cur.track) < l.indexOf(l.renditions[at].track)
	case cur.track != nil && slices.Contains(top.options.layers, cur.track): // all layers are inactive: keep the current one
		g.rendition = rendition{cur.track, cur.limits}
	}
	return g
}

// apply switches the subscription's video to the assignment g.
func (a *allocation) apply(g assignment, mode switchMode, now time.Time) {
	v := &a.sub.sinks[video]
	if v.bound && (g.paused || g.downgrade && a.choice.Urgent) {
		v.track.detach(v.slot)
		v.bound, v.slot, v.held = false, nil, true
	}
	if a.keyframes.track != nil && !g.paused {
		mode = switchAfterPause
	}
	a.keyframes.set(g.keyframes, a.stream, v)
	if a.shared && a.choice.Limited && v.track == nil && g.track != nil {
		v.held = true // a full link has no room for a backlog, so wait for a keyframe
	}
	if g.paused {
		v.track, v.next, v.held = g.track, nil, true
	} else {
		v.move(g.track, mode, a.sub.room.rooms, now)
	}
	if g.paused || g.downgrade {
		a.stream.Forsake()
	}
	if v.track == g.track {
		v.restrict(g.limits)
	}
	a.recordLayer(v, g.paused)
	a.updateLevel(g)
}

// updateLevel updates the subscription's allocation level and the room's counts.
func (a *allocation) updateLevel(g assignment) {
	counts := &a.sub.room.levelCounts
	counts[a.level]--
	switch top := a.ceiling.Load(); {
	case g.paused:
		a.level = levelPaused
	case top != nil && !top.want.isPinned() && g.rendition != rendition{track: top.track}:
		a.level = levelReduced
	default:
		a.level = levelFull
	}
	counts[a.level]++
}

// recordLayer records the viewer's current layer and the cause of the last change,
// which Reception reports.
func (a *allocation) recordLayer(v *sink, paused bool) {
	next := Layer{Paused: paused}
	if v.bound {
		next.RID, next.Spatial, next.Temporal = v.track.cfg.RID, v.limits.spatial, v.limits.temporal
	}
	next.Cause = a.layer.Cause
	switch {
	case !v.bound && !paused:
		return // nothing is live, or a keyframe is pending
	case a.layer.Cause == "":
		next.Cause = CauseStart
	case next != a.layer:
		next.Cause = a.cause
		if next.Cause == "" {
			next.Cause = CausePublisher
		}
		a.sub.room.rooms.layerChanged(a.sub.cfg.Session, a.layer, next)
	}
	a.layer = next
	if v.next == nil {
		a.cause = ""
	}
}

// layerChanged counts a change of a viewer's layer, and queues the call of Config.OnLayer.
func (rs *Rooms) layerChanged(session string, before, after Layer) {
	rs.changes[slices.Index(LayerCauses[:], after.Cause)].Add(1)
	if hook := rs.cfg.OnLayer; hook != nil {
		rs.events.Put(func() { hook(session, before, after) })
	}
}

// LayerCause is the reason for the last change of a viewer's video layer.
type LayerCause string

// Causes in addition to those defined by package adapt.
const (
	CauseStart     LayerCause = "start"     // the layer has not changed since the start
	CauseSelected  LayerCause = "selected"  // the viewer selected a layer or sent a size hint
	CausePublisher LayerCause = "publisher" // the publisher added or removed a layer
)

// LayerCauses lists every cause of a layer change.
var LayerCauses = [...]LayerCause{
	LayerCause(adapt.Congestion), LayerCause(adapt.Loss), LayerCause(adapt.Recovered), CauseSelected, CausePublisher,
}

// Layer describes the video that a viewer receives.
type Layer struct {
	RID               string // "" for a publisher's only layer and while paused
	Spatial, Temporal int    // number of SVC layers; 0 means all
	Paused            bool   // the link can carry only audio
	Cause             LayerCause
}

// Reception is a snapshot of a viewer's video and link.
type Reception struct {
	Layer
	Width, Height int   // of the full layer; 0 if unknown
	Auto          bool  // the layer adapts to the link
	Estimate      int64 // confirmed bandwidth for audio and video in bit/s; 0 if unknown
	Feedback      adapt.Feedback
}

// Reception returns the state of the viewer's video and link. It returns false until
// the viewer has been assigned video.
func (s *Subscription) Reception() (Reception, bool) {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	return s.reception(time.Now()), s.allocation.layer.Cause != ""
}

func (s *Subscription) reception(now time.Time) Reception {
	a := &s.allocation
	r := Reception{Layer: a.layer, Auto: a.stream != nil && !s.selection.isPinned(), Feedback: adapt.Reports}
	if t := s.sinks[video].track; t != nil && !r.Paused {
		size := t.frameSize()
		r.Width, r.Height = size.Width, size.Height
	}
	if a.stream != nil {
		d := a.stream.Decision()
		r.Estimate, r.Feedback = d.Estimate, d.Feedback
	}
	if audioSink := &s.sinks[audio]; audioSink.bound && !a.shared && r.Estimate > 0 && r.Feedback == adapt.TransportCC {
		r.Estimate += audioSink.track.wireRate(now)
	}
	return r
}

// Demand returns the RID of the best layer that is needed, or false if no video is
// needed. A viewer limited by its link also needs the next better layer, so that it can
// switch up. Other nodes, recorders and a failover need the best layer. Only the
// publisher's own layers count: a derived layer, or a viewer that waits for one, needs its
// source.
func (c *Claim) Demand() (rid string, needed bool) {
	r := c.room
	r.mu.Lock()
	defer r.mu.Unlock()
	layers, derived := splitDerived(c.layers[video])
	best := len(layers)
	for _, t := range derived {
		best = min(best, max(0, slices.Index(layers, t.derived.source)))
	}
	if len(r.followers) > 0 || c.publication.name == r.settings.Backup {
		best = 0
	}
	for s := range r.subscriptions.all {
		if best == 0 {
			break
		}
		if !s.waitingSince.IsZero() && s.demand.publication == c.publication {
			best = 0
		}
		if next := slices.Index(layers, s.sinks[video].next); next >= 0 { // a switch is pending
			best = min(best, next)
		}
		if cur := slices.Index(layers, s.sinks[video].track); cur >= 0 {
			wanted := max(0, slices.IndexFunc(layers, s.selection.allows))
			if s.allocation.layer.Paused {
				cur = len(layers)
			}
			if s.allocation.choice.Limited && !s.selection.isPinned() {
				wanted = max(wanted, cur-1)
			}
			best = min(best, cur, wanted)
		}
	}
	if best == len(layers) {
		return "", false
	}
	return layers[best].cfg.RID, true
}
