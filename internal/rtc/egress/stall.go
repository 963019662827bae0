package egress

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// When a link between two nodes returns, it delivers at once what it has missed. A browser that
// gets those packets as they are keeps freezing for seconds, and plays the audio late for longer.

const (
	// minStall is the least silence, and the least lateness after it, that count as a stall.
	minStall = time.Second
	// maxSkipping is how long overdue audio is skipped. A source that takes longer is not catching up.
	maxSkipping = time.Second
)

// silence returns the time since the last new frame was sent, or 0 before the first. Viewer.mu must be held.
func (s *Stream) silence(now time.Time) time.Duration {
	if !s.sent {
		return 0
	}
	return s.viewer.age(now) - s.sentAt
}

// overdue returns how late p is if it ends a stall, and otherwise 0. Viewer.mu must be held.
func (s *Stream) overdue(p *packet.Packet, now time.Time) time.Duration {
	if s.silence(now) < minStall {
		return 0
	}
	if late := now.Sub(arrivalOf(p, now)); late >= minStall && late < maxStep {
		return late
	}
	return 0
}

// skipsOverdueAudio reports whether to leave out p. Viewer.mu must be held.
func (s *Stream) skipsOverdueAudio(p *packet.Packet, now time.Time) bool {
	if s.kind == "video" || s.overdue(p, now) == 0 {
		return false
	}
	if s.skipsUntil == 0 {
		s.skipsUntil = uint32((s.silence(now) + maxSkipping).Milliseconds())
	}
	return s.silence(now).Milliseconds() < int64(s.skipsUntil)
}

// hurryOverdueVideo makes the frames from p on play quickly until they are on time, if p is overdue and
// begins a frame. The frames before it keep their binding, and so their timestamps. Viewer.mu must be held.
func (s *Stream) hurryOverdueVideo(p *packet.Packet, now time.Time) {
	before, late := s.current, s.overdue(p, now)
	isRetiming := s.catchup != nil && s.catchup.retimes
	if late == 0 || s.kind != "video" || isRetiming || p.Seq <= before.newest || int32(before.timestamp(p)-s.last) <= 0 {
		return
	}
	b := new(*before)
	before.ended = s.viewer.age(now)
	b.first, b.retimed = p.Seq, nil
	b.moveForward(p, max(late, before.movedBy(p)))
	s.current = b
	s.past.begin(b, b.newest+1, s.next)
}

// moveForward makes p the first frame of an overlap of d.
func (b *binding) moveForward(p *packet.Packet, d time.Duration) {
	b.overlap = overlap{p.Timestamp, int32(b.timestampAfter(p, d) - p.Timestamp)}
}

// timestampAfter returns the source's timestamp for d after p.
func (b *binding) timestampAfter(p *packet.Packet, d time.Duration) uint32 {
	return p.Timestamp + uint32(d.Seconds()*float64(b.format.ClockRate))
}
