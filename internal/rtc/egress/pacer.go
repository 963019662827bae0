package egress

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	paceTick = 5 * time.Millisecond
	// startCredit is the initial burst in bytes: ten packets, like TCP's initial window
	// (RFC 6928).
	startCredit = 12000
	// capacityShare is the part of the measured capacity that is used. The rest drains a queue
	// that an error of the measurement has built.
	capacityShare = 0.95
	minPacingRate = 30e3 // bit/s
	// drainTime is within which time live video that waits is sent, even if the link then overflows.
	// Otherwise it could stay late for good, and adaptation would not notice.
	drainTime = 2 * time.Second
	// pairRate is the rate in bit/s from which the pacer sends packets in pairs, so that they keep
	// measuring the link. At lower rates, the first would delay the second by more than burstTime.
	pairRate = 600e3
)

// sendLog returns the log that the stream's feedback is processed in, or nil. Viewer.mu must be held.
func (s *Stream) sendLog() *sendLog {
	if l := s.adaptedLink(); l != nil {
		return &l.log
	}
	if s.catchup != nil {
		return s.catchup.log
	}
	return nil
}

// videoCapacity returns the rate in bit/s that the link leaves for video, or 0 if it is unknown.
// Viewer.mu must be held.
func (s *Stream) videoCapacity() float64 {
	log := s.sendLog()
	if log == nil || s.viewer.linkCapacity(log) == 0 {
		return 0
	}
	rate := capacityShare * s.viewer.linkCapacity(log)
	// Packets that are lost before the bottleneck take none of its time. If they do, a queue shows that.
	if l := s.adaptedLink(); l != nil && l.decision.Queue == 0 {
		rate /= 1 - min(log.losses.share(), overloadLoss)
	}
	return max(rate-s.viewer.audioRate(s.viewer.audioDepth()), minPacingRate)
}

// linkCapacity returns the rate in bit/s of the viewer's link, for audio and video, or 0 if it is
// unknown. Viewer.mu must be held.
func (v *Viewer) linkCapacity(log *sendLog) float64 {
	if v.link == nil || v.link.policer.rate == 0 {
		return log.capacity.rate()
	}
	return lowerRate(log.capacity.rate(), v.link.policer.rate+v.audioRate(0))
}

// pacingRate returns the rate in bit/s at which the stream may send, or 0 if there is no limit.
// Viewer.mu must be held.
func (s *Stream) pacingRate(now time.Time) float64 {
	c, capacity, constrained := s.catchup, s.videoCapacity(), s.adaptedLink().pacingRate()
	if capacity == 0 && s.blindStart.overflowed {
		capacity = float64(s.blindStart.rate)
	}
	switch {
	case s.current != nil && s.current.keyframes != nil:
		return s.keyframeRate()
	case c == nil || !c.running:
		return capacity
	case c.isLive || constrained > 0 || c.skipped && (capacity > 0 || c.control.cut || c.hasRested(now)):
		if rate := lowerRate(constrained, capacity); rate > 0 {
			return max(rate, floorFactor*s.neededRate()+c.drainRate())
		}
		return 0
	}
	if now.Before(c.hurryAt) {
		c.control.hold(now)
	}
	c.control.update(s.neededRate(), capacity, now)
	return c.control.current(c.sendsKeyframe())
}

// neededRate returns the rate in bit/s at which the catch-up keeps pace with its source, including
// the retransmissions that the link's loss calls for. Viewer.mu must be held.
func (s *Stream) neededRate() float64 {
	rate := s.catchup.mediaRate()
	// With no other layer to turn to, the peaks of live video wait for the link instead of overflowing it.
	if l := s.adaptedLink(); l != nil && l.hasOneRung && s.catchup.isLive {
		rate = lowerRate(rate, float64(l.videoRate))
	}
	if log := s.sendLog(); log != nil {
		rate *= 1 + min(log.losses.share(), overloadLoss)
	}
	return rate
}

// drainRate returns the rate in bit/s that sends the live video that waits within drainTime. A
// backlog has no such limit, because the next keyframe ends it.
func (c *catchup) drainRate() float64 {
	if !c.isLive && !c.skipped {
		return 0
	}
	return float64(8*c.bytes) / drainTime.Seconds()
}

