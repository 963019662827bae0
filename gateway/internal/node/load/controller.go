package load

import (
	"math"
	"time"
)

const (
	// viewerLimit is the CPU share up to which viewers are admitted. The rest is left
	// for keyframes, joins and refusals, which all come in bursts.
	viewerLimit    = 0.85
	publisherLimit = 0.95
	// hysteresis is how far the load must fall before viewers are admitted again.
	hysteresis = 0.04
	// minClosedTime is the minimum time that a gate stays closed.
	minClosedTime = 5 * time.Second

	// smoothing is the time constant of all measurements.
	smoothing = time.Second
	// slowDecay replaces smoothing for a load that falls while packets are delayed: a
	// process starved by other processes uses less CPU but has no more headroom. It
	// applies until delayHold after the last delay.
	slowDecay = 20 * time.Second
	delayHold = 5 * time.Second
	// joinWindow is how long an admitted session is expected to still connect.
	joinWindow = 5 // seconds

	// Assumed costs in cores, used until there are measurements. A viewer of 2.5 Mbit/s
	// video takes about 0.0005 cores, a publisher ten times that or more. priorWeight
	// is the number of viewers at which the measurement weighs as much as the
	// assumption.
	viewerCost    = 0.0005
	publisherCost = 0.01
	priorWeight   = 50
	// One-time CPU cost of a join.
	viewerJoinCost    = time.Millisecond
	publisherJoinCost = 10 * time.Millisecond
	// maxJoinBacklog limits the time needed to work off the pending joins.
	maxJoinBacklog = time.Second

	// lightLoad is the CPU share below which a node counts as lightly loaded. It is
	// computed from the per-packet costs below, which are several times the real ones.
	lightLoad     = 0.25
	packetOutCost = 5 * time.Microsecond
	packetInCost  = 20 * time.Microsecond
)

// controller predicts the load and decides which sessions are admitted.
type controller struct {
	started bool
	last    Sample

	cpu, shards                   resource
	children                      ewma // CPU share; not in cpu, because it does not grow with viewers
	in, out, sendDrops, recvDrops ewma // packets per second
	sched                         time.Duration
	throttled                     ewma
	active, slow                  ewma // viewers that receive media; slow lags behind active

	burst      burstDetector
	overload   overloadDetector
	link       link
	admissions admissionCounter
	gates      [roles]gate
}

// gate records whether a role is being refused.
type gate struct {
	closed bool
	since  time.Time
	reason Reason
}

// observe updates the estimates with a sample and reports whether a gate reopened.
func (c *controller) observe(s Sample) (changed bool) {
	prev := c.last
	c.last = s
	if !c.started {
		c.started = true
		c.cpu, c.shards = newResource(), newResource()
		c.overload.ceiling = viewerLimit
		c.active, c.slow = ewma(c.sending(s)), ewma(c.sending(s))
		return false
	}
	dt := s.At.Sub(prev.At)
	if dt <= 0 {
		return false
	}
	alpha, sec := weight(dt, smoothing), dt.Seconds()
	joins := increase(prev.Joins, s.Joins)*viewerJoinCost.Seconds() + increase(prev.Publishes, s.Publishes)*publisherJoinCost.Seconds()
	used := (s.CPU - prev.CPU).Seconds()
	c.active.add(c.sending(s), alpha)
	c.slow.add(float64(c.active), alpha)
	c.in.add(increase(prev.PacketsIn, s.PacketsIn)/sec, alpha)
	c.out.add(increase(prev.PacketsOut, s.PacketsOut)/sec, alpha)
	c.sendDrops.add(increase(prev.SendDrops, s.SendDrops)/sec, alpha)
	c.recvDrops.add(increase(prev.RecvDrops, s.RecvDrops)/sec, alpha)
	c.sched = s.Sched
	c.burst.observe(joins, sec*s.capacity(), alpha)
	// Joins are transient, so their cost is excluded from the steady load.
	fall := smoothing
	if c.overload.recentlyDelayed(s) {
		fall = slowDecay
	}
	c.cpu.add(max(0, used-joins)/sec/s.capacity(), dt, fall, float64(c.active), s.capacity(), c.burst.active)
	c.children.add(max(0, s.children-prev.children).Seconds()/sec/s.capacity(), alpha)
	c.shards.add(s.Busy, dt, fall, float64(c.active), float64(s.Cores), c.burst.active)
	c.throttled.add(s.Throttled, alpha)
	c.link.observe(s, s.SendDrops > prev.SendDrops, tooManyDrops(c.sendDrops, c.out))
	c.overload.update(c, dt)
	return c.reopen(s.At)
}

// increase returns how much a counter rose, or 0 if it fell. A counter is a sum whose
// parts may briefly be counted twice or not at all.
func increase(before, now uint64) float64 { return float64(max(before, now) - before) }

