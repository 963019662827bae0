package egress

import "time"

const (
	// retimedSpeed is how many times faster than real time a retimed backlog is sent and played,
	// unless it would then take longer than maxRetimedStart to reach the live frames.
	retimedSpeed    = 4
	maxRetimedStart = 2 * time.Second
	// maxRetimed exceeds the length of any cache. A longer span is a jump in the timestamps.
	maxRetimed = 15 * time.Second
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
	first    uint32 // incoming timestamp of the first frame
	speed    time.Duration
	from, to time.Time
}

// retime moves p, the first packet of b, to the newest timestamp of the catch-up, which may be nil.
func (c *catchup) retime(b *binding, p *Packet, now time.Time) {
	if c == nil || !c.retimes {
		return
	}
	ticks := max(b.overlap.ticks, int32(c.newest-p.Timestamp))
	if age := c.duration(uint32(ticks)); age < maxRetimed {
		speed := max(retimedSpeed, 2+age/maxRetimedStart)
		b.overlap = overlap{p.Timestamp, ticks, int32(speed)}
		c.schedule = schedule{p.Timestamp, speed, now, now.Add(age / (speed - 1))}
	}
}

// isDue reports whether the next packet may be sent. The catch-up must not be empty.
func (c *catchup) isDue(now time.Time) bool {
	s := &c.schedule
	since := int32(c.first().Timestamp - s.first)
	return !now.Before(s.to) || since <= 0 || c.duration(uint32(since))/s.speed <= now.Sub(s.from)
}
