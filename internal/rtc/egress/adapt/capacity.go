package adapt

import "time"

// Any member of a Budget can find that the link is full, but it receives only a part of the
// capacity, and that part shrinks whenever another member sends a keyframe. The capacity is
// the sum of all their arrival rates over the same period.

const (
	// alarmWait is how long an alarm waits for the next report of every member.
	alarmWait = 300 * time.Millisecond
	// Arrival rates are measured over a period within these bounds.
	minArrivalSpan, maxArrivalSpan = 80 * time.Millisecond, 600 * time.Millisecond
	// A link that has been full for drainAfter gets at most drainRate per cent of its video, even
	// if it delivers all of it. Otherwise its queue would stay.
	drainAfter, drainRate = 2 * time.Second, 90
)

// alarm is a limit that a member has found, while the others have yet to report. It is zero
// if there is none.
type alarm struct {
	limit
	at    time.Duration // when it was first raised
	since time.Duration // when the link was known to be full
	queue time.Duration
	busy  time.Duration // for how long the queue has been standing
}

// raise adds what an estimator has found, if anything.
func (a *alarm) raise(found limit, e *estimator, now time.Duration) {
	if found.cause == "" {
		return
	}
	if a.cause == "" {
		a.cause, a.at = found.cause, now
		if found.cause == Congestion {
			a.since = now - e.total.since(e.from).at
		}
	}
	a.overflow, a.queue = a.overflow || found.overflow, max(a.queue, e.queue)
	a.busy = max(a.busy, e.busyFor(now))
}

// arrivalLog holds a member's totals after each of its last reports, the newest first.
type arrivalLog [12]struct {
	reported time.Duration
	total    count
}

func (l *arrivalLog) add(now time.Duration, total count) {
	copy(l[1:], l[:])
	l[0].reported, l[0].total = now, total
}

// rate returns the arrival rate in the reports after since, or false if there are too few.
func (l *arrivalLog) rate(since time.Duration) (rate int64, ok bool) {
	for i := 1; i < len(l) && l[i].total.packets > 0 && (!ok || l[i].reported >= since); i++ {
		if w := l[0].total.since(l[i].total); w.at >= minArrivalSpan {
			rate, ok = w.rate(), true
		}
	}
	return rate, ok
}

// carried returns the rate of video that the full link delivers. ok is false while reports are
// missing. A member that stays silent is taken to be slowed like the others.
func (b *Budget) carried(now time.Duration, sending int64) (rate int64, ok bool) {
	var arrived, sent int64
	for _, m := range b.members {
		if rate, ok := m.arrivals.rate(max(b.alarm.since, now-maxArrivalSpan)); ok && m.arrivals[0].reported >= b.alarm.at {
			arrived, sent = arrived+rate, sent+m.rate()
		}
	}
	switch {
	case sent < sending && now-b.alarm.at < alarmWait:
		return 0, false
	case sent == 0:
		return sending, true
	}
	return arrived + (sending-sent)*min(arrived, sent)/sent, true
}

// down answers the alarm once the capacity is known, and reports whether a Choice has changed.
func (b *Budget) down(now time.Duration) (changed bool) {
	sending, _ := b.videoRates()
	carried, ok := b.carried(now, sending)
	if !ok {
		return false
	}
	found := b.alarm
	b.alarm = (alarm{})
	if sending == 0 {
		return false
	}
	// The link has been full all along if the queue of the last alarm has not drained.
	if b.fullLast == 0 || now-found.busy-max(b.fullLast, b.settled) > pauseAfter {
		b.full = now
	}
	b.fullLast = now
	if now-b.full >= drainAfter && found.overflow {
		carried = min(carried, percent(sending, drainRate))
	}
	// A full link delays and drops audio in the same proportion as video.
	b.setKnown(carried+b.audio*min(carried, sending)/sending, now, true)
	b.prober.pause(now, b.prober.hold)
	if carried >= sending || !b.divide(now, found.limit) {
		return false
	}
	b.trial.end(now, carried, sending)
	b.clear, b.settled = now+min(found.queue, 300*time.Millisecond), now+min(found.queue, time.Second)+drainTime
	if found.cause == Loss {
		b.settled = now + settleTime
	}
	return true
}
