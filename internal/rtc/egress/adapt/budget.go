package adapt

import (
	"slices"
	"time"
)

const (
	// drainTime is how long after a change or a probe, beyond the queue that it left,
	// feedback still describes the earlier traffic.
	drainTime = 400 * time.Millisecond
)

// Budget estimates one link from the feedback of all the sessions that share it, and
// divides it among them. It takes the place of their Controllers, and needs
// transport-wide feedback. The zero value is ready to use and limits nobody.
type Budget struct {
	members []*Member // in the order of joining
	audio   int64     // the rate of all audio on the link

	// If limited is set, known is the rate for audio and video that is divided.
	// constrained is set if that rate is the link's capacity.
	limited, constrained bool
	known                int64
	knownAt              time.Duration

	stale        bool  // the members or their demands have changed since the last division
	dividedAudio int64 // audio at the last division

	prober  prober
	probing *Member // the member that sends the current probe, or nil
	others  int64   // the rate of everything else during that probe
	proven  int64   // the highest total that the current series has delivered

	alarm          alarm
	full, fullLast time.Duration // first and last time in a row that the link was found full
	settled        time.Duration // limits found before this time are outdated
	urgent, clear  time.Duration // as in Controller
	trial          trial
}

// Member is one session's part of a Budget.
type Member struct {
	ladder   []Rung
	pinned   bool
	priority int

	estimator estimator
	arrivals  arrivalLog
	choice    Choice
	unlimited bool // the last division gave it the best rung because the budget had no limit
	pace      int64
	at        int // index in ladder during a division; len(ladder) means no video
}

// Join adds a session.
func (b *Budget) Join() *Member {
	m := new(Member)
	b.members = append(b.members, m)
	return m
}

// Leave removes a session. The others get its share at the next Step.
func (b *Budget) Leave(m *Member) {
	b.members = slices.DeleteFunc(b.members, func(o *Member) bool { return o == m })
	b.stale = true
	if b.probing == m {
		b.probing = nil
	}
}

// Step processes an Input of m and reports whether the Choice of any member has changed.
// Input.Now is on one clock for all members.
func (b *Budget) Step(m *Member, in *Input) (changed bool) {
	if in.Start.Choice().Limited && in.Start.Estimate > 0 && !b.limited {
		b.setKnown(in.Start.Estimate, in.Now, true)
		b.prober.pause(in.Now, 0)
		b.stale = true
	}
	b.audio = in.Audio
	if m.update(in) || b.audio-b.dividedAudio > audioRate/2 {
		b.stale = true
	}
	var found limit
	if in.Transport.All.Packets > 0 {
		found = m.estimator.observe(&in.Transport, in.Now, m.rate())
		m.arrivals.add(in.Now, m.estimator.total)
	}
	if b.probing != nil && in.Now > b.prober.probe.To+2*probeWait { // its session has stopped
		b.probing = nil
	}
	switch {
	case b.probing == m:
		changed = b.continueProbing(in)
	case b.probing != nil:
	case found.cause != "" && in.Now >= b.settled || b.alarm.cause != "":
		b.alarm.raise(found, &m.estimator, in.Now)
		changed = b.down(in.Now)
	case !b.stale:
		b.up(m, in)
	}
	if b.stale {
		changed = b.divide(in.Now, limit{}) || changed
	}
	return b.expireUrgency(in.Now) || changed
}

// Decision returns the current decision for m. Its Estimate is that of the whole link,
// including audio.
func (b *Budget) Decision(m *Member) Decision {
	d := Decision{Choice: m.choice, Feedback: TransportCC, Clear: b.clear, Estimate: b.known, Queue: m.estimator.standing()}
	if b.probing == m {
		d.Probe = b.prober.probe
	}
	if b.constrained {
		d.Pace = max(m.pace, percent(m.rate(), overshoot), minProbe)
		return d
	}
	var carried int64
	for _, o := range b.members {
		carried += min(o.estimator.acknowledged, percent(o.rate(), overshoot))
	}
	if carried > 0 {
		d.Estimate = max(b.known, carried+b.audio)
	}
	d.Lossy = m.estimator.lossy()
	return d
}

// update copies the member's demand from in, and reports whether more than its rates
// have changed.
func (m *Member) update(in *Input) (changed bool) {
	changed = m.pinned != in.Pinned || m.priority != in.Priority ||
		!slices.EqualFunc(m.ladder, in.Ladder, func(a, b Rung) bool { return a.ID == b.ID })
	m.ladder, m.pinned, m.priority = append(m.ladder[:0], in.Ladder...), in.Pinned, in.Priority
	return changed
}

