package adapt

import "time"

const (
	// baseTime is how long the minimum delay is remembered, up to a factor of two. It
	// must expire because clocks drift and routes change.
	baseTime = 5 * time.Second
	// standingQueue is how long every packet of a report must have been queued for the
	// link to count as busy. Frames are sent in bursts, whose last packets are queued
	// on any link.
	standingQueue = 25 * time.Millisecond
	// queueGrowth is the increase in delay that distinguishes a queue from a longer
	// route.
	queueGrowth = 20 * time.Millisecond
	// busyWindow is the period over which arrivals are counted, up to a factor of two.
	busyWindow = 400 * time.Millisecond
	// policerLoss is the loss, in thousandths, that is too high to be random even
	// without a queue.
	policerLoss = 330
	// Retransmissions make a policer that is too slow lose policedLoss thousandths or more. Unlike a link
	// that loses all large packets, it still carries policedAbove per cent of the video.
	policedLoss, policedAbove = 500, 30
	// A saturated link loses at least saturatedLoss thousandths, and carries less than saturatedBelow
	// per cent of the video. The margin exceeds the error of a rung's rate.
	saturatedLoss, saturatedBelow = 50, 97
	// swingFactor relates estimator.swing to estimator.jitter.
	swingFactor, maxSwing = 8, 100 * time.Millisecond
	// audioRate is the rate of speech with headers and redundancy. If video gets less
	// than that through a full queue, it may be displacing the audio.
	audioRate = 80_000
)

// count holds the cumulative feedback totals up to the arrival time at.
type count struct {
	at                   time.Duration
	bytes, packets, lost int64
}

// since returns the difference between two counts, with the elapsed time in at.
func (c count) since(o count) count {
	return count{c.at - o.at, c.bytes - o.bytes, c.packets - o.packets, c.lost - o.lost}
}

func (c count) rate() int64 { return rateOf(c.bytes, c.at) }

// loss returns the loss in thousandths.
func (c count) loss() int64 { return 1000 * c.lost / max(1, c.lost+c.packets) }

// limit is a detected upper bound on a link's rate.
type limit struct {
	rate     int64
	cause    Cause // "" if no limit was detected
	overflow bool  // packets are being lost, about to be, or delayed too long to be useful
}

// estimator detects limits from transport-wide feedback.
type estimator struct {
	total count

	bases  [2]time.Duration // minimum delays of the current and the previous baseTime period
	baseAt time.Duration
	queue  time.Duration // queueing delay in the last report

	// swing is the mean height of the peaks in the delay that last for one report. Jitter that keeps
	// the order of packets causes those, and a queue does not.
	swing, delay, rise time.Duration

	// State of the current uninterrupted busy period.
	busy       bool
	busySince  time.Duration
	firstDelay time.Duration
	from, next count // start of the current and of the next window

	// State of the current loss window, which lasts at least a second.
	second          count
	reports, losing int
	queued          bool

	saturated        limit // found in the last window
	saturatedWindows int   // in a row
	policedWindows   int   // in a row, in which a policer seemed too slow for the video

	acknowledged int64 // rate of the last second
	background   int64 // loss without a queue, in thousandths
}

// observe processes feedback for video sent at the rate sending.
func (e *estimator) observe(t *Transport, now time.Duration, sending int64) limit {
	first := count{t.All.FirstArrived, e.total.bytes + t.All.FirstBytes, e.total.packets + 1, e.total.lost}
	if e.total.packets == 0 {
		e.bases, e.baseAt, e.second = [2]time.Duration{t.All.Delay, t.All.Delay}, now, first
		e.delay = t.All.Delay
	}
	if gap := first.at - e.total.at; gap > time.Second || gap < -time.Second { // an outage, or nothing was sent
		first.lost += t.Lost
		e.busy, e.second, e.reports, e.losing, e.saturated = false, first, 0, 0, limit{}
	}
	e.total = count{t.All.LastArrived, e.total.bytes + t.All.Bytes, e.total.packets + t.All.Packets, e.total.lost + t.Lost}
	if now-e.baseAt >= baseTime {
		e.bases, e.baseAt = [2]time.Duration{t.All.Delay, e.bases[0]}, now
	}
	e.bases[0] = min(e.bases[0], t.All.Delay)
	// The fastest packet of a report rarely has more than half of the jitter.
	e.queue = max(0, t.All.Delay-min(e.bases[0], e.bases[1])-t.Jitter/2)
	e.observeSwing(t, sending)

	byLoss := e.detectLoss(t, sending)
	if byDelay := e.detectQueue(t.All.Delay, now, first, sending); byDelay.cause != "" {
		return byDelay
	}
	if byLoss.cause == "" && e.saturated.rate < sending {
		return e.saturated
	}
	return byLoss
}

