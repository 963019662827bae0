package sfu

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// target is a viewer of a track.
type target struct {
	out    output
	format packet.Format
	// backlogDeferred is set if the cached GOP was not sent because a new keyframe is
	// expected shortly, or, with backlogRefused, because the node's link had no room for it.
	backlogDeferred, backlogRefused bool
	// switched is set if the viewer came from another track. Its backlog is never refused.
	switched bool
	// filter drops SVC layers.
	filter layerFilter
	slot   *slot
}

// slot is a viewer's index in Track.targets. It is guarded by the track's lock.
type slot struct{ index int }

// addTarget adds a viewer and returns its slot. The track's lock must be held.
func (t *Track) addTarget(v target) *slot {
	v.slot = &slot{len(t.targets)}
	t.targets = append(t.targets, v)
	t.outs = append(t.outs, v.out)
	if len(t.targets) == 1 && t.numbered {
		t.claim.room.notifyFollowers()
	}
	return v.slot
}

// attach adds out as a viewer, starting at the cached keyframe. A viewer coming from
// another layer has already seen those frames, so it waits for a new keyframe instead,
// unless the publisher is known to respond slowly or the viewer has already waited.
func (t *Track) attach(out output, f packet.Format, from *Track, waited bool) *slot {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := target{out: out, format: f, switched: from != nil}
	var backlog []*packet.Packet
	if t.kind == video {
		fast, known := t.recv.responsiveness()
		age := t.cache.age(time.Now())
		v.backlogDeferred = !waited && (fast && age > staleKeyframeAge || from != nil && from.claim == t.claim && (fast || !known))
		if !v.backlogDeferred {
			backlog = t.backlogFor(&v)
		}
		if len(backlog) == 0 || !known && age > probeKeyframeAge {
			t.RequestKeyframe()
		}
	}
	out.Bind(t, f, backlog)
	return t.addTarget(v)
}

// join adds out, which was on another track, as a viewer starting at the keyframe that
// has just arrived. The packets are not paced, because the viewer's link can already
// carry them.
func (t *Track) join(out output, f packet.Format) *slot {
	t.mu.Lock()
	defer t.mu.Unlock()
	out.Join(t, f, t.cache.packets)
	return t.addTarget(target{out: out, format: f})
}

// hasFreshKeyframe reports whether a keyframe has just arrived.
func (t *Track) hasFreshKeyframe(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.cache.packets) > 0 && t.cache.age(now) <= maxFreshKeyframeAge
}

// backlogFor returns the cached GOP, if any. If the node's link has no room for it, it returns
// nil and has the feedback loop try again. The track's lock must be held.
func (t *Track) backlogFor(v *target) []*packet.Packet {
	refused := !v.switched && !t.takeBacklog()
	v.backlogDeferred, v.backlogRefused = refused, refused
	if !refused {
		return t.cache.share()
	}
	if !t.backlogsRefused.Swap(true) {
		t.claim.wakeFeedback()
	}
	return nil
}

// sendDeferredBacklogs sends the cached GOP to viewers for which the link had no room and, if
// timedOut is set, to those whose requested keyframe did not arrive in time.
func (t *Track) sendDeferredBacklogs(timedOut bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	refused := false
	for i := range t.targets {
		v := &t.targets[i]
		if !v.backlogDeferred || !v.backlogRefused && !timedOut {
			continue
		}
		if backlog := t.backlogFor(v); backlog != nil {
			v.out.Bind(t, v.format, backlog)
		}
		refused = refused || v.backlogRefused
	}
	t.backlogsRefused.Store(refused)
}

// detach removes a viewer in constant time, by moving the last viewer into its slot.
func (t *Track) detach(at *slot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i, last := at.index, len(t.targets)-1
	removed := t.targets[i]
	t.targets[i], t.outs[i] = t.targets[last], t.outs[last]
	t.targets[i].slot.index = i
	t.targets[last], t.outs[last] = target{}, nil
	t.targets, t.outs = t.targets[:last], t.outs[:last]
	if !removed.filter.passesAll() {
		t.restricted--
	}
	removed.out.Unbind(t)
	if last == 0 && t.numbered {
		t.claim.room.notifyFollowers()
	}
}
