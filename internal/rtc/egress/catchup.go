package egress

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/internal/base/protect"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// Live packets queue behind the backlog, and the catch-up is abandoned if they
	// exceed these limits. The caller of Bind limits the backlog itself.
	maxWaiting      = 4096
	maxWaitingBytes = 24 << 20
	// skipThreshold is how much media must be queued ahead of a new keyframe for the
	// stream to skip to it.
	skipThreshold = 500 * time.Millisecond
	// retimedSkipThreshold replaces it for a retimed backlog, which is out of sync with the audio, and
	// for one that keeps its own speed.
	retimedSkipThreshold = 100 * time.Millisecond
	// playingAfter is how long after its first video a player has settled on a mapping from
	// timestamps to its own clock.
	playingAfter = time.Second
	// The shortest media durations used to compute a bitrate, with and without a keyframe.
	minWholeSpan, minMediaSpan = 500 * time.Millisecond, 250 * time.Millisecond
	// packetOverhead is the size of the headers around a payload on the wire.
	packetOverhead = wireOverhead + rtpHeader + 12 + protect.MaxOverhead
)

// catchup holds the unsent packets of a stream that is behind: a backlog, or live packets for which
// the link had no room. It is guarded by Viewer.mu.
type catchup struct {
	clockRate uint32
	backlog   []*packet.Packet // shared with other viewers; read-only
	queue     []*packet.Packet // live packets written since, sent after the backlog
	buffer    []*packet.Packet // the memory of queue, for reuse when that is empty
	limit     int              // maximum packets in both
	bytes     int              // payload bytes in both

	total  int           // bytes ever queued, with their headers
	lead   int           // the part of total in the first frame
	span   time.Duration // media duration ever queued
	newest uint32        // the timestamp at which span ends

	keyTS  uint32 // timestamp of the backlog's keyframe
	replay bool   // the stream has sent that keyframe before
	// resumes is set for a replay to a viewer that has been playing.
	resumes bool
	// keepsTimeline is set if the viewer is already playing or its start is retimed. Timestamps
	// must then follow the capture times, even across skipped frames.
	keepsTimeline bool
	retimes       bool // see Stream.RetimeStart
	schedule      schedule
	hurryAt       time.Time // see beginBlindStart

	jumpTo          uint64 // sequence number of the keyframe to skip to; 0 if none
	sentTS          uint32 // timestamp of the packet sent last
	atFrameBoundary bool   // that packet ended its frame, or none was sent

	running bool
	isLive  bool // there was no backlog, and control is unused
	skipped bool // the rest of the backlog was skipped
	control rateControl
	log     *sendLog // nil without transport-wide feedback
}

func newCatchup(s *Stream, backlog []*packet.Packet) *catchup {
	c := &catchup{
		clockRate:       s.current.format.ClockRate,
		backlog:         backlog,
		limit:           len(backlog) + maxWaiting,
		newest:          backlog[0].Timestamp,
		keyTS:           backlog[0].Timestamp,
		replay:          s.isReplay(backlog[0]),
		atFrameBoundary: true,
	}
	playing := s.sent && time.Since(s.viewer.stats.FirstVideo) >= playingAfter
	c.keepsTimeline, c.resumes = playing && !c.replay, c.replay && s.kind == "video" && !s.isStarting(time.Now())
	if (s.retimesStart || c.resumes) && !c.keepsTimeline && c.clockRate > 0 {
		c.retimes, c.keepsTimeline = true, true
	}
	switch l := s.adaptedLink(); {
	case s.kind != "video" || !s.usesTransportCC(s.current):
	case l != nil:
		c.log = &l.log
		c.log.base = math.MaxInt64 // clocks have drifted since it was measured
	default: // use transport-wide sequence numbers only during the catch-up
		c.log = &sendLog{}
	}
	for _, p := range backlog {
		c.count(p)
	}
	return c
}

// restartLive makes c a running catch-up of the live packet p.
func (c *catchup) restartLive(p *packet.Packet, clockRate uint32) {
	clear(c.queue)
	*c = catchup{
		clockRate: clockRate, buffer: c.buffer, limit: maxWaiting, newest: p.Timestamp, keyTS: p.Timestamp,
		sentTS: p.Timestamp, atFrameBoundary: p.Key, keepsTimeline: true, running: true, isLive: true,
	}
	c.push(p)
}

