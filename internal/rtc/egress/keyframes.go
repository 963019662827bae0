package egress

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// keyframeShare is the part of a link's estimate at which keyframes alone are sent.
	keyframeShare = 0.8
	// minKeyframeRate is the rate in bit/s below which they are not. A single packet would then
	// delay the audio by more than its buffer.
	minKeyframeRate = 120e3
)

// BindKeyframes is like Bind without a backlog, for a link that is too narrow for the video. The
// stream sends only keyframes, at a rate that leaves the audio undisturbed, and omits those for
// which there is no time. It requests none, and needs Adapt.
func (s *Stream) BindKeyframes(src packet.Source, f packet.Format) {
	s.bind(&binding{source: src, format: f, keyframes: new(keyframeFilter)}, nil, false)
}

// keyframeFilter is the state of a binding that sends only keyframes.
type keyframeFilter struct {
	passing   bool   // the last keyframe is being sent
	timestamp uint32 // of that keyframe
	// restUntil leaves the link idle for half as long as the last keyframe took, for probes.
	restUntil time.Time
}

// wantsKeyframes reports whether the viewer's keyframe requests go to the source. Viewer.mu must be held.
func (s *Stream) wantsKeyframes() bool { return s.current != nil && s.current.keyframes == nil }

// keyframeRate returns the rate in bit/s for keyframes alone. Viewer.mu must be held.
func (s *Stream) keyframeRate() float64 {
	var estimate float64
	if l := s.adaptedLink(); l != nil {
		estimate = float64(l.decision.Estimate)
	}
	return max(keyframeShare*lowerRate(estimate, s.videoCapacity()), minPacingRate)
}

// passesKeyframeFilter reports whether p belongs to a keyframe that is sent. Viewer.mu must be held.
func (s *Stream) passesKeyframeFilter(p *packet.Packet, now time.Time) bool {
	f, rate := s.current.keyframes, s.keyframeRate()
	if p.Key && (p.Timestamp != f.timestamp || !f.passing) {
		f.passing = s.catchup == nil && !now.Before(f.restUntil) && rate >= minKeyframeRate
		if f.passing {
			f.timestamp, f.restUntil, s.waitKey = p.Timestamp, now, true // waitKey closes the gap in sequence numbers
		}
	}
	if !f.passing || p.Timestamp != f.timestamp {
		return false
	}
	f.restUntil = f.restUntil.Add(time.Duration(1.5 * float64(8*(len(p.Payload)+packetOverhead)) / rate * float64(time.Second)))
	return true
}