// observeSwing measures jitter that keeps the order of packets.
func (e *estimator) observeSwing(t *Transport, sending int64) {
	rise := t.All.Delay - e.delay
	peak := min(max(0, min(e.rise, -rise)), maxSwing)
	e.delay, e.rise = t.All.Delay, rise
	switch {
	case t.Jitter > 0: // that is allowed for already
		e.swing = 0
	case sending > 0 && t.Lost == 0: // a queue swings too if it overflows, or gets single keyframes
		e.swing += (peak - e.swing) / 16
	}
}

// detectQueue detects a standing queue that has grown or is full. Stronger evidence
// needs a shorter observation.
func (e *estimator) detectQueue(delay, now time.Duration, first count, sending int64) limit {
	if e.queue < standingQueue {
		e.busy = false
		return limit{}
	}
	if !e.busy {
		e.busy, e.busySince, e.firstDelay, e.from, e.next = true, now, delay, first, first
	}
	if e.total.at-e.next.at >= busyWindow {
		e.from, e.next = e.next, e.total
	}
	if last := e.total.since(first); last.at >= 60*time.Millisecond && last.rate() < first.since(e.from).rate()/2 {
		e.from, e.next = first, first // the capacity dropped within the window
	}
	w := e.total.since(e.from)
	grown := delay-e.firstDelay >= queueGrowth
	full := w.lost >= 5 && w.loss() >= e.background+200
	fallen := w.rate() < percent(sending, 60)
	long := e.queue >= 100*time.Millisecond+e.jitter()
	switch {
	case w.packets < 3:
		return limit{}
	case full && w.at >= 80*time.Millisecond && (fallen || grown && e.queue >= 2*standingQueue):
	case grown && fallen && long && w.at >= 120*time.Millisecond:
	case grown && long && w.at >= 350*time.Millisecond:
	default:
		return limit{}
	}
	if full && w.rate() < audioRate {
		return limit{min(w.rate(), sending/2), Congestion, true}
	}
	return limit{w.rate(), Congestion, full || fallen || e.queue >= 250*time.Millisecond}
}

// detectLoss detects, once per window, a policer that drops excess packets without
// queueing them. Unlike a loss burst, that shows in nearly every report.
func (e *estimator) detectLoss(t *Transport, sending int64) (found limit) {
	e.queued = e.queued || e.queue >= 2*standingQueue
	e.reports++
	if t.Lost > 0 {
		e.losing++
	}
	w := e.total.since(e.second)
	if w.at < time.Second || w.packets+w.lost < 80 && w.at < 3*time.Second {
		return found
	}
	e.acknowledged, e.saturated = w.rate(), limit{}
	if e.isSaturated(w, t.Capacity, sending) {
		e.saturated = limit{t.Capacity, Congestion, true}
		e.saturatedWindows++
	} else {
		e.saturatedWindows = 0
	}
	e.policedWindows++
	if w.loss() < policedLoss || w.rate() >= percent(sending, pauseBelow) || w.rate() < percent(sending, policedAbove) {
		e.policedWindows = 0
	}
	switch {
	case w.loss() >= policerLoss && w.lost >= 25 && 3*e.losing >= 2*e.reports:
		found = limit{w.rate(), Loss, true}
	case !e.queued:
		e.background += (min(w.loss(), policerLoss) - e.background) / 2
	}
	e.second, e.reports, e.losing, e.queued = e.total, 0, 0, false
	return found
}

// isSaturated reports whether the link has delivered as much as the spacing of packets suggests, and
// has lost the rest. That also finds a queue that is always full, and so does not grow.
func (e *estimator) isSaturated(w count, capacity, sending int64) bool {
	return w.loss() >= saturatedLoss && capacity < percent(sending, saturatedBelow) && w.rate() > percent(capacity, 90) && w.rate() < percent(capacity, 110)
}

// jitter returns the delay that jitter without reordering rarely exceeds.
func (e *estimator) jitter() time.Duration { return swingFactor * e.swing }

// standing returns the delay of the standing queue, or 0 if there is none.
func (e *estimator) standing() time.Duration {
	if !e.busy {
		return 0
	}
	return e.queue
}

// busyFor returns for how long the link has had a standing queue.
func (e *estimator) busyFor(now time.Duration) time.Duration {
	if !e.busy {
		return 0
	}
	return now - e.busySince
}

// lossy reports whether retransmissions are worth sending twice. With less loss they
// are rarely lost themselves; with more, single copies already exhaust the viewer's
// budget.
func (e *estimator) lossy() bool { return !e.busy && e.background >= 20 && e.background <= 140 }
