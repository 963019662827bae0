package finisher

import (
	"math"
	"slices"
	"time"
)

// Some publishers stamp their frames at another rate than they negotiated, for example with the step
// of 30 frames/s while they send 15. The delay from timestamp to arrival then changes steadily and
// never recovers, which distinguishes it from bursts and queues.

const (
	// arrivalWindow is the period from which the least delayed frame is taken as a
	// measurement.
	arrivalWindow = 500 * time.Millisecond
	// minMeasurements is how many are needed to tell a drift from a step.
	minMeasurements = 5
	// minDrift is the smallest change in delay that indicates a wrong clock.
	minDrift = 500 * time.Millisecond
	// steadyDrift is the smallest drift, in seconds per second, that indicates a wrong
	// clock if it lasts for most of a stream.
	steadyDrift = 0.01
	// strongDrift is the same for a part of a stream: slowSeconds of a growing delay, or fastSeconds
	// of a shrinking one, which may be a backlog that the publisher is sending.
	strongDrift              = 0.1
	slowSeconds, fastSeconds = 5, 15
	// Where sender reports show a correct clock, a drift of up to maxQueue is taken for a queue. Reports may
	// be independent of the frames' timestamps, so stricter limits apply if it lasts for most of a stream.
	maxQueue, maxSteadyQueue = 10 * time.Second, 3 * time.Second
	maxQueueDrift            = 0.3
	// maxAudioLag is how far retimed audio may get ahead of its arrival before silence is inserted.
	maxAudioLag = 60 * time.Millisecond
)

// retime places the frames of streams with a wrong clock by their arrival.
func retime(audio, video []*segment) {
	for _, s := range slices.Concat(audio, video) {
		s.measureDelays()
	}
	// A source that is not paced in real time, such as an overloaded encoder, has correct timestamps:
	// those of its audio match the packets, and its video drifts with them.
	var kept []*segment
	for _, s := range audio {
		switch {
		case len(s.delays) == 0:
		case s.drifts() && !s.matchesLengths():
			s.markWrongClock()
			s.placeAudio()
		default:
			kept = append(kept, s)
		}
	}
	for _, s := range video {
		if s.drifts() && !slices.ContainsFunc(kept, s.driftsWith) {
			if reported := s.reportedDrift(); reported != nil {
				s.delays = reported
			}
			s.markWrongClock()
			s.placeVideo()
		}
	}
	for _, s := range kept {
		differs := func(v *segment) bool { return s.driftDuring(v).Abs() >= minDrift && !s.driftsWith(v) }
		// A smaller drift is the sound card's, and place lets the video follow it.
		if s.drifts() && math.Abs(s.speed()-1) > 1.0/maxSlew && slices.ContainsFunc(video, differs) {
			s.markWrongClock()
			if s.speed() < 1 { // more audio than time cannot be placed
				s.placeAudio()
			}
		}
	}
}

// measureDelays takes the least delayed frame of each window, and the last frame before a pause. A
// stream that is too short to measure, or has no arrival times, gets no measurements.
func (s *segment) measureDelays() {
	var opened time.Duration // when the current window began
	newest := point{}
	s.delays = nil
	for i, at := range s.arrivals {
		p, n := point{at, at - s.samples[i].Time}, len(s.delays)
		switch {
		case at == 0, n > 0 && (at < newest.at || p.timestamp() < newest.timestamp()): // reordered
			continue
		case n == 0 || at-opened >= arrivalWindow:
			if n > 0 && at-newest.at >= minPause && newest.at > s.delays[n-1].at {
				s.delays = append(s.delays, newest)
			}
			s.delays, opened = append(s.delays, p), at
		case p.offset < s.delays[n-1].offset:
			s.delays[n-1] = p
		}
		newest = p
	}
	if len(s.delays) < minMeasurements {
		s.delays = nil
	}
}

// timestamp is the media time of a point of delays.
func (p point) timestamp() time.Duration { return p.at - p.offset }

// persistentDelays returns the delays without temporary excursions.
func persistentDelays(delays curve) curve {
	c := slices.Clone(delays)
	for i := len(c) - 2; i >= 0; i-- {
		c[i].offset = min(c[i].offset, c[i+1].offset)
	}
	least := time.Duration(math.MaxInt64)
	for i, p := range delays {
		least = min(least, p.offset)
		c[i].offset = max(c[i].offset, least)
	}
	return c
}

// slope returns the growth of the offset between two points, in seconds per second.
func slope(from, to point) float64 { return float64(to.offset-from.offset) / float64(to.at-from.at) }

// speed is how fast the timestamps advance on average: 1 for real time.
func (s *segment) speed() float64 { return 1 - slope(s.delays[0], s.delays[len(s.delays)-1]) }

// drifts reports whether the delay changes in one direction for most of the stream, or strongly for a
// while, and no queue explains it.
func (s *segment) drifts() bool {
	if len(s.delays) == 0 {
		return false
	}
	c, reports := persistentDelays(s.delays), s.reportedOffsets()
	if reported := s.reportedDrift(); len(reported) >= minMeasurements {
		c = reported
	}
	last := len(c) - 1
	for sign, seconds := range map[float64]int{1: slowSeconds, -1: fastSeconds} {
		parts, drifting := min(last, 8), 0
		for i := range parts {
			if sign*slope(c[i*last/parts], c[(i+1)*last/parts]) > steadyDrift {
				drifting++
			}
		}
		if 4*drifting >= 3*parts && sign*float64(c[last].offset-c[0].offset) >= float64(minDrift) &&
			(math.Abs(s.speed()-1) > maxQueueDrift || !isQueue(c, reports, maxSteadyQueue)) {
			return true
		}
		const step = int(time.Second / arrivalWindow)
		for i, run := step, 0; i <= last; i += step {
			run++
			if sign*slope(c[i-step], c[i]) <= strongDrift {
				run = 0
			} else if run >= seconds && !isQueue(c[i-run*step:i+1], reports, maxQueue) {
				return true
			}
		}
	}
	return false
}

