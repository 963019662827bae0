package sfu

import (
	"cmp"
	"errors"
	"time"
)

// ErrNoLayer is returned if no layer of the publication matches a selection.
var ErrNoLayer = errors.New("sfu: no such layer")

const (
	// A switch to a selected layer is abandoned after selectWaitGOPs keyframe intervals
	// without a keyframe, clamped to the range below.
	selectWaitGOPs               = 2
	minSelectWait, maxSelectWait = 2 * time.Second, 30 * time.Second
	defaultGOP                   = 2 * time.Second
	layerNotifyInterval          = time.Second
)

// SourceRID selects the best layer that the publisher sends, as opposed to a derived one.
// A publisher's only layer has no RID by which to select it.
const SourceRID = "source"

// Selection restricts the video layers that a viewer may receive. With the zero value,
// the gateway chooses the best layer that the link can carry.
type Selection struct {
	RID                 string // "" means any
	MaxWidth, MaxHeight int    // 0 means any; a layer of unknown size always matches
	// Spatial and Temporal limit the layers of scalable video (SVC).
	Spatial, Temporal LayerLimit
}

// LayerLimit limits the number of SVC layers that a viewer receives, counted from the
// base layer. Zero Layers means all. If Exact is set, the stream must have at least
// that many.
type LayerLimit struct {
	Layers int
	Exact  bool
}

// isPinned reports whether w is an explicit choice, which overrides adaptation, rather
// than a size hint.
func (w Selection) isPinned() bool {
	return w.RID != "" || w.Spatial != LayerLimit{} || w.Temporal != LayerLimit{}
}

// allows reports whether the layer t matches the selection. The room's lock must be held.
func (w Selection) allows(t *Track) bool {
	s := t.frameSize()
	isSource := w.RID == SourceRID && !t.cfg.Derived && !hasRID(t.claim.layers[video], SourceRID)
	return (w.RID == "" || w.RID == t.cfg.RID || isSource) &&
		(w.MaxWidth == 0 || s.Width <= w.MaxWidth) &&
		(w.MaxHeight == 0 || s.Height <= w.MaxHeight)
}

// Select sets the viewer's layer selection. The switch happens at the layer's next
// keyframe, which is requested from the publisher; until then the viewer keeps its
// current layer. If no keyframe arrives within two keyframe intervals, an explicit
// choice is discarded but a size hint is kept.
//
// Select returns ErrNotLive if there is no live video, and ErrNoLayer if no active
// layer that the viewer can play matches.
func (s *Subscription) Select(want Selection) error {
	r := s.room
	r.mu.Lock()
	defer r.unlockAndNotify()
	if s.ended {
		return ErrClosed
	}
	if want != (Selection{}) {
		p := r.publications[s.target()]
		if p == nil || !p.current.hasLayers() {
			return ErrNotLive
		}
		t := bestLayer(s.optionsOf(p.current).layers, want, nil)
		if t == nil {
			return ErrNoLayer
		}
		if _, ok := t.limitsFor(want); !ok || t.silent || !want.allows(t) {
			return ErrNoLayer
		}
	}
	s.selection, s.allocation.cause = want, CauseSelected
	s.sinks[video].next = nil // restart the timeout
	now := time.Now()
	s.refresh(now)
	r.armTimer(now)
	return nil
}

func (c *Claim) hasLayers() bool { return c != nil && c.live() && len(c.layers[video]) > 0 }

// Layers returns the layers that the viewer can choose from, best first, and the RID of
// the one that it receives. Both are empty without simulcast or transcoding. A layer without
// a RID is listed as SourceRID.
func (s *Subscription) Layers() (layers []LayerInfo, selected string) {
	r := s.room
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.publications[s.target()]
	if p == nil || !p.current.hasLayers() {
		return nil, ""
	}
	now := time.Now()
	c := p.current
	for _, t := range s.optionsOf(c).layers {
		if l := t.layerInfo(now); t.cfg.RID != "" || c.isTranscoded() {
			l.RID = cmp.Or(t.cfg.RID, SourceRID)
			layers = append(layers, l)
		}
	}
	if t := s.layerOf(c); t != nil && (t.cfg.RID != "" || c.isTranscoded()) {
		selected = cmp.Or(t.cfg.RID, SourceRID)
	}
	return layers, selected
}

// selectDeadline returns when the subscription stops waiting for its selected layer, or
// the zero time if it is not waiting.
func (s *Subscription) selectDeadline() (until time.Time) {
	v := &s.sinks[video]
	if !s.selection.isPinned() || v.next == nil || s.switching.to != nil {
		return until
	}
	v.next.mu.Lock()
	interval := v.next.gop.interval
	v.next.mu.Unlock()
	if interval == 0 {
		interval = defaultGOP
	}
	return v.since.Add(min(max(selectWaitGOPs*interval, minSelectWait), maxSelectWait))
}

// layerState is the state whose change triggers a LayersChanged notification.
type layerState struct {
	claim    *Claim
	revision uint64
	track    *Track
	layer    Layer
	pinned   bool
}

// layerState returns the current state. It is zero without simulcast or transcoding if
// the layer has never changed.
func (s *Subscription) layerState(p *publication) (state layerState) {
	if p != nil && p.current.hasLayers() && (p.current.layered.Load() || p.current.isTranscoded()) {
		state = layerState{claim: p.current, revision: p.current.revision, track: s.layerOf(p.current), pinned: s.selection.isPinned()}
	}
	if l := s.allocation.layer; l != (Layer{Cause: CauseStart}) {
		state.layer = l
	}
	return state
}

// layerOf returns the layer of c that the viewer receives, or nil if there is none.
func (s *Subscription) layerOf(c *Claim) *Track {
	if t := s.sinks[video].track; t != nil && t.claim == c && !s.allocation.layer.Paused {
		return t
	}
	return nil
}

// notifyLayers notifies the viewer if its layer state has changed. If the rate limit
// prevents that, it returns when to retry.
func (s *Subscription) notifyLayers(p *publication, now time.Time) (retryAt time.Time) {
	state := s.layerState(p)
	switch {
	case s.cfg.LayersChanged == nil || !s.started || state == s.notified:
		return retryAt
	case now.Sub(s.notifiedAt) < layerNotifyInterval:
		return s.notifiedAt.Add(layerNotifyInterval)
	}
	if state.layer != s.notified.layer {
		s.room.emit(Event{Type: LayerChanged, Publication: s.target(), Session: s.cfg.Session, Before: s.notified.layer, Reception: s.reception(now)})
	}
	s.notified, s.notifiedAt = state, now
	s.room.rooms.events.Put(s.cfg.LayersChanged)
	return retryAt
}
