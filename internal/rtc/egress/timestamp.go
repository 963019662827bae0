package egress

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// maxClockSkew is how far two sources' clocks may disagree with their packets' arrival
// times and still be preferred for the interval between two frames. Layers of one
// publisher share a clock. For different publishers only arrival times are comparable,
// because their path delays differ.
const maxClockSkew = time.Second

// maxStep keeps the step across a source change below half the timestamp space.
const maxStep = time.Hour

// clockSample is the result of Source.Clock at a given time.
type clockSample struct {
	at        time.Time
	timestamp uint32
	ok        bool
}

// read samples the source's clock. No Viewer.mu may be held.
func (c *clockSample) read(src packet.Source, now time.Time) {
	c.timestamp, c.ok = src.Clock(now)
	c.at = now
}

// sourceTimes is a snapshot of a source's clocks.
type sourceTimes struct {
	clock, expected clockSample
	timeline        any
}

// read samples the source's clocks. No Viewer.mu may be held.
func (t *sourceTimes) read(src packet.Source, now time.Time) {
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
	return by.at.Add(rtptime.Duration32(ticks, max(m.rate, 1)))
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
// 5.1, because the publisher's initial timestamp is random. RetimeStart makes an exception
// for the backlog.
func (s *Stream) openBinding(out *batch, p *packet.Packet, now time.Time) {
	b := s.current
	b.open, b.first = true, p.Seq
	s.repeatAtCodecChange(b)
	s.jump(p)
	if s.sent {
		elapsed := arrivalOf(p, now).Sub(s.lastAt)
		captured, ok := b.mapping().since(p.Timestamp, s.lastMapping, s.last)
		if ok = ok && (captured-elapsed).Abs() < maxClockSkew; ok {
			elapsed = captured
		}
		isLayer := ok && b.times.timeline == s.lastMapping.times.timeline && elapsed < maxStep
		overlaps := elapsed < 0 && elapsed > -maxClockSkew // as when a publisher moves to another node
		late := s.overdue(p, now)
		resumes := late > 0 && elapsed.Abs() < maxStep
		if s.kind == "video" && (isLayer || overlaps || resumes) && (s.catchup == nil || s.catchup.keepsTimeline) {
			b.continueTimeline(p, s.last, elapsed)
			if s.catchup.startRetiming(p, now) {
				b.overlap = overlap{}
				s.catchup.startAfter(b.timestampAfter(p, late))
			} else if late > b.movedBy(p) {
				b.moveForward(p, late)
			}
		} else {
			b.offset = s.last + s.timestampStep(elapsed, b.format.ClockRate) - p.Timestamp
			if s.catchup != nil {
				s.catchup.retimes = false
			}
		}
	} else {
		s.catchup.startRetiming(p, now)
	}
	b.shift = s.lastIDs.shiftFor(p)
	s.sendReport(out, b, b.times.clock, now)
}

// overlap describes the first frames of a binding, if they were captured before the last
// frame of the previous one, or are overdue. It is zero otherwise.
type overlap struct {
	first uint32 // incoming timestamp of the first frame
	ticks int32  // how far that frame is moved forward
}

const (
	// overlapSpeed is how many times faster than real time frames are played that the viewer has seen.
	overlapSpeed = 32
	// maxOverlapPackets exceeds the packets of any overlap. Timestamps may wrap after it.
	maxOverlapPackets = 1 << 16
)

// continueTimeline sets the offset for a source whose first packet p was captured elapsed
// after the frame with the outgoing timestamp last.
//
// A player schedules frames by their timestamps, so any shift against the capture times
// breaks lip sync. But timestamps must increase, and the source's keyframe may be older than
// the last frame sent. Only the frames up to that one are then moved.
func (b *binding) continueTimeline(p *packet.Packet, last uint32, elapsed time.Duration) {
	ticks := int64(math.Round(elapsed.Seconds() * float64(b.format.ClockRate)))
	b.offset = last + uint32(ticks) - p.Timestamp
	b.overlap = overlap{p.Timestamp, int32(max(0, 1-ticks))}
}

// timestamp returns the outgoing timestamp of a packet.
func (b *binding) timestamp(p *packet.Packet) uint32 {
	if b.isRetimed(p) {
		return b.offset + b.retimed.timestamp(p.Timestamp)
	}
	o := b.overlap
	// since is slightly negative for a reordered frame, and far below that after a wrap.
	since := int64(int32(p.Timestamp - o.first))
	if o.ticks > 0 && p.Seq-b.first < maxOverlapPackets && since > -int64(b.format.ClockRate) {
		return b.offset + o.first + uint32(max(since, int64(o.ticks)+since/overlapSpeed))
	}
	return b.offset + p.Timestamp
}

// movedBy returns how far the overlap or the retiming moves a packet forward.
func (b *binding) movedBy(p *packet.Packet) time.Duration {
	ticks := b.timestamp(p) - b.offset - p.Timestamp
	if ticks == 0 {
		return 0
	}
	return rtptime.Duration32(ticks, b.format.ClockRate)
}

// timestampStep returns the timestamp increment across a source change. The increment
// is always positive. Any excess is subtracted from later steps, or else switching back
// and forth would keep growing the receiver's buffer.
func (s *Stream) timestampStep(elapsed time.Duration, rate uint32) (ticks uint32) {
	elapsed = min(max(-maxClockSkew, elapsed), maxStep)
	wanted := int64(elapsed.Seconds()*float64(rate)) - int64(s.ahead)
	ticks = uint32(max(1, wanted))
	s.ahead = uint32(min(int64(ticks)-wanted, int64(rate)))
	return ticks
}
