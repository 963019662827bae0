package rtsp

import "time"

// Many cameras send wrong or noisy sender reports, so they count only within these limits.
const (
	maxStartSkew  = 15 * time.Second // a server may begin with a cached keyframe
	maxSkew       = 900 * time.Millisecond
	maxBias       = 300 * time.Millisecond // in all, for a clock that is known to be wrong
	firstSkew     = 20 * time.Millisecond  // the least that the first reports correct
	toleratedSkew = 80 * time.Millisecond  // the least that later ones correct
)

const (
	// A clock's speed is corrected within these limits. The lower allows for milliseconds in place
	// of 90 kHz. Above the upper, the server is sending a file or a backlog.
	minSpeed, maxSpeed = 0.005, 4
	// maxLead is how far a track may be ahead for its arrivals to mean anything. From 15 s on, the
	// node itself delays them.
	maxLead = 14 * time.Second
	// Without sender reports, the tracks are aligned after alignAfter seconds if their lags differ by
	// more than B-frames explain.
	alignAfter, toleratedStart = 2, 150 * time.Millisecond
	// examinedSeconds is how long it takes to align the tracks and to find a large error of speed.
	examinedSeconds = 8
	// toleratedLag is the least change of a lag that a steered clock follows.
	toleratedLag = 10 * time.Millisecond
)

// synchronizer keeps the clocks of a stream together, and with real time.
//
// A clock is trusted until it drifts steadily against the arrivals while the other does not: the
// network delays both alike. It is then scaled, and steered by its arrivals. Other corrections move
// the video, which loses nothing by that.
type synchronizer struct {
	video, audio *clock // a missing track has one that never starts
	start        time.Time
	seconds      int           // that have had packets
	nextSecond   time.Duration // when the current one ends
	aligned      bool          // reports of both tracks have been used
	compared     bool          // by followReports
}

func newSynchronizer(tracks []*track) *synchronizer {
	s := &synchronizer{video: &clock{rate: 1}, audio: &clock{rate: 1}, nextSecond: time.Second}
	for _, t := range tracks {
		if t.video {
			s.video = &t.clock
		} else {
			s.audio = &t.clock
		}
	}
	return s
}

// advance takes a packet of the track with the clock c.
func (s *synchronizer) advance(c *clock, timestamp uint32, now time.Time) {
	if s.start.IsZero() {
		s.start = now
	}
	arrived := now.Sub(s.start)
	if !c.started {
		c.start(timestamp, arrived)
		if skew, ok := c.skew(s.other(c)); ok && skew.Abs() < maxStartSkew {
			c.offset += skew
			s.aligned = true
		}
	}
	if arrived >= s.nextSecond {
		s.nextSecond = arrived + time.Second
		s.endSecond()
	}
	c.advance(timestamp, arrived, s.video.drift.steered || s.audio.drift.steered)
}

// needsExactArrivals reports whether a clock is being examined or steered. Delays below three
// times minDrift cannot make a right clock look wrong.
func (s *synchronizer) needsExactArrivals() bool {
	return s.seconds < examinedSeconds || s.video.drift.steered || s.audio.drift.steered
}

func (s *synchronizer) other(c *clock) *clock {
	if c == s.video {
		return s.audio
	}
	return s.video
}

// roles returns the clock that is moved to keep the tracks together, and the other.
func (s *synchronizer) roles() (follower, leader *clock) {
	if s.audio.drift.steered && !s.video.drift.steered {
		return s.audio, s.video
	}
	return s.video, s.audio
}

func (s *synchronizer) endSecond() {
	s.seconds++
	s.video.drift.endSecond(s.seconds)
	s.audio.drift.endSecond(s.seconds)
	if s.seconds == alignAfter && !s.aligned {
		s.alignByArrivals()
	}
	s.correctSpeed(s.video)
	s.correctSpeed(s.audio)
	follower, leader := s.roles()
	steer(leader)
	if leader.drift.active {
		follower.drift.wanted = leader.drift.lag - leader.goal + follower.drift.apart
	}
	steer(follower)
}

// alignByArrivals corrects the start of a track whose first packet was the oldest of a burst.
func (s *synchronizer) alignByArrivals() {
	video, audio := &s.video.drift, &s.audio.drift
	if skew := video.lag - audio.lag; video.active && audio.active && skew.Abs() > toleratedStart && skew.Abs() < maxSkew {
		s.video.goal = skew
	}
}

// correctSpeed scales a clock that does not follow real time.
func (s *synchronizer) correctSpeed(c *clock) {
	d, other := &c.drift, s.other(c)
	for i := range d.gauges {
		own, others := &d.gauges[i], &other.drift.gauges[i]
		speed, drifts := own.speed()
		isShared := (own.change() - others.change()).Abs() < own.change().Abs()/2
		if !drifts || isShared || speed < minSpeed || speed > maxSpeed || d.lag-c.correction < -maxLead {
			continue
		}
		if !d.steered {
			d.steered, d.wanted = true, own.samples[0].lag
			// A distance that the drift does not explain is an earlier jump, which the caller has closed.
			if apart := d.wanted - other.drift.lag; other.started && apart.Abs() > maxStep+own.change().Abs()/2 {
				d.apart = apart
			}
		}
		c.scale(1 / speed)
		d.gauges, d.lag = [len(spans)]gauge{}, c.arrived-c.offset
		return
	}
}

// steer gives a wrong clock the lag that it should have.
func steer(c *clock) {
	d := &c.drift
	if goal := d.lag - d.wanted + d.bias; d.steered && d.active && (goal-c.goal).Abs() > toleratedLag {
		c.goal = goal
	}
}

// followReports is called after a sender report.
func (s *synchronizer) followReports() {
	c, leader := s.roles()
	skew, ok := c.skew(leader)
	if !ok || skew.Abs() > maxSkew {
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
