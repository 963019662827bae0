package egress

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// retimedSpeed is how many times faster than real time a retimed backlog is sent and played at
	// most, unless it would then take longer than maxRetimedStart to reach the live frames.
	retimedSpeed    = 4
	maxRetimedStart = 2 * time.Second
	// maxRetimed exceeds the length of any cache. A longer span is a jump in the timestamps.
	maxRetimed = 15 * time.Second
	// keepRetimed is how long the packets of a retimed frame can be retransmitted.
	keepRetimed = 5 * time.Second
)

// RetimeStart gives the frames of a new viewer's backlog the timestamps of the moments at which
// they are sent. Live frames keep theirs. Call it before binding the stream.
//
// A browser schedules frames by a line that it fits to timestamps and arrival times. Old
// timestamps tilt that line, which shortens the buffer and breaks lip sync for up to a minute.
func (s *Stream) RetimeStart() {
	s.viewer.mu.Lock()
	defer s.viewer.mu.Unlock()
	s.retimesStart = true
}

// schedule says when the frames of a retimed backlog are due. The zero value delays nothing.
type schedule struct {
	first, live uint32 // incoming timestamps of the first frame, and of the newest one at from
	speed       time.Duration
	from        time.Time
}

// startRetiming sets the schedule of a catch-up, which may be nil, whose first packet p is about to
// be sent. It reports whether the catch-up is retimed.
func (c *catchup) startRetiming(p *packet.Packet, now time.Time) bool {
	if c == nil || !c.retimes {
		return false
	}
	age := c.duration(c.newest - p.Timestamp)
	if age >= maxRetimed {
		c.retimes = false
		return false
	}
	c.schedule = schedule{p.Timestamp, c.newest, max(retimedSpeed, 2+age/maxRetimedStart), now}
	if c.resumes { // the viewer has seen most of these frames
		c.schedule.speed = overlapSpeed
	}
	return true
}

// startAfter makes the retimed frames begin no earlier than a timestamp. During a stall, the newest frame is old.
func (c *catchup) startAfter(timestamp uint32) {
	c.schedule.live = laterTimestamp(c.schedule.live, timestamp)
}

// isDue reports whether the next packet may be sent. The catch-up must not be empty.
func (c *catchup) isDue(now time.Time) bool {
	s := &c.schedule
	since := int32(c.first().Timestamp - s.first)
	return s.speed == 0 || since <= 0 || c.duration(uint32(since))/s.speed <= now.Sub(s.from)
}

// retime gives the frame of p its timestamp, if it is retimed and has none yet. Viewer.mu must be held.
func (s *Stream) retime(p *packet.Packet, now time.Time) {
	if c := s.catchup; c != nil && c.retimes {
		live := c.schedule.live + uint32(now.Sub(c.schedule.from).Seconds()*float64(c.clockRate))
		s.retimeTo(p, laterTimestamp(live, c.newest), now)
	}
}

// endRetiming is called when the catch-up skips to a keyframe. From there, frames keep their
// timestamps as far as those increase. Viewer.mu must be held.
func (s *Stream) endRetiming(key *packet.Packet, now time.Time) {
	if s.catchup.retimes && s.current.open {
		s.retimeTo(key, key.Timestamp, now)
	}
	s.catchup.retimes = false
}

func (s *Stream) retimeTo(p *packet.Packet, to uint32, now time.Time) {
	b := s.current
	if b.retimed == nil {
		b.retimed = new(retiming)
	}
	r := b.retimed
	r.end = s.next
	if n := len(r.frames); n > 0 && int32(p.Timestamp-r.frames[n-1].from) <= 0 {
		return
	}
	if s.sent { // browsers compare timestamps in milliseconds
		to = laterTimestamp(to, s.last-b.offset+b.format.ClockRate/1000)
	}
	r.frames, r.at = append(r.frames, retimedFrame{p.Timestamp, to}), now
}

func laterTimestamp(a, b uint32) uint32 {
	if int32(a-b) > 0 {
		return a
	}
	return b
}

// retiming remembers the timestamps of retimed frames, which their retransmissions must repeat.
type retiming struct {
	frames []retimedFrame // at least one; both of their timestamps increase
	at     time.Time      // when the last was added
	end    uint64         // packet index after the last one sent while retiming
}

// retimedFrame holds two timestamps of the source's clock.
type retimedFrame struct{ from, to uint32 }

// isRetimed reports whether the retiming may apply to p. It ends before the timestamps can wrap, and
// when they jump back.
func (b *binding) isRetimed(p *packet.Packet) bool {
	r := b.retimed
	return r != nil && p.Seq-b.first < maxOverlapPackets && int32(p.Timestamp-r.frames[0].from) > -int32(b.format.ClockRate)
}

// timestamp returns the new value of a timestamp. The result for a frame that has been sent never
// changes, because later frames are added after it.
func (r *retiming) timestamp(t uint32) uint32 {
	first, last := r.frames[0], r.frames[len(r.frames)-1]
	if since := int32(t - last.from); since > 0 {
		return laterTimestamp(t, last.to+1+uint32(since/overlapSpeed))
	}
	if int32(t-first.from) <= 0 {
		return first.to + (t - first.from)
	}
	i, _ := slices.BinarySearchFunc(r.frames, t, func(f retimedFrame, t uint32) int { return int(int32(f.from - t)) })
	before, after := r.frames[i-1], r.frames[i] // a B-frame, or one that came late, lies between two others
	return before.to + uint32(uint64(t-before.from)*uint64(after.to-before.to)/uint64(after.from-before.from))
}

// forgetRetiming frees the timestamps of retimed frames once they are old. Their packets can then
// not be retransmitted. Viewer.mu must be held.
func (s *Stream) forgetRetiming(now time.Time) {
	b := s.current
	if b == nil || b.retimed == nil || len(b.retimed.frames) < 2 || s.catchup != nil && s.catchup.retimes || now.Sub(b.retimed.at) < keepRetimed {
		return
	}
	b.retimed.frames = []retimedFrame{b.retimed.frames[len(b.retimed.frames)-1]}
	s.repairFrom = max(s.repairFrom, b.retimed.end)
}
