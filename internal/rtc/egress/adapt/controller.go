package adapt

import (
	"slices"
	"time"
)

const (
	// headroom is the percentage of a rung's rate that a link must carry for the rung
	// to be chosen. The rung is left below 100%, and the margin between the two is
	// hysteresis.
	headroom = 108
	// Video is paused when the link has carried less than pauseBelow per cent of the lowest rung
	// for pauseAfter, or has been saturated for saturatedPause windows in a row. If it has carried
	// that rung before, it must also be pauseDebt of video behind. After a smaller dip,
	// retransmissions catch up sooner than a pause would end. What waits in the link's queue only
	// slows the picture down, and does not count up to maxQueuedDebt.
	pauseBelow     = 85
	pauseAfter     = time.Second
	pauseDebt      = 500 * time.Millisecond
	maxQueuedDebt  = time.Second
	saturatedPause = 2
	// urgentTime is how long a Choice stays Urgent. settleTime is how long after a
	// change loss is attributed to the previous rung.
	urgentTime, settleTime = 2 * time.Second, 2500 * time.Millisecond
	// capacityTTL is how long an unconfirmed capacity measurement stays valid.
	capacityTTL = 30 * time.Second

	// A rung that must be left within trialTime is blocked, twice as long each time.
	trialTime          = 20 * time.Second
	minBlock, maxBlock = 30 * time.Second, time.Minute
	// Without the lowest rung there is no motion at all, so its trial and its first block are shorter.
	lowestTrialTime, minLowestBlock = 5 * time.Second, 4 * time.Second
	// blindHold is how long to wait before trying the next rung for a viewer that
	// cannot be probed.
	blindHold = 8 * time.Second
)

// Controller chooses the rung for one viewer. The zero value is ready to use and starts
// at the best rung.
type Controller struct {
	estimator estimator
	reports   reportEstimator
	prober    prober
	choice    Choice
	last      [1]Rung // the rung in use before a pause
	mayBeDip  bool    // the link carried that rung, and no probe has tried it since

	// known is the rate that the link last carried, at knownAt. constrained is set if
	// that rate was its capacity.
	known       int64
	knownAt     time.Duration
	constrained bool

	changed                 time.Duration // time of the last rung change
	urgent, clear           time.Duration // end of Choice.Urgent; Decision.Clear
	starved, starvedLast    time.Duration // first and last time that the link was too slow for any video
	starvedFrom             count         // the estimator's total at the first
	blocked                 uint64        // ID of a blocked rung; those above it are blocked too
	blockTime, blockedUntil time.Duration
	blockedCapacity         int64 // Transport.Capacity when it was blocked
}

// Step processes an Input and returns the new Decision. Input.Now must not decrease
// between calls.
func (c *Controller) Step(in *Input) Decision {
	if in.Start != (Start{}) {
		c.choice, c.changed = in.Start.Choice(), in.Now
		c.known, c.knownAt, c.constrained = in.Start.Estimate, in.Now, c.choice.Limited && in.Start.Estimate > 0
		c.prober.pause(in.Now, 0)
	}
	if n := len(in.Ladder); n > 0 && c.choice.Paused() && c.mayFitNow(in.Ladder[n-1]) {
		c.last[0], c.prober.next = in.Ladder[n-1], in.Now
	}
	if len(in.Ladder) == 0 && c.choice.Paused() {
		// A static screen share has no rung but sends a frame on request, so the pause
		// must still be able to end.
		still := *in
		still.Ladder = c.last[:]
		in = &still
	}
	at := c.position(in)
	var found limit
	if in.Transport.All.Packets > 0 {
		found = c.estimator.observe(&in.Transport, in.Now, rateAt(in.Ladder, at))
	} else if c.feedback() != TransportCC {
		found = c.reports.observe(in, rateAt(in.Ladder, at))
	}
	if found.cause == Loss && c.choice.Limited && c.choice.Cause != Recovered && in.Now-c.changed < settleTime {
		found = limit{}
	}
	if c.choice.Paused() && c.prober.probe != (Probe{}) { // the estimator's window includes the idle time before it
		found = limit{}
	}
	if found.cause != "" {
		c.known, c.knownAt, c.constrained = max(1, found.rate), in.Now, true
	} else if in.Now-c.knownAt >= capacityTTL {
		c.known, c.constrained = 0, false
	}
	switch {
	case in.Pinned || len(in.Ladder) == 0:
		c.prober.pause(in.Now, 0)
	case found.cause != "":
		c.down(in, at, found)
	case at > 0:
		c.up(in, at)
	default:
		c.prober.probe = Probe{}
		if !c.constrained && in.Now-c.changed >= trialTime {
			c.choice, c.blockTime = Choice{Cause: c.choice.Cause}, 0
		}
	}
	return c.decision(in)
}

// mayFitNow reports whether the lowest rung deserves a probe at once: it is new, or its
// rate has fallen to what the link carries. The first rate of a new rung is mostly its
// keyframe.
func (c *Controller) mayFitNow(lowest Rung) bool {
	fits := func(r Rung) bool { return percent(r.Rate, headroom) <= c.known }
	return lowest.ID != c.last[0].ID || fits(lowest) && !fits(c.last[0])
}