// sending returns the number of viewers that receive media.
func (c *controller) sending(s Sample) float64 { return float64(max(0, s.Connected[Viewer]-s.Idle)) }

// request is the state of the node when an offer arrives.
type request struct {
	Census
	now     time.Time
	pending [roles]int // admitted offers that are still being answered
}

// admit decides on one offer and counts it if it is admitted. It returns the reason for
// a refusal and whether the refusal closed the role's gate.
func (c *controller) admit(role Role, r request) (reason Reason, changed bool) {
	reason = c.check(role, r)
	if reason == ReasonNone {
		c.count(role, r.now)
		return ReasonNone, false
	}
	return reason, c.closeGate(role, reason, r.now)
}

// count records an admission.
func (c *controller) count(role Role, now time.Time) {
	c.admissions.add(role, now)
	c.burst.admit(role)
}

// closeGate records a refusal and reports whether the role's gate was open.
func (c *controller) closeGate(role Role, reason Reason, now time.Time) (changed bool) {
	g := &c.gates[role]
	changed = !g.closed
	if changed {
		*g = gate{closed: true, since: now, reason: reason}
	}
	return changed
}

// check returns the reason to refuse one more session of a role, or ReasonNone.
func (c *controller) check(role Role, r request) Reason {
	if !c.started {
		return ReasonNone
	}
	viewers, publishers := c.unmeasured(r)
	if role == Viewer {
		viewers++
	} else {
		publishers++
	}
	cores := c.last.capacity()
	switch {
	case c.freeMemory(role, r) <= 0:
		return ReasonMemory
	case role == Viewer && c.link.full != ReasonNone:
		return c.link.full
	case c.isLightlyLoaded(viewers):
		return ReasonNone
	}
	limit := publisherLimit
	if role == Viewer {
		if reason := c.overload.reason; reason != ReasonNone {
			return reason
		}
		limit = c.viewerLimit()
		if c.backlog(r) > maxJoinBacklog {
			return ReasonJoins
		}
	}
	switch {
	case c.predictCPU(viewers)+publishers*publisherCost/cores > limit:
		return ReasonCPU
	case c.shards.predict(viewers, float64(c.last.Cores)) > limit:
		return ReasonShards
	default:
		return ReasonNone
	}
}

// cpuLevel returns the CPU share of the process and its children.
func (c *controller) cpuLevel() float64 { return float64(c.cpu.level + c.children) }

// predictCPU returns cpuLevel with the given number of additional viewers.
func (c *controller) predictCPU(viewers float64) float64 {
	return c.cpu.predict(viewers, c.last.capacity()) + float64(c.children)
}

// viewerLimit returns the CPU share up to which viewers are currently admitted.
func (c *controller) viewerLimit() float64 {
	if c.gates[Viewer].closed {
		return c.overload.ceiling - hysteresis
	}
	return c.overload.ceiling
}

// unmeasured returns the number of connected and joining sessions that the measurements
// do not reflect yet. That includes viewers whose stream is not live yet.
func (c *controller) unmeasured(r request) (viewers, publishers float64) {
	measured := min(float64(c.active), float64(c.slow))
	viewers = float64(r.Connected[Viewer]+c.joining(Viewer, r)) - measured
	return viewers, float64(c.joining(Publisher, r))
}

// joining returns the number of recently admitted sessions that have not connected.
func (c *controller) joining(role Role, r request) int {
	return r.pending[role] + min(r.Connecting[role], c.admissions.recent(role, r.now))
}

// isLightlyLoaded reports whether the load, with the given additional viewers, is so
// low that all sessions are admitted. Publishers that have not connected do not count:
// many, such as tests and scanners, never do, and their number is limited elsewhere.
func (c *controller) isLightlyLoaded(viewers float64) bool {
	return c.nominalLoad(viewers) < lightLoad*c.last.capacity()
}

// nominalLoad returns the load in cores, estimated from packet rates and additional
// viewers.
func (c *controller) nominalLoad(viewers float64) float64 {
	return float64(c.out)*packetOutCost.Seconds() + float64(c.in)*packetInCost.Seconds() + max(0, viewers)*viewerCost
}

// backlog returns how long the pending joins will keep the CPUs busy.
func (c *controller) backlog(r request) time.Duration {
	work := time.Duration(c.joining(Viewer, r))*viewerJoinCost + time.Duration(c.joining(Publisher, r))*publisherJoinCost
	free := max(0.05, 1-c.cpuLevel()) * c.last.capacity()
	return time.Duration(float64(work) / free)
}

// reopen opens the gates whose role would be admitted again, without waiting for an
// offer. It reports whether it opened any.
func (c *controller) reopen(now time.Time) (changed bool) {
	for role := range c.gates {
		g := &c.gates[role]
		if !g.closed || now.Sub(g.since) < minClosedTime {
			continue
		}
		if c.check(Role(role), request{Census: c.last.Census, now: now}) == ReasonNone {
			*g = gate{since: now}
			changed = true
		}
	}
	return changed
}