// position returns the index of the member's rung, or len(m.ladder) for no video.
func (m *Member) position() int {
	if m.pinned {
		return 0
	}
	return m.choice.Position(m.ladder)
}

func (m *Member) rate() int64 { return rateAt(m.ladder, m.position()) }

// videoRates returns the rate of the video being sent, and that of the best rungs.
func (b *Budget) videoRates() (sending, best int64) {
	for _, m := range b.members {
		sending, best = sending+m.rate(), best+rateAt(m.ladder, 0)
	}
	return sending, best
}

func (b *Budget) setKnown(rate int64, now time.Duration, constrained bool) {
	b.limited, b.constrained, b.known, b.knownAt = true, constrained, max(1, rate), now
}

// up starts a series of probes on m if someone lacks bandwidth, and lifts the limit once
// nobody has for a while.
func (b *Budget) up(m *Member, in *Input) {
	if !b.limited {
		return
	}
	b.prober.awaitEmptyQueue(in, &m.estimator)
	now := in.Now
	sending, best := b.videoRates()
	goal := percent(best, overshoot) + b.audio
	switch lacking := slices.ContainsFunc(b.members, func(o *Member) bool { return o.position() > 0 }); {
	case !lacking && now-b.knownAt >= capacityTTL:
		b.limited, b.constrained, b.known, b.trial, b.stale = false, false, 0, trial{}, true
	case !lacking || now < b.prober.next || !m.canProbe():
	case b.trial.blocks(now, goal) && b.known >= b.trial.failed.safe: // no result could be used
	case m.rate() > 0 || sending == 0 || now >= b.prober.next+time.Second: // prefer one that reports often
		b.proven = 0
		b.probe(m, now, min(goal, percent(max(b.known, sending+b.audio), firstStep)))
	}
}

// canProbe reports whether the viewer has shown that it reports the member's packets.
func (m *Member) canProbe() bool { return m.estimator.total.packets > 0 }

// probe pads the video of m so that all traffic adds up to total.
func (b *Budget) probe(m *Member, now time.Duration, total int64) {
	sending, _ := b.videoRates()
	b.probing, b.others = m, sending-m.rate()+b.audio
	b.prober.proven = 0
	b.prober.start(now, total-b.others, m.estimator.background)
}

// continueProbing evaluates the current probe and starts the next or ends the series.
func (b *Budget) continueProbing(in *Input) (changed bool) {
	p, m := &b.prober, b.probing
	result := p.observe(in, 0)
	if result == pending {
		return false
	}
	// The first packet may have waited behind another member's frame, so the queue's growth
	// is measured from the least delayed one.
	s := &p.arrived
	growth, lasted := max(0, s.LastArrived-s.LastSent-s.Delay-p.jitter), max(s.LastSent-s.FirstSent, probeTime*3/4)
	delivered := min(p.target, rateOf(s.Bytes-s.FirstBytes, lasted+growth))
	total := b.others + p.target
	if growth >= queueGrowth*3/2 {
		result = queued
	}
	b.proven = max(b.proven, total*delivered/p.target)
	sending, best := b.videoRates()
	if goal := percent(best, overshoot) + b.audio; result == passed && total < goal && p.target < maxProbe {
		step := int64(nextStep)
		// The first probe can pass on an unchanged link if the others send less than their mean
		// rates meanwhile. A large step would then overflow the queue.
		if b.constrained && b.proven <= percent(b.known, firstStep) {
			step = firstStep
		}
		b.probe(m, in.Now, min(goal, percent(b.proven, step)))
		return false
	}
	b.probing, b.settled = nil, in.Now+growth+drainTime
	// Another member's keyframe can spoil a probe, so one result only halves the distance to a
	// lower rate, and takes no video away.
	if result != failed || b.proven > b.known {
		rate := max(b.proven, (b.known+b.proven)/2)
		if b.trial.blocks(in.Now, b.proven) {
			rate = min(rate, max(b.known, b.trial.failed.safe))
		}
		b.setKnown(max(rate, sending+b.audio), in.Now, result == queued)
	}
	changed = b.divide(in.Now, limit{})
	if changed {
		raised, _ := b.videoRates()
		b.trial.begin(in.Now, max(b.known, b.proven), sending, raised, b.audio)
		p.pause(in.Now, 0)
	} else {
		p.pause(in.Now, 2*p.hold)
	}
	return changed
}

func (b *Budget) expireUrgency(now time.Duration) (changed bool) {
	if b.urgent == 0 || now < b.urgent {
		return false
	}
	b.urgent = 0
	for _, m := range b.members {
		changed = changed || m.choice.Urgent
		m.choice.Urgent = false
	}
	return changed
}
