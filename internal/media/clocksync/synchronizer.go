// Package clocksync repairs the timestamps of encoders and cameras whose clocks run fast or slow.
//
// A stamp is a track's timestamp as a duration that does not wrap. The package does no I/O, and
// its types are not safe for concurrent use.
package clocksync

import "time"

// Many cameras send wrong or noisy sender reports, so they count only within these limits.
const (
	maxStartSkew  = 15 * time.Second       // a server may begin with a cached keyframe
	maxCacheError = 300 * time.Millisecond // between its age by the reports and by the arrivals
	maxSkew       = 900 * time.Millisecond
	maxBias       = 300 * time.Millisecond // in all, for a clock that is known to be wrong
	firstSkew     = 20 * time.Millisecond  // the least that the first reports correct
	toleratedSkew = 80 * time.Millisecond  // the least that later ones correct
)

const (
	// A clock's speed is corrected within these limits. The lower allows for milliseconds in place
	// of 90 kHz. Above the upper, the server is sending a file or a backlog.
	minSpeed, maxSpeed = 0.005, 4
	// Without sender reports, the tracks are aligned after alignAfter seconds if their lags differ by
	// more than B-frames explain.
	alignAfter, toleratedStart = 2, 150 * time.Millisecond
	// examinedSeconds is how long it takes to align the tracks and to find a large error of speed.
	examinedSeconds = 8
	// toleratedLag is the least change of a lag that a steered clock follows.
	toleratedLag = 10 * time.Millisecond
)

// Config describes a stream.
type Config struct {
	// Muxed says that the tracks come in one container, whose jumps the caller has closed. The stamps
	// are then the stream's times, until one track drifts against the other. A single track is never
	// changed, because it may be a file that is sent faster or slower than it plays.
	//
	// Otherwise each track begins at its arrival, as in RTP.
	Muxed bool
	// MaxLead is how far a track may be ahead for its arrivals to mean anything. Beyond that, the node
	// itself delays them.
	MaxLead time.Duration
	// MaxBatch is how late the node may read a packet unless NeedsExactArrivals.
	MaxBatch time.Duration
}

// Synchronizer keeps the clocks of a stream together, and with real time.
//
// A clock is trusted until it drifts steadily against the arrivals while the other does not: the
// network delays both alike. It is then scaled, and steered by its arrivals. Other corrections move
// the video, which loses nothing by that.
type Synchronizer struct {
	Video, Audio *Clock // a missing track has one that never starts

	cfg        Config
	start      time.Time
	seconds    int           // that have had packets
	nextSecond time.Duration // when the current one ends
	aligned    bool          // reports of both tracks have been used
	compared   bool          // by FollowReports
}

// New returns the Synchronizer of a new stream.
func New(cfg Config) *Synchronizer {
	return &Synchronizer{Video: &Clock{slews: true}, Audio: &Clock{}, cfg: cfg, aligned: cfg.Muxed, nextSecond: time.Second}
}

// Start returns when the first packet arrived, or zero.
func (s *Synchronizer) Start() time.Time { return s.start }

// Advance takes the stamps of a packet of the track with the clock c. Those of a muxed stream begin near 0.
func (s *Synchronizer) Advance(c *Clock, pts, dts time.Duration, now time.Time) {
	if s.start.IsZero() {
		s.start = now
	}
	arrived := now.Sub(s.start)
	if !c.started && !s.cfg.Muxed {
		s.begin(c, dts, arrived)
	}
	c.started = true
	if arrived >= s.nextSecond {
		s.nextSecond = arrived + time.Second
		s.endSecond()
	}
	c.advance(pts, dts, arrived, s.other(c), !s.cfg.Muxed && s.isSteering())
}

// begin places a track by its arrival, or by the sender reports.
func (s *Synchronizer) begin(c *Clock, stamp, arrived time.Duration) {
	c.started, c.stamp, c.anchor, c.offset, c.arrived = true, stamp, stamp, arrived, arrived
	if skew, ok := c.skew(s.other(c)); ok && skew.Abs() < maxStartSkew {
		c.offset += skew
		s.aligned = true
	}
}

func (s *Synchronizer) isSteering() bool { return s.Video.drift.steered || s.Audio.drift.steered }

// NeedsExactArrivals reports whether a clock is being examined or steered.
func (s *Synchronizer) NeedsExactArrivals() bool {
	isComparable := !s.cfg.Muxed || s.Video.started && s.Audio.started
	return isComparable && s.seconds < examinedSeconds || s.isSteering()
}

func (s *Synchronizer) other(c *Clock) *Clock {
	if c == s.Video {
		return s.Audio
	}
	return s.Video
}

// roles returns the clock that is moved to keep the tracks together, and the other.
func (s *Synchronizer) roles() (follower, leader *Clock) {
	if s.Audio.drift.steered && !s.Video.drift.steered {
		return s.Audio, s.Video
	}
	return s.Video, s.Audio
}

