package sfu

import (
	"time"

	"github.com/sluicemedia/sluice/egress"
)

// target is a viewer of a track.
type target struct {
	out    output
	format egress.Format
	// backlogDeferred is set if the cached GOP was not sent because a new keyframe is
	// expected shortly.
	backlogDeferred bool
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
func (t *Track) attach(out output, f egress.Format, from *Track, waited bool) *slot {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := target{out: out, format: f}
	var backlog []*egress.Packet
	if t.kind == video {
		fast, known := t.recv.responsiveness()
		age := t.cache.age(time.Now())
		v.backlogDeferred = !waited && (fast && age > staleKeyframeAge || from != nil && from.claim == t.claim && (fast || !known))
		if !v.backlogDeferred && (from != nil || t.takeBacklog()) {
			backlog = t.cache.share()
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
func (t *Track) join(out output, f egress.Format) *slot {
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

// sendDeferredBacklogs sends the cached GOP to viewers whose requested keyframe did not
// arrive in time.
func (t *Track) sendDeferredBacklogs() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.targets {
		v := &t.targets[i]
		if !v.backlogDeferred {
			continue
		}
		v.backlogDeferred = false
		if backlog := t.cache.share(); backlog != nil && t.takeBacklog() {
			v.out.Bind(t, v.format, backlog)
		}
	}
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
