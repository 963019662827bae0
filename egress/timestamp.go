package egress

import "time"

// maxClockSkew is how far two sources' clocks may disagree with their packets' arrival
// times and still be preferred for the interval between two frames. Layers of one
// publisher share a clock. For different publishers only arrival times are comparable,
// because their path delays differ.
const maxClockSkew = time.Second

// clockSample is the result of Source.Clock at a given time.
type clockSample struct {
	timestamp uint32
	at        time.Time
	ok        bool
}

// read samples the source's clock. No Viewer.mu may be held.
func (c *clockSample) read(src Source, now time.Time) {
	c.timestamp, c.ok = src.Clock(now)
	c.at = now
}

// sourceTimes is a snapshot of a source's clocks.
type sourceTimes struct {
	clock, expected clockSample
	timeline        any
}

// read samples the source's clocks. No Viewer.mu may be held.
func (t *sourceTimes) read(src Source, now time.Time) {
	t.clock.read(src, now)
	t.expected.timestamp, t.expected.ok = src.Expected(now)
	t.expected.at, t.timeline = now, src.Timeline()
}

// timeMapping maps a binding's outgoing timestamps to the gateway's clock, using the
// source's last snapshot.
type timeMapping struct {
	times  sourceTimes
	offset uint32 // outgoing minus incoming timestamp
	rate   uint32
}

// at returns the capture time of timestamp according to the sample by, one of m.times.
func (m timeMapping) at(timestamp uint32, by clockSample) time.Time {
	ticks := int32(timestamp - m.offset - by.timestamp)
	return by.at.Add(time.Duration(ticks) * time.Second / time.Duration(max(m.rate, 1)))
}

// since returns the capture interval between the timestamp earlier of another binding
// and timestamp. It returns false if either clock is unknown.
func (m timeMapping) since(timestamp uint32, before timeMapping, earlier uint32) (d time.Duration, ok bool) {
	by, then := m.times.clock, before.times.clock
	if m.times.timeline != before.times.timeline {
		by, then = m.times.expected, before.times.expected
	}
	return m.at(timestamp, by).Sub(before.at(earlier, then)), by.ok && then.ok
}

// mapping returns the time mapping of a binding that has sent nothing yet.
func (b *binding) mapping() timeMapping { return timeMapping{b.times, 0, b.format.ClockRate} }

// openBinding sets the sequence number and timestamp offsets from the binding's first
// packet. It also sends a sender report, which the receiver needs to synchronize the
// stream.
//
// A stream's first binding keeps the publisher's timestamps on every node, so a client
// that moves between sessions can match their frames. This satisfies RFC 3550 section
// 5.1, because the publisher's initial timestamp is random.
func (s *Stream) openBinding(out *batch, p *Packet, now time.Time) {
	b := s.current
	b.open, b.first = true, p.Seq
	s.jump(p)
	if s.sent {
		elapsed := p.arrival(now).Sub(s.lastAt)
		if captured, ok := b.mapping().since(p.Timestamp, s.lastMapping, s.last); ok && (captured-elapsed).Abs() < maxClockSkew {
			elapsed = captured
		}
		b.offset = s.last + s.timestampStep(elapsed, b.format.ClockRate) - p.Timestamp
	}
	b.shift = s.lastIDs.shiftFor(p)
	s.sendReport(out, b, b.times.clock, now)
}

// timestampStep returns the timestamp increment across a source change. The increment
// is always positive. Any excess is subtracted from later steps, or else switching back
// and forth would keep growing the receiver's buffer.
func (s *Stream) timestampStep(elapsed time.Duration, rate uint32) (ticks uint32) {
	elapsed = min(max(-maxClockSkew, elapsed), time.Hour) // stay below half the timestamp space
	wanted := int64(elapsed.Seconds()*float64(rate)) - int64(s.ahead)
	ticks = uint32(max(1, wanted))
	s.ahead = uint32(min(int64(ticks)-wanted, int64(rate)))
	return ticks
}