func (s *Synchronizer) endSecond() {
	s.seconds++
	s.Video.drift.endSecond(s.seconds)
	s.Audio.drift.endSecond(s.seconds)
	if s.seconds == alignAfter && !s.aligned {
		s.alignByArrivals()
	}
	s.correctSpeed(s.Video)
	s.correctSpeed(s.Audio)
	follower, leader := s.roles()
	steer(leader)
	if leader.drift.active {
		follower.drift.wanted = leader.drift.lag - leader.goal + follower.drift.apart
	}
	steer(follower)
}

// alignByArrivals corrects the start of a track whose first packet was the oldest of a burst.
func (s *Synchronizer) alignByArrivals() {
	video, audio := &s.Video.drift, &s.Audio.drift
	if skew := video.lag - audio.lag; video.active && audio.active && skew.Abs() > toleratedStart && skew.Abs() < maxSkew {
		s.Video.goal = skew
	}
}

// correctSpeed scales a clock that does not follow real time.
func (s *Synchronizer) correctSpeed(c *Clock) {
	d := &c.drift
	for i := range d.gauges {
		speed, isWrong := s.examine(c, i)
		if !isWrong {
			continue
		}
		if own := &d.gauges[i]; !d.steered {
			d.steered, d.wanted, d.apart = true, own.samples[0].lag, s.distance(c, own)
		}
		c.scale(1 / speed)
		d.gauges, d.lag = [len(spans)]gauge{}, c.arrived-c.offset
		return
	}
}

// examine returns the speed of a clock over one of the spans, and whether that shows a wrong clock.
func (s *Synchronizer) examine(c *Clock, span int) (speed float64, isWrong bool) {
	own, others := &c.drift.gauges[span], &s.other(c).drift.gauges[span]
	speed, drifts := own.speed()
	switch change := own.change().Abs(); {
	case !drifts, speed < minSpeed, speed > maxSpeed, s.isPaced(c):
		return speed, false
	case change <= s.cfg.MaxBatch && !s.NeedsExactArrivals():
		return speed, false
	case !c.drift.steered && s.cfg.Muxed && s.Audio.drift.isHeld() && s.Video.drift.lag > s.Audio.drift.lag:
		return speed, false
	case !c.drift.steered && (c.drift.isCatchingUp(own) || s.cfg.Muxed && !s.diverges(span, change/2)):
		return speed, false
	default:
		return speed, (own.change() - others.change()).Abs() >= change/2
	}
}

// diverges reports whether the tracks of a container have moved apart by some time over one of the
// spans. No network does that, because it keeps their order.
func (s *Synchronizer) diverges(span int, by time.Duration) bool {
	video := &s.Video.drift.gauges[span]
	return video.coincides(&s.Audio.drift.gauges[span]) && s.Audio.drift.active && !s.isPaced(s.Video) && !s.isPaced(s.Audio) &&
		(video.samples[3].ahead-video.samples[0].ahead).Abs() >= by
}

func (s *Synchronizer) isPaced(c *Clock) bool { return c.drift.lag-c.correction < -s.cfg.MaxLead }

// distance returns how much more lag than the other track a clock should have that g has found wrong.
func (s *Synchronizer) distance(c *Clock, g *gauge) time.Duration {
	other := s.other(c)
	// A distance that the drift does not explain is an earlier jump, which the caller has closed.
	apart, tolerated := g.samples[0].lag-other.drift.lag, maxStep+g.change().Abs()/2
	if s.cfg.Muxed { // or an encoder that sends one track later
		apart, tolerated = c.drift.firstLag-other.drift.firstLag, toleratedStart
	}
	if !other.started || apart.Abs() <= tolerated {
		return 0
	}
	return apart
}

// steer gives a wrong clock the lag that it should have.
func steer(c *Clock) {
	d := &c.drift
	if goal := d.lag - d.wanted + d.bias; d.steered && d.active && (goal-c.goal).Abs() > toleratedLag {
		c.goal = goal
	}
}

// FollowReports is called after a sender report.
func (s *Synchronizer) FollowReports() {
	c, leader := s.roles()
	skew, ok := c.skew(leader)
	if !ok || skew.Abs() > maxSkew && !s.beganWithCache(skew) {
		return
	}
	switch d := &c.drift; {
	case skew.Abs() <= firstSkew:
	case d.steered && (d.bias+skew).Abs() > maxBias: // the reports come from the wrong clock too
		d.bias = 0
	case d.steered:
		d.bias += skew
		c.goal += skew
	case !s.compared, skew.Abs() > toleratedSkew:
		c.goal += skew
	}
	s.aligned, s.compared = true, true
}

// beganWithCache reports whether the first second's arrivals confirm that the video is as far ahead
// as the first sender reports say. Its first packet was then a cached keyframe.
func (s *Synchronizer) beganWithCache(skew time.Duration) bool {
	video, audio := &s.Video.drift, &s.Audio.drift
	return !s.aligned && !s.isSteering() && video.hasLag && audio.hasLag && -maxStartSkew < skew && skew < 0 &&
		(s.Video.goal+skew-(video.firstLag-audio.firstLag)).Abs() <= maxCacheError
}