// position returns the index of the viewer's rung, or len(in.Ladder) for no video.
func (c *Controller) position(in *Input) int {
	if in.Pinned {
		return 0
	}
	return c.choice.Position(in.Ladder)
}

// Position returns the index of the choice in ladder, or len(ladder) for no video. If
// its rung no longer exists, for example after a publisher change, it returns the best
// rung of a similar or lower rate, or else the lowest.
func (c Choice) Position(ladder []Rung) int {
	switch i := indexOf(ladder, c.Rung.ID); {
	case !c.Limited:
		return 0
	case c.Paused() || len(ladder) == 0:
		return len(ladder)
	case i >= 0:
		return i
	}
	return min(bestFit(ladder, percent(c.Rung.Rate, overshoot)), len(ladder)-1)
}

func indexOf(ladder []Rung, id uint64) int {
	return slices.IndexFunc(ladder, func(r Rung) bool { return r.ID == id })
}

// bestFit returns the index of the best rung that fits rate, or len(ladder) if none
// does.
func bestFit(ladder []Rung, rate int64) (i int) {
	for i < len(ladder) && percent(ladder[i].Rate, headroom) > rate {
		i++
	}
	return i
}

func rateAt(ladder []Rung, at int) int64 {
	if at == len(ladder) {
		return 0
	}
	return ladder[at].Rate
}

// down reacts to a detected limit by moving directly to the rung that fits.
func (c *Controller) down(in *Input, at int, found limit) {
	lowest, rate := len(in.Ladder)-1, rateAt(in.Ladder, at)
	if c.prober.probe != (Probe{}) && bestFit(in.Ladder, found.rate) < at {
		c.up(in, at) // the probe itself filled the link
		return
	}
	c.holdProbes(in.Now, c.prober.hold)
	// Retransmissions can keep a queue full whose link delivers as much as the rung's rate. A queue
	// that is older than the rung may still be draining.
	busy := c.estimator.busyFor(in.Now)
	if at < lowest && busy >= drainAfter && busy < in.Now-c.changed {
		found.rate = min(found.rate, percent(rate, drainRate))
	}
	switch {
	case found.rate >= rate:
	case at < lowest:
		c.blockIfFailed(in, at, found)
		c.move(in, min(max(bestFit(in.Ladder, found.rate), at+1), lowest), found.cause)
	case c.shouldPause(in.Now, found, rate):
		c.blockIfFailed(in, at, found)
		c.last[0], c.mayBeDip = in.Ladder[lowest], c.hasCarriedRung()
		c.move(in, lowest+1, found.cause)
	}
	if in.Now >= c.urgent { // otherwise this feedback predates stopping the video
		c.clear = in.Now + min(c.estimator.queue, 300*time.Millisecond)
	}
	// This also applies while the previous rung continues until a keyframe.
	if found.overflow && c.choice.Limited && c.choice.Cause != Recovered {
		c.urgent = in.Now + urgentTime
	}
}

// shouldPause reports whether to pause video. That requires a queue or a policer, because
// other loss may affect only large packets, and transport-wide feedback, because nothing else
// shows when to resume.
func (c *Controller) shouldPause(now time.Duration, found limit, lowest int64) bool {
	switch {
	case c.feedback() != TransportCC:
		return false
	case found.cause != Congestion:
		return c.estimator.policedWindows >= saturatedPause
	case c.estimator.saturatedWindows >= saturatedPause:
		return true
	case found.rate >= percent(lowest, pauseBelow):
		return false
	}
	if c.starvedLast == 0 || now-c.starvedLast > pauseAfter {
		c.starved, c.starvedFrom = now, c.estimator.total
	}
	c.starvedLast = now
	// With jitter, single findings can be low although the link has carried the video between them.
	carried := c.estimator.total.since(c.starvedFrom).rate()
	debt := (now - c.starved) * time.Duration(100-100*carried/lowest) / 100
	isBrief := c.hasCarriedRung() && debt < pauseDebt+min(c.estimator.queue, maxQueuedDebt)
	return now-c.starved >= pauseAfter && (carried < percent(lowest, pauseBelow) && !isBrief || carried < audioRate)
}

// hasCarriedRung reports whether the link carried the rung for some time before it became too slow.
func (c *Controller) hasCarriedRung() bool { return c.starved-c.changed >= settleTime }

// blockIfFailed blocks a rung that failed its trial. A link that fell to less than half
// the rung's rate is exempt: it has changed and may recover just as quickly.
func (c *Controller) blockIfFailed(in *Input, at int, found limit) {
	rung := in.Ladder[at]
	fallen := found.cause == Congestion && c.feedback() == TransportCC && found.rate < rung.Rate/2
	trial, least := trialTime, minBlock
	if at == len(in.Ladder)-1 {
		trial, least = lowestTrialTime, minLowestBlock
		if c.blocked != rung.ID { // the failures of a better rung do not count
			c.blockTime = 0
		}
	}
	if c.choice.Cause == Recovered && in.Now-c.changed < trial && !fallen {
		c.blockTime = min(max(2*c.blockTime, least), maxBlock)
		c.blocked, c.blockedUntil, c.blockedCapacity = rung.ID, in.Now+c.blockTime, in.Transport.Capacity
	}
}