// driftDuring returns how much the delay changes while another stream of the same session arrives.
func (s *segment) driftDuring(other *segment) time.Duration {
	if s.head != other.head || len(other.delays) == 0 {
		return 0
	}
	return persistentDelays(s.delays).changeDuring(other.delays)
}

// driftsWith reports whether the delay of another stream of the same session changes about as much.
func (s *segment) driftsWith(other *segment) bool {
	own := s.driftDuring(other)
	return own != 0 && (own-other.driftDuring(s)).Abs() < own.Abs()/4
}

// changeDuring returns how much the offset changes in the time that both curves cover.
func (c curve) changeDuring(other curve) time.Duration {
	return c.offsetAt(other[len(other)-1].at) - c.offsetAt(other[0].at)
}

// reportedOffsets is like the delays, but by the sender reports. It is empty without any.
func (s *segment) reportedOffsets() (c curve) {
	for _, sync := range s.Syncs {
		if sync.Reported {
			c = append(c, point{sync.Wall, sync.Wall - s.ticks(sync.Clock)})
		}
	}
	return c
}

// reportedDrift returns the sender reports of video with B-frames if they show the same slight drift as
// its delays, or nil. The arrival of a reordered frame says little about the time of its capture.
func (s *segment) reportedDrift() curve {
	// Only the first sync point after each report is current.
	reports := slices.CompactFunc(s.reportedOffsets(), func(a, b point) bool { return (a.offset - b.offset).Abs() < time.Millisecond })
	if len(reports) < 2 || slices.IsSorted(timesOf(s.samples)) {
		return nil
	}
	for i, drift := 1, 1-s.speed(); i < len(reports); i++ {
		if reported := slope(reports[i-1], reports[i]); reported*drift <= 0 || math.Abs(reported) > strongDrift {
			return nil
		}
	}
	if change := s.delays.changeDuring(s.delays); (reports.changeDuring(reports) - change).Abs() < change.Abs()/2 {
		return reports
	}
	return nil
}

// isQueue reports whether the delays change by less than limit while the reports show a correct clock.
func isQueue(delays, reports curve, limit time.Duration) bool {
	return len(reports) > 0 && delays.changeDuring(delays).Abs() < limit &&
		reports.changeDuring(delays).Abs() < delays.changeDuring(reports).Abs()/4
}

// matchesLengths reports whether the timestamps of audio mostly advance by the duration of its packets.
func (s *segment) matchesLengths() bool {
	excess := make([]time.Duration, len(s.samples)-1)
	for i := range excess {
		excess[i] = s.samples[i+1].Time - s.samples[i].Time - s.length(i)
	}
	return median(excess, func(d time.Duration) time.Duration { return d }).Abs() < 200*time.Microsecond
}

func (s *segment) markWrongClock() {
	s.wrongClock = max(1, int64(math.Round(s.speed()*float64(s.Track.Rate))))
}

// placeVideo maps the timestamps to arrival times. Between the measurements frames keep their order and
// relative distances, so that the jitter of the network does not show.
func (s *segment) placeVideo() {
	first, last := s.delays[0], s.delays[len(s.delays)-1]
	byTimestamp := make(curve, len(s.delays))
	for i, p := range s.delays {
		byTimestamp[i] = point{p.timestamp(), p.offset}
	}
	stretch := 1 / s.speed()
	for i := range s.samples {
		t := s.samples[i].Time
		within := min(max(t, first.timestamp()), last.timestamp())
		s.samples[i].Time = within + byTimestamp.offsetAt(within) - first.at + time.Duration(float64(t-within)*stretch)
	}
	s.useNodeClock(first.at)
}

// placeAudio joins the packets without gaps, except where all later ones arrived later than that.
func (s *segment) placeAudio() {
	delays := make([]time.Duration, len(s.samples))
	var at time.Duration
	for i := range s.samples {
		s.samples[i].Time, delays[i] = at, s.arrivals[i]-at
		at += s.length(i)
	}
	for i := len(delays) - 2; i >= 0; i-- {
		delays[i] = min(delays[i], delays[i+1])
	}
	afterHole := make(map[int]bool)
	for _, h := range s.Holes {
		afterHole[h.Before] = true
	}
	var shift time.Duration
	for i := range s.samples {
		if lag := delays[i] - delays[0] - shift; lag >= maxAudioLag || afterHole[i] {
			shift += max(0, lag.Round(s.silence()))
		}
		s.samples[i].Time += shift
	}
	s.useNodeClock(delays[0])
}

// useNodeClock updates the sync points after the samples were retimed to the node's
// clock, relative to zero.
func (s *segment) useNodeClock(zero time.Duration) {
	for i := range s.Syncs {
		sync := &s.Syncs[i]
		sync.Clock, sync.Delay, sync.Reported = int64(math.Round((sync.Wall-zero).Seconds()*float64(s.Track.Rate))), 0, false
	}
	s.spacing = spacing(s.samples)
}
