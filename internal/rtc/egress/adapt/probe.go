package adapt

import "time"

const (
	// probeTime is how long one probe lasts.
	probeTime = 200 * time.Millisecond
	// probeWait is how long after a probe to wait for its feedback.
	probeWait = 700 * time.Millisecond

	// Probes increase in steps, as a percentage of the rate achieved. The first usually
	// meets an unchanged link, where it leaves 60 ms of queue. Probing at the next
	// layer's rate, which may be five times higher, would overflow the queue and freeze
	// the video.
	firstStep, nextStep = 130, 180
	// overshoot is the percentage of a rung's rate to probe for.
	overshoot = 125
	// minProbe ensures that a probe has enough packets to measure. maxProbe limits the
	// traffic that a viewer can cause.
	minProbe, maxProbe = 100_000, 40_000_000

	// The wait doubles after a series that found no capacity. Probes then take a
	// twentieth of the time, and a recovered link is detected within seconds.
	minHold, maxHold = 2 * time.Second, 4 * time.Second
	// queueHold is how long a link must have had no standing queue before a series. A link with
	// one is known to be full, and would take seconds to drain a probe.
	queueHold = 500 * time.Millisecond
	// maxHintHold is the longest that a hint of capacity delays a series. It ends before the last
	// probe's result expires, because a series that starts without one overshoots.
	maxHintHold = capacityTTL / 2
)

// prober measures a link's capacity with a series of probes.
type prober struct {
	probe    Probe // zero if no series is running
	target   int64 // the rate that arrives if the link has the capacity
	arrived  Span
	complete time.Duration // when no more feedback is expected
	proven   int64         // the highest rate received in this series
	jitter   time.Duration // the highest Transport.Jitter in this series

	hold   time.Duration
	paused time.Duration // when the hold began
	next   time.Duration // earliest start of the next series
}

// start begins a probe for the receive rate target, compensating for loss in
// thousandths.
func (p *prober) start(now time.Duration, target, loss int64) {
	p.target, p.arrived = min(max(target, minProbe), maxProbe), Span{}
	p.probe = Probe{now, now + probeTime, p.target * 1000 / (1000 - loss)}
	p.complete = p.probe.To + probeWait
}

// outcome is the result of a probe.
type outcome uint8

const (
	pending outcome = iota
	passed          // it arrived in time
	queued          // it built a queue, which reveals the capacity
	failed          // too little arrived, for an unknown reason
)

// observe processes feedback. It returns pending until the probe's feedback is
// complete. jitter is the delay that the link may add without reordering packets.
func (p *prober) observe(in *Input, jitter time.Duration) outcome {
	s := &p.arrived
	s.join(&in.Transport.Probe)
	p.jitter = max(p.jitter, in.Transport.Jitter)
	spacing := time.Duration(300 * 8e9 / p.probe.Rate) // between padding packets; the last is sent before the probe ends
	if in.Transport.All.LastSent >= p.probe.To-spacing-10*time.Millisecond {
		p.complete = min(p.complete, in.Now+p.jitter) // overtaken packets follow
	}
	if in.Now < p.complete {
		return pending
	}
	sending, arriving := s.LastSent-s.FirstSent, s.LastArrived-s.FirstArrived-max(p.jitter, jitter)
	rate := rateOf(s.Bytes-s.FirstBytes, max(sending, arriving, probeTime*3/4))
	if arriving-sending >= queueGrowth*3/2 {
		p.proven = rate
		return queued
	}
	p.proven = max(p.proven, min(rate, p.probe.Rate))
	if rate < percent(p.target, 75) {
		return failed
	}
	return passed
}

// awaitEmptyQueue delays the next series if the feedback in in has shown e a standing queue.
func (p *prober) awaitEmptyQueue(in *Input, e *estimator) {
	if in.Transport.All.Packets > 0 && e.standing() > e.jitter() {
		p.next = max(p.next, in.Now+queueHold)
	}
}

// awaitCapacity delays the next series while the spacing of packets keeps showing that the link is
// slower than need, in bit/s. A nearly full link has no standing queue, because its video waits in the
// pacer, but that video would be late for seconds after a probe.
func (p *prober) awaitCapacity(in *Input, need int64) {
	t := &in.Transport
	if t.Capacity > 0 && t.Capacity < need && t.CapacityAge < queueHold {
		p.next = max(p.next, min(in.Now+queueHold, p.paused+maxHintHold))
	}
}

// pause ends any running series and delays the next by hold.
func (p *prober) pause(now, hold time.Duration) {
	hold = min(max(hold, minHold), maxHold)
	*p = prober{hold: hold, paused: now, next: now + hold}
}