// wholeRate returns the bitrate in bit/s of all that was ever queued.
func (c *catchup) wholeRate() float64 {
	return float64(c.total) * 8 / max(c.span, minWholeSpan).Seconds()
}

// mediaRate is like wholeRate but leaves out the first frame. That is usually a keyframe, with
// which the result would exceed the mean rate of the stream.
func (c *catchup) mediaRate() float64 {
	return float64(c.total-c.lead) * 8 / max(c.span, minMediaSpan).Seconds()
}

// push queues a live packet. It returns false if the queue is full.
func (c *catchup) push(p *packet.Packet) bool {
	if c.len() >= c.limit || c.bytes+len(p.Payload) > maxWaitingBytes {
		return false
	}
	if p.Key && c.isFarBehind(p) {
		c.skipTo(p)
	} else {
		c.enqueue(p)
	}
	c.count(p)
	return true
}

func (c *catchup) enqueue(p *packet.Packet) {
	if len(c.queue) == 0 {
		c.queue = c.buffer
	}
	c.queue = append(c.queue, p)
	if cap(c.queue) > cap(c.buffer) {
		c.buffer = c.queue[:0]
	}
}

// isFarBehind reports whether the stream should skip to a new keyframe.
func (c *catchup) isFarBehind(key *packet.Packet) bool {
	ahead := c.ahead(key)
	return ahead > skipThreshold || (c.retimes || !c.hurryAt.IsZero()) && ahead > retimedSkipThreshold
}

// count adds a queued packet to the totals.
func (c *catchup) count(p *packet.Packet) {
	c.bytes += len(p.Payload)
	c.total += len(p.Payload) + packetOverhead
	if p.Timestamp == c.keyTS {
		c.lead += len(p.Payload) + packetOverhead
	}
	if d := int32(p.Timestamp - c.newest); d > 0 && c.clockRate > 0 {
		c.newest = p.Timestamp
		c.span += c.duration(uint32(d))
	}
}

// len returns the number of queued packets.
func (c *catchup) len() int { return len(c.backlog) + len(c.queue) }

// first returns the next packet to send. The catch-up must not be empty.
func (c *catchup) first() *packet.Packet {
	if len(c.backlog) > 0 {
		return c.backlog[0]
	}
	return c.queue[0]
}

// sendsKeyframe reports whether part of the backlog's keyframe is still waiting.
func (c *catchup) sendsKeyframe() bool { return c.len() > 0 && c.first().Timestamp == c.keyTS }

// ahead returns the duration of the media queued ahead of p.
func (c *catchup) ahead(p *packet.Packet) time.Duration {
	if c.len() == 0 || c.clockRate == 0 {
		return 0
	}
	if d := int32(p.Timestamp - c.first().Timestamp); d > 0 {
		return c.duration(uint32(d))
	}
	return 0
}

func (c *catchup) duration(ticks uint32) time.Duration {
	return rtptime.Duration32(ticks, c.clockRate)
}

// skipTo queues key and drops the packets before it, except the rest of a partly sent
// frame. If key was retransmitted, packets that follow it may be queued already.
func (c *catchup) skipTo(key *packet.Packet) {
	var before, after []*packet.Packet
	c.bytes = 0
	for _, packets := range [][]*packet.Packet{c.backlog, c.queue} {
		for _, p := range packets {
			switch {
			case p.Seq > key.Seq:
				after = append(after, p)
			case !c.atFrameBoundary && p.Timestamp == c.sentTS:
				before = append(before, p)
			default:
				continue
			}
			c.bytes += len(p.Payload)
		}
	}
	clear(c.queue)
	c.backlog, c.queue = nil, append(append(before, key), after...)
	c.jumpTo, c.schedule.speed, c.skipped = key.Seq, 0, true
}

// pop removes and returns the next packet.
func (c *catchup) pop() *packet.Packet {
	p := c.first()
	if len(c.backlog) > 0 {
		c.backlog = c.backlog[1:]
	} else {
		c.queue[0] = nil
		c.queue = c.queue[1:]
	}
	c.bytes -= len(p.Payload)
	c.sentTS, c.atFrameBoundary = p.Timestamp, p.Marker
	return p
}
