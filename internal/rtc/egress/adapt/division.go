package adapt

import (
	"cmp"
	"slices"
	"time"
)

// MaxPriority is the highest Input.Priority.
const MaxPriority = 9

// divide gives each member its rung, and reports whether a Choice has changed. found is
// the limit that calls for the division, if any. Nobody then steps up.
func (b *Budget) divide(now time.Duration, found limit) (changed bool) {
	cause, urgent := cmp.Or(found.cause, Congestion), found.overflow
	b.stale, b.dividedAudio = false, b.audio
	available := max(0, b.known-b.audio)
	if b.limited {
		b.assign(available, found.cause != "")
		b.keepOne(now, available)
	}
	moved, spare := int64(0), available
	for _, m := range b.members {
		if !b.limited {
			m.at = 0
		}
		if found.cause != "" {
			m.at = max(m.at, m.position())
		}
		spare -= rateAt(m.ladder, m.at)
		if m.at != m.position() && m.at < len(m.ladder) {
			moved++
		}
	}
	for _, m := range b.members {
		before, was := m.choice, m.position()
		next := Choice{Cause: before.Cause}
		if b.limited && !m.pinned && len(m.ladder) > 0 {
			next.Limited, next.Urgent = true, before.Urgent && m.at >= was || urgent && m.at > was
			if m.at < len(m.ladder) {
				next.Rung = m.ladder[m.at]
			}
			if m.at < was {
				next.Cause = Recovered
			} else if m.at > was || next.Cause == "" {
				next.Cause = cause
			}
		}
		m.unlimited = !b.limited
		if next.Rung.ID == before.Rung.ID {
			next.Rung = before.Rung
		}
		if next != before {
			m.choice, m.pace, changed = next, rateAt(m.ladder, m.at)+spare/max(1, moved), true
		}
	}
	if urgent && changed {
		b.urgent = now + urgentTime
	}
	return changed
}

// division is the state of an assignment.
type division struct {
	members []*Member
	left    int64 // the rate not yet assigned
	// margin is the headroom of the whole link. As for a single viewer, gaining a rung needs
	// it and keeping one does not, so the first gain takes it from left.
	margin int64
	full   bool // the link has a queue to drain, so members without priority must regain their better rungs
}

// assign sets each member's at so that their rungs fit available. Pinned layers come first.
// Then each priority in turn gets its lowest rungs, and better ones while half of the rate
// remains for lower priorities. What is left goes to better rungs, again by priority.
func (b *Budget) assign(available int64, full bool) {
	d := division{b.members, available, available - available*100/headroom, full}
	for _, m := range b.members {
		m.at = len(m.ladder)
		if m.pinned {
			m.at = 0
			d.left -= rateAt(m.ladder, 0)
		}
	}
	for priority := MaxPriority; priority >= 0; priority-- {
		// Those that have video keep it before a paused one gets it.
		for _, paused := range [...]bool{false, true} {
			for _, m := range b.members {
				if m.priority == priority && m.choice.Paused() == paused && d.fits(m, 0) {
					d.raise(m)
				}
			}
		}
		d.improve(priority, available/2)
	}
	for priority := MaxPriority; priority >= 0; priority-- {
		d.improve(priority, 0)
	}
}

// improve gives better rungs to the members of one priority that have video, always to the one
// whose next rung is the cheapest, for as long as reserve remains.
func (d *division) improve(priority int, reserve int64) {
	for {
		var next *Member
		for _, m := range d.members {
			if m.priority == priority && m.at < len(m.ladder) && d.fits(m, reserve) && (next == nil || m.precedes(next)) {
				next = m
			}
		}
		if next == nil {
			return
		}
		d.raise(next)
	}
}

// fits reports whether m has a better rung that leaves reserve.
func (d *division) fits(m *Member, reserve int64) bool {
	return m.at > 0 && d.cost(m) <= d.left-reserve
}

// cost returns what the next better rung of m takes from left.
func (d *division) cost(m *Member) int64 {
	cost := rateAt(m.ladder, m.at-1) - rateAt(m.ladder, m.at)
	if d.gains(m) {
		cost += d.margin
	}
	return cost
}

// raise moves m to its next better rung.
func (d *division) raise(m *Member) {
	d.left -= d.cost(m)
	if d.gains(m) {
		d.margin = 0
	}
	m.at--
}

// gains reports whether the next better rung of m needs the margin.
func (d *division) gains(m *Member) bool {
	return !m.holds(m.at-1) || d.full && m.priority == 0 && m.at < len(m.ladder)
}

// precedes reports whether m gets its next rung before o. A member that already has that
// rung counts as a fifth cheaper, so that similar members do not take turns.
func (m *Member) precedes(o *Member) bool {
	rank := func(m *Member) int64 {
		if m.holds(m.at - 1) {
			return percent(m.ladder[m.at-1].Rate, 80)
		}
		return m.ladder[m.at-1].Rate
	}
	return rank(m) < rank(o)
}

// holds reports whether the member already receives the rung at, or a better one.
func (m *Member) holds(at int) bool {
	if !m.choice.Limited {
		return m.unlimited
	}
	i := indexOf(m.ladder, m.choice.Rung.ID)
	return i >= 0 && at >= i
}

// keepOne gives the most important member its lowest rung if the division has left no video
// at all, unless the link has long been far too slow for it and can be probed without it.
func (b *Budget) keepOne(now time.Duration, available int64) {
	var first *Member
	for _, m := range b.members {
		switch {
		case m.at < len(m.ladder):
			return
		case len(m.ladder) == 0:
		case first == nil, first.choice.Paused() && !m.choice.Paused(), m.priority > first.priority && m.choice.Paused() == first.choice.Paused():
			first = m
		}
	}
	if first == nil {
		return
	}
	lowest := len(first.ladder) - 1
	starved := available < percent(first.ladder[lowest].Rate, pauseBelow) && b.fullLast == now && now-b.full >= pauseAfter
	if !first.choice.Paused() && !starved || !slices.ContainsFunc(b.members, (*Member).canProbe) {
		first.at = lowest
	}
}