// headroom returns how many more viewers would be admitted if they arrived gradually.
func (c *controller) headroom(r request) int {
	if !c.started || c.link.full != ReasonNone {
		return 0
	}
	viewers, publishers := c.unmeasured(r)
	cores := c.last.capacity()
	headroom := (lightLoad*cores - c.nominalLoad(viewers)) / viewerCost
	if c.overload.reason == ReasonNone {
		limit := c.viewerLimit()
		byCPU := (limit - publishers*publisherCost/cores - c.predictCPU(viewers)) / c.cpu.cost(cores)
		byShards := (limit - c.shards.predict(viewers, float64(c.last.Cores))) / c.shards.cost(float64(c.last.Cores))
		headroom = max(headroom, min(byCPU, byShards))
	}
	return int(max(0, min(headroom, c.freeMemory(Viewer, r)/viewerMemory)))
}

// resource tracks the utilization of a resource, from 0 to 1.
type resource struct {
	estimate
	steady estimate // of the last sample outside of a burst of joins
}

func newResource() resource {
	initial := estimate{prior: viewerCost}
	return resource{initial, initial}
}

// estimate relates the utilization of a resource to the number of viewers.
type estimate struct {
	level ewma
	// prior is the long-term estimate of a viewer's cost, in cores. It is kept while
	// there are no viewers to measure.
	prior    float64
	measured float64 // number of viewers that level reflects
}

// add records a utilization measured with the given number of viewers. fall is the time
// constant for a falling level, except for what a burst of joins has added to it.
func (r *resource) add(level float64, dt, fall time.Duration, viewers float64, cores float64, inBurst bool) {
	over, raisedByJoins := smoothing, inBurst && float64(r.level) > r.steady.predictTotal(viewers, cores)
	if level < float64(r.level) && !raisedByJoins {
		over = fall
	}
	r.level.add(level, weight(dt, over))
	r.measured = viewers
	if !inBurst {
		r.steady = r.estimate
	}
	if viewers < 1 {
		return
	}
	trust := viewers / (priorWeight + viewers) * weight(dt, 30*smoothing)
	seen := float64(r.level) * cores / viewers
	r.prior += trust * (min(max(seen, viewerCost/4), viewerCost*8) - r.prior)
}

// predictSteady returns the level for a total number of viewers, without the cost of their joins.
func (r *resource) predictSteady(viewers float64, cores float64) float64 {
	return min(r.predictTotal(viewers, cores), r.steady.predictTotal(viewers, cores))
}

// cost returns the share of the resource that one more viewer takes.
func (r *estimate) cost(cores float64) float64 {
	return (priorWeight*r.prior/cores + float64(r.level)) / (priorWeight + r.measured)
}

// predict returns the level with the given number of additional viewers.
func (r *estimate) predict(viewers float64, cores float64) float64 {
	return float64(r.level) + viewers*r.cost(cores)
}

// predictTotal returns the level for a total number of viewers.
func (r *estimate) predictTotal(viewers float64, cores float64) float64 {
	return r.predict(viewers-r.measured, cores)
}

// ewma is an exponentially weighted moving average.
type ewma float64

func (m *ewma) add(v, alpha float64) { *m += ewma(alpha * (v - float64(*m))) }

// weight returns the weight of a sample that covers dt in an ewma with the time
// constant over.
func weight(dt, over time.Duration) float64 { return 1 - math.Exp(-dt.Seconds()/over.Seconds()) }

// admissionCounter counts admissions per second since the first one. It uses the
// monotonic clock, because the wall clock may be set.
type admissionCounter struct {
	first time.Time
	slots [roles][joinWindow + 1]struct {
		second int64
		n      int
	}
}

// second returns the number of the second that contains now, starting at 1. A
// concurrent caller may have read the clock slightly before e.first.
func (e *admissionCounter) second(now time.Time) int64 {
	return 1 + int64(max(0, now.Sub(e.first))/time.Second)
}

func (e *admissionCounter) add(role Role, now time.Time) {
	if e.first.IsZero() {
		e.first = now
	}
	second := e.second(now)
	slot := &e.slots[role][second%int64(len(e.slots[role]))]
	if slot.second != second {
		slot.second, slot.n = second, 0
	}
	slot.n++
}

// recent returns the number of admissions in the last joinWindow seconds, rounded up to
// whole slots.
func (e *admissionCounter) recent(role Role, now time.Time) (n int) {
	if e.first.IsZero() {
		return 0
	}
	second := e.second(now)
	for _, slot := range e.slots[role] {
		if second-slot.second <= joinWindow {
			n += slot.n
		}
	}
	return n
}
