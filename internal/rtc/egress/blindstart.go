package egress

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Without transport-wide feedback, nothing tells in time that a backlog is too fast for the link. Some
// players request no lost packets, or give up within 200 ms, and then freeze until the next keyframe.
// The rules in this file keep a backlog from costing that keyframe too.

const (
	// blindRecovery is how long a narrow link needs for a backlog that is too fast, and to drain
	// its queue afterwards.
	blindRecovery = 3 * time.Second
	// keyframeDrain is how long it needs for a keyframe.
	keyframeDrain = time.Second
	// keyframeMargin is by how much a keyframe may be later than expected.
	keyframeMargin = 500 * time.Millisecond
)

// ProtectNextKeyframe lets a new viewer's backlog keep its own speed if its link cannot be measured and
// a keyframe is due within three seconds. That keyframe then replaces the rest of the backlog. It needs
// a Source with the method NextKeyframe() (time.Time, bool). A viewer on loopback has no link to
// overflow, and always gets the whole backlog. Call it before binding the stream.
func (s *Stream) ProtectNextKeyframe() {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	s.protectsKeyframe = true
}

// periodicSource is a Source that can predict its keyframes.
type periodicSource interface{ NextKeyframe() (time.Time, bool) }

// nextKeyframe returns when src expects a keyframe, like binding.keyframeDue. No Viewer.mu may be held.
func nextKeyframe(src packet.Source) int64 {
	if p, ok := src.(periodicSource); ok {
		if at, ok := p.NextKeyframe(); ok {
			return at.UnixNano()
		}
	}
	return 0
}

// expectsKeyframe reports whether the next keyframe is due within the given time.
func (b *binding) expectsKeyframe(within time.Duration, now time.Time) bool {
	wait := time.Duration(b.keyframeDue - now.UnixNano())
	return wait > -keyframeMargin && wait < within
}

// replayEndangersKeyframe reports whether a replay could cost the viewer the next keyframe. One at the
// start can keep its own speed. Viewer.mu must be held.
func (s *Stream) replayEndangersKeyframe(now time.Time) bool {
	within := blindRecovery
	if s.isStarting(now) {
		within = keyframeDrain
	}
	return !s.usesTransportCC(s.current) && s.current.expectsKeyframe(within, now)
}

// blindStart describes the last backlog until the next keyframe, if it was sent faster than its own
// speed. Its NACKs may come after the whole backlog has been sent.
type blindStart struct {
	rate       float32 // the floor of that backlog in bit/s; 0 if there is none
	overflowed bool
	extended   bool // beyond one keyframe
}

// beginBlindStart is called for each backlog of video. One that cannot be measured keeps its own speed
// if a keyframe will soon replace it. Viewer.mu must be held.
func (s *Stream) beginBlindStart(now time.Time) {
	c := s.catchup
	isStart := !c.resumes && (c.retimes || !c.keepsTimeline) && c.clockRate > 0
	mayOverflow := c.log == nil && !s.viewer.to.addr.Addr().IsLoopback()
	if s.protectsKeyframe && isStart && mayOverflow && s.current.expectsKeyframe(blindRecovery, now) {
		c.keepsTimeline = c.keepsTimeline || !s.sent
		c.hurryAt, s.blindStart = time.Unix(0, s.current.keyframeDue).Add(keyframeMargin), blindStart{}
		return
	}
	s.blindStart = blindStart{rate: float32(floorFactor * c.mediaRate())}
}

// isAheadOfItsSpeed reports whether the next packet must wait for a backlog to keep its own speed. The
// catch-up must not be empty.
func (c *catchup) isAheadOfItsSpeed(now time.Time) bool {
	since := int32(c.first().Timestamp - c.keyTS)
	return !c.skipped && now.Before(c.hurryAt) && since > 0 && c.duration(uint32(since)) > now.Sub(c.control.start)
}

// hasRested reports whether the backlog has kept its own speed for so long that its keyframe has left
// the link's queue. The next one then needs no pacing.
func (c *catchup) hasRested(now time.Time) bool {
	return now.Before(c.hurryAt) && now.Sub(c.control.start) >= keyframeDrain
}

// slowBlindStart handles the packets of a NACK. If they are too close together for random loss and
// the link has not been measured, the backlog and its repair return to the speed of the stream.
// Viewer.mu must be held.
func (s *Stream) slowBlindStart(lost []lookup, now time.Time) {
	if s.blindStart.rate == 0 || len(lost) < burstLoss || lost[0].index < s.keyStart || s.videoCapacity() > 0 {
		return
	}
	if span := lost[len(lost)-1].index - lost[0].index + 1; float64(len(lost)) < overloadLoss*float64(span) {
		return
	}
	if c := s.catchup; c != nil && c.running && !c.isLive {
		c.control.onNACK(now)
	}
	s.blindStart.overflowed = true
}

// endBlindStart is called for a new keyframe. If video still waits, the link's queue may be
// full, and the first such keyframe is part of the start. Viewer.mu must be held.
func (s *Stream) endBlindStart() {
	if s.catchup == nil || s.blindStart.extended {
		s.blindStart = blindStart{}
		return
	}
	s.blindStart.extended = true
}
