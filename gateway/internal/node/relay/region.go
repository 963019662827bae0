package relay

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// A node sends a room to one node of each other region, that region's head, and
// redirects the region's other nodes to it. Heads do not count against the fan-out.
// While a head is being replaced there may be two. The surplus one is then asked to
// reattach, which it does without a gap, like any change of source.

const (
	// silentAfter is how long a link must have sent nothing before it stops being a head.
	silentAfter = 3 * heartbeatInterval
	// reattachInterval is the time between two requests to reattach, and the time that a
	// new head has to receive the room before others are moved to it.
	reattachInterval = time.Second
	// sourceTimeout limits how long a redirected node waits for its parent to receive
	// the room.
	sourceTimeout = 2 * time.Second
)

// isForeign reports whether a link leads to another region.
func (r *Relay) isForeign(l *link) bool { return l.region != "" && l.region != r.cfg.Region }

// headOf returns the link that should feed a region, or nil: the oldest one that is
// alive, and not draining if possible. The caller must hold Relay.mu.
func headOf(children map[string]*link, region string, now time.Time) (head *link) {
	rank := func(l *link) int {
		if l.draining {
			return 1
		}
		return 0
	}
	for _, l := range children {
		if l.region != region || now.Sub(l.heard) > silentAfter {
			continue
		}
		if head == nil || cmp.Or(rank(l)-rank(head), cmp.Compare(l.serial, head.serial)) < 0 {
			head = l
		}
	}
	return head
}

// isMisplaced reports whether a link's node should ask its source for another parent,
// because this node is draining or the link's region has another head.
func (r *Relay) isMisplaced(l *link, now time.Time) bool {
	if l.region == "" {
		return false
	}
	sources := r.sources(l.room)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case slices.Contains(sources, l.node):
		return false
	case l.redirected && r.draining.Load():
		return true
	case !r.isForeign(l):
		return false
	}
	head := headOf(r.children(l.room, sources), l.region, now)
	return head != nil && head.node != l.node && now.Sub(head.began) >= reattachInterval
}

// announceMisplaced asks a misplaced node to reattach, once per reattachInterval.
func (l *link) announceMisplaced(now time.Time) {
	if t := &l.announced; now.Sub(t.reattachSent) >= reattachInterval && l.relay.isMisplaced(l, now) {
		t.reattachSent = now
		l.send(&message{Reattach: true})
	}
}

// Drain sets whether this node is about to leave. If it has a region, its parents then
// redirect no nodes to it, and those that were redirected to it move to other parents.
func (r *Relay) Drain(draining bool) { r.draining.Store(draining && r.cfg.Region != "") }

// Dependents returns the number of links that have yet to move away after Drain.
func (r *Relay) Dependents() (n int) {
	if !r.draining.Load() {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, links := range r.links {
		for l := range links {
			if l.redirected && l.region != "" {
				n++
			}
		}
	}
	return n
}

// awaitSource waits until a room that was just requested has arrived here. A node that
// is redirected to this one would otherwise conclude that nothing is live. It reports
// whether this node pulls the room at all.
func (r *Relay) awaitSource(ctx context.Context, room string) bool {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	pulls := r.pullsOf(room)
	for _, p := range pulls {
		p.await(ctx, func() bool {
			return p.err != nil || slices.ContainsFunc(p.upstreams, func(u *upstream) bool { return u.complete })
		})
	}
	return slices.ContainsFunc(pulls, (*Pull).isOpen)
}