// up looks for capacity above the current rung. Probes continue while they pass,
// followed by a single rung change.
func (c *Controller) up(in *Input, at int) {
	p, best, rate := &c.prober, 0, rateAt(in.Ladder, at)
	if c.blockedCapacity > 0 && in.Transport.Capacity > percent(c.blockedCapacity, firstStep) { // the link has changed
		c.blockedUntil = 0
	}
	if in.Now < c.blockedUntil {
		best = indexOf(in.Ladder, c.blocked) + 1
	}
	goal := percent(rateAt(in.Ladder, best), overshoot)
	switch {
	case best >= at:
		p.probe = Probe{}
	case c.feedback() != TransportCC:
		if in.Now-max(c.changed, c.knownAt) >= blindHold && c.reports.allowsIncrease(rate) {
			c.known, c.constrained = 0, false
			c.move(in, at-1, Recovered)
		}
	case p.probe == Probe{}:
		p.awaitEmptyQueue(in, &c.estimator)
		if !c.choice.Paused() {
			p.awaitCapacity(in, in.Ladder[at-1].Rate)
		}
		if in.Now >= p.next {
			p.start(in.Now, min(goal, percent(max(c.known, rate), firstStep)), c.estimator.background)
		}
	default:
		c.continueProbing(in, at, best, goal)
	}
}

// continueProbing evaluates the current probe and starts the next or ends the series.
func (c *Controller) continueProbing(in *Input, at, best int, goal int64) {
	p := &c.prober
	result := p.observe(in, c.estimator.jitter())
	if result == pending {
		return
	}
	if result != failed || p.proven > c.known {
		c.known, c.knownAt, c.constrained = p.proven, in.Now, result == queued
	}
	fit := bestFit(in.Ladder, p.proven)
	if lowest := len(in.Ladder) - 1; p.proven >= in.Ladder[lowest].Rate { // it needs no headroom, because the alternative is no motion
		fit = min(fit, lowest)
	}
	switch to := max(best, fit); {
	case to > best && result == passed && p.target < min(goal, maxProbe):
		next := percent(max(p.proven, percent(p.target, 75)), nextStep)
		if c.choice.Paused() && c.mayBeDip { // a link that improves after a dip is usually back to normal
			next, c.mayBeDip = max(next, percent(c.last[0].Rate, overshoot)), false
		}
		p.start(in.Now, min(goal, next), c.estimator.background)
	case to < at && (!c.choice.Paused() || result == passed || p.proven >= audioRate):
		c.move(in, to, Recovered)
	default:
		c.holdProbes(in.Now, 2*p.hold)
	}
}

func (c *Controller) move(in *Input, to int, cause Cause) {
	c.choice, c.changed, c.urgent = Choice{Limited: true, Cause: cause}, in.Now, 0
	if to < len(in.Ladder) {
		c.choice.Rung = in.Ladder[to]
	}
	c.holdProbes(in.Now, 0)
}

// holdProbes delays the next series. Most pauses are due to a brief dip, and a probe cannot freeze
// paused video. So the wait is then a part of the time for which the pause has lasted.
func (c *Controller) holdProbes(now, hold time.Duration) {
	c.prober.pause(now, hold)
	if c.choice.Paused() {
		c.prober.next = now + min(max((now-c.changed)/4, queueHold), maxHold)
	}
}

func (c *Controller) feedback() Feedback {
	switch {
	case c.estimator.total.packets > 0:
		return TransportCC
	case c.reports.remb > 0:
		return REMB
	}
	return Reports
}

func (c *Controller) decision(in *Input) Decision {
	at := c.position(in)
	// If the chosen rung is gone and none is as low, keep the choice for when it is back.
	if c.choice.Limited && !in.Pinned && at < len(in.Ladder) && in.Ladder[at].ID != c.choice.Rung.ID &&
		in.Ladder[at].Rate <= percent(c.choice.Rung.Rate, overshoot) {
		c.choice.Rung = in.Ladder[at]
	}
	c.choice.Urgent = in.Now < c.urgent
	d := Decision{Choice: c.choice, Feedback: c.feedback(), Probe: c.prober.probe, Clear: c.clear, Queue: c.estimator.standing()}
	switch {
	case c.constrained:
		d.Estimate, d.Pace = c.known, max(c.known, percent(rateAt(in.Ladder, at), overshoot))
	case d.Feedback == TransportCC: // an unsaturated link proves only the rate that it has carried
		d.Estimate = max(c.known, c.estimator.acknowledged)
		d.Lossy = c.estimator.lossy()
	default:
		d.Estimate = c.reports.remb
	}
	return d
}
