package egress

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/internal/base/protect"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

const (
	paceTick = 5 * time.Millisecond
	// startCredit is the initial burst in bytes: ten packets, like TCP's initial window
	// (RFC 6928).
	startCredit = 12000
	// maxCredit limits the sending time that a late tick may make up for.
	maxCredit = 20 * time.Millisecond
	// Live packets queue behind the backlog, and the catch-up is abandoned if they
	// exceed these limits. The caller of Bind limits the backlog itself.
	maxWaiting      = 4096
	maxWaitingBytes = 24 << 20
	// skipThreshold is how much media must be queued ahead of a new keyframe for the
	// stream to skip to it.
	skipThreshold = 500 * time.Millisecond
	// playingAfter is how long after its first video a player has settled on a mapping from
	// timestamps to its own clock.
	playingAfter = time.Second
	// minSpan is the shortest media duration used to compute a bitrate.
	minSpan = 500 * time.Millisecond
)

// catchup is the state of a stream that is sending a backlog: the unsent packets and
// the pacing rate. It is guarded by Viewer.mu.
type catchup struct {
	clockRate uint32
	backlog   []*Packet // shared with other viewers; read-only
	queue     []*Packet // live packets written since, sent after the backlog
	limit     int       // maximum packets in both
	bytes     int       // payload bytes in both

	total  int           // payload bytes ever queued
	span   time.Duration // media duration ever queued
	newest uint32        // the timestamp at which span ends

	keyTS  uint32 // timestamp of the backlog's keyframe
	replay bool   // the stream has sent that keyframe before
	// keepsTimeline is set if the viewer is already playing or its start is retimed. Timestamps
	// must then follow the capture times, even across skipped frames.
	keepsTimeline bool
	retimes       bool // see Stream.RetimeStart
	schedule      schedule

	jumpTo          uint64 // sequence number of the keyframe to skip to; 0 if none
	sentTS          uint32 // timestamp of the packet sent last
	atFrameBoundary bool   // that packet ended its frame, or none was sent

	running bool
	pacing  bool // false for audio
	control rateControl
	credit  float64 // bytes
	filled  time.Time
	log     *sendLog // nil without transport-wide feedback
}

func newCatchup(s *Stream, backlog []*Packet) *catchup {
	c := &catchup{
		clockRate:       s.current.format.ClockRate,
		backlog:         backlog,
		limit:           len(backlog) + maxWaiting,
		newest:          backlog[0].Timestamp,
		keyTS:           backlog[0].Timestamp,
		replay:          s.isReplay(backlog[0]),
		atFrameBoundary: true,
		pacing:          s.kind == "video",
	}
	c.keepsTimeline = s.sent && !c.replay && time.Since(s.viewer.stats.FirstVideo) >= playingAfter
	if s.retimesStart && !c.keepsTimeline && c.clockRate > 0 {
		c.retimes, c.keepsTimeline = true, true
	}
	switch l := s.adaptedLink(); {
	case !c.pacing || !s.usesTransportCC(s.current):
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

// start begins pacing. It is called once the viewer has keys.
func (c *catchup) start(now time.Time) {
	c.running = true
	c.control = newRateControl(c.rate(), c.log == nil, now)
	c.credit, c.filled = startCredit, now
}

// rate returns the media bitrate in bit/s.
func (c *catchup) rate() float64 {
	return float64(c.total) * 8 / max(c.span, minSpan).Seconds()
}

// push queues a live packet. It returns false if the queue is full.
func (c *catchup) push(p *Packet) bool {
	if c.len() >= c.limit || c.bytes+len(p.Payload) > maxWaitingBytes {
		return false
	}
	if p.Key && c.ahead(p) > skipThreshold && !time.Now().Before(c.schedule.to) {
		c.skipTo(p)
	} else {
		c.queue = append(c.queue, p)
	}
	c.count(p)
	return true
}

// count adds a queued packet to the totals.
func (c *catchup) count(p *Packet) {
	c.bytes += len(p.Payload)
	c.total += len(p.Payload)
	if d := int32(p.Timestamp - c.newest); d > 0 && c.clockRate > 0 {
		c.newest = p.Timestamp
		c.span += c.duration(uint32(d))
	}
}

// len returns the number of queued packets.
func (c *catchup) len() int { return len(c.backlog) + len(c.queue) }

// first returns the next packet to send. The catch-up must not be empty.
func (c *catchup) first() *Packet {
	if len(c.backlog) > 0 {
		return c.backlog[0]
	}
	return c.queue[0]
}

// sendsKeyframe reports whether part of the backlog's keyframe is still waiting.
func (c *catchup) sendsKeyframe() bool { return c.len() > 0 && c.first().Timestamp == c.keyTS }

// ahead returns the duration of the media queued ahead of p.
func (c *catchup) ahead(p *Packet) time.Duration {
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
func (c *catchup) skipTo(key *Packet) {
	var before, after []*Packet
	c.bytes = 0
	for _, packets := range [][]*Packet{c.backlog, c.queue} {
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
	c.backlog, c.queue = nil, append(append(before, key), after...)
	c.jumpTo = key.Seq
}

// pop removes and returns the next packet.
func (c *catchup) pop() *Packet {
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

// fill adds the credit earned since the last call. linkRate is the pacing rate of a
// constrained link, or 0.
func (c *catchup) fill(now time.Time, linkRate float64) {
	c.control.media = c.rate()
	c.control.tick(now)
	if linkRate > 0 {
		c.control.rate = linkRate
	}
	elapsed := min(now.Sub(c.filled), maxCredit)
	c.filled = now
	c.credit = min(c.credit+c.control.rate/8*elapsed.Seconds(),
		max(startCredit, c.control.rate/8*maxCredit.Seconds()))
}

// pace sends this tick's share of the backlog and of any probe. It returns false if the
// stream no longer needs the pacer.
func (s *Stream) pace(out *batch, now time.Time) (active bool) {
	v := s.viewer
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.live() && s.catchup != nil && !s.awaitsKeys(now) {
		s.catchUp(out, now)
	}
	s.inPacer = v.live() && (s.adaptedLink().pad(out, now) || s.catchup != nil)
	return s.inPacer
}

// catchUp sends one tick's share of the backlog and ends the catch-up when it is empty.
// Viewer.mu must be held and the keys set.
func (s *Stream) catchUp(out *batch, now time.Time) {
	c, linkRate := s.catchup, s.adaptedLink().pacingRate()
	c.fill(now, linkRate)
	for c.len() > 0 && (c.credit > 0 || !c.pacing) && c.isDue(now) {
		p := c.pop()
		if c.jumpTo != 0 && p.Seq == c.jumpTo {
			c.jumpTo = 0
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
		c.credit -= float64(len(p.Payload) + rtpHeader + protect.MaxOverhead)
	}
	if c.len() == 0 && (c.atFrameBoundary || linkRate == 0) { // on a constrained link, keep pacing until the frame is complete
		s.catchup = nil
	}
}