// lowerRate returns the lower of two rates, of which 0 is no limit.
func lowerRate(a, b float64) float64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// fillCredit brings the credit of the viewer's link up to date, if the stream is its video.
// Viewer.mu must be held.
func (s *Stream) fillCredit(now time.Time) {
	if s.kind == "video" {
		s.viewer.spare.fill(s.pacingRate(now), s.viewer.age(now))
	}
}

// useCredit debits a packet of video. A backlog may be slower than the link, and its repairs then
// cost it only the time that the link takes for them. Viewer.mu must be held.
func (s *Stream) useCredit(size int, isRepair bool) {
	spare, cost := &s.viewer.spare, float64(size+wireOverhead)
	if isRepair {
		cost *= spare.rate / max(spare.rate, s.videoCapacity(), 1)
	}
	spare.credit -= cost
}

// startBacklog begins to send the backlog of Bind. Viewer.mu must be held and the keys set.
func (s *Stream) startBacklog(now time.Time) {
	c := s.catchup
	c.running = true
	c.control = newRateControl(c.wholeRate(), c.mediaRate(), c.log == nil, now)
	if s.kind == "video" {
		s.beginBlindStart(now)
		credit := float64(startCredit)
		if capacity := s.videoCapacity(); capacity > 0 {
			credit = min(credit, capacity/8*burstTime.Seconds())
		}
		s.viewer.spare.restart(s.pacingRate(now), credit, s.viewer.age(now))
	}
	s.startPacing()
}

// holdBack queues a live packet, and those after it until the link has room again. Sent at once,
// they would overflow its queue or delay the audio. Viewer.mu must be held and the keys set.
func (s *Stream) holdBack(p *packet.Packet) {
	c := s.idle
	if c == nil {
		c = new(catchup)
	}
	c.restartLive(p, s.current.format.ClockRate)
	s.catchup, s.idle = c, c
	s.startPacing()
}

// startPacing adds the stream to the shard's pacer if it is not there yet. Viewer.mu
// must be held.
func (s *Stream) startPacing() {
	if !s.inPacer {
		s.inPacer = true
		s.viewer.shard.addToPacer(s)
	}
}

// pace sends this tick's share of the retransmissions, the backlog and any probe. It returns false
// if the stream no longer needs the pacer.
func (s *Stream) pace(out *batch, now time.Time) (active bool) {
	v := s.viewer
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.live() && !s.awaitsKeys(now) {
		s.sendWaiting(out, now)
	}
	s.inPacer = v.live() && (s.adaptedLink().pad(out, now) || s.catchup != nil || len(s.repairs) > 0)
	return s.inPacer
}

// sendWaiting sends as much as the link takes. Retransmissions go first, because the frames after
// them cannot be decoded without them. Viewer.mu must be held and the keys set.
func (s *Stream) sendWaiting(out *batch, now time.Time) {
	spare, c := &s.viewer.spare, s.catchup
	s.fillCredit(now)
	for sent := 0; s.kind != "video" || !spare.isFull(0) || sent == 1 && spare.rate >= pairRate; sent++ {
		if len(s.repairs) > 0 {
			s.sendDeferredRepair(out, now)
		} else if c != nil && c.len() > 0 && c.isDue(now) && !c.isAheadOfItsSpeed(now) {
			s.sendQueued(out, now)
		} else {
			break
		}
	}
	// On a constrained link, keep pacing until the frame is complete.
	if c != nil && c.len() == 0 && (c.atFrameBoundary || s.adaptedLink().pacingRate() == 0) {
		s.catchup = nil
	}
}

// sendQueued sends the next packet of the catch-up. Viewer.mu must be held and the keys set.
func (s *Stream) sendQueued(out *batch, now time.Time) {
	c := s.catchup
	p := c.pop()
	if c.jumpTo != 0 && p.Seq == c.jumpTo {
		c.jumpTo = 0
		s.endRetiming(p, now)
		if c.keepsTimeline {
			s.waitKey = true // closes the gap in sequence numbers
		} else if s.current.open {
			s.skip(now)
		}
	}
	s.forward(out, p, now)
	if c.replay { // the receiver buffered none of the first copy, so later steps need not make up for it
		s.ahead = 0
	}
}
