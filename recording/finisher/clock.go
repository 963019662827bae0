package finisher

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/sluicemedia/sluice/recording/spool"
)

// Audio, video and each node have their own clocks. Audio cannot be stretched without
// decoding it, so the part uses the audio clock and video frames are shifted to match.
// This is computed after the recording has ended, so a late sender report also applies
// to the first frame.

const (
	// smoothingWindow is the period over which sync points are combined to remove their
	// jitter.
	smoothingWindow = 20 * time.Second
	// deadBand is the largest video offset that is left uncorrected. Within it, frames
	// keep the publisher's spacing.
	deadBand = 3 * time.Millisecond
	// maxSlew limits the rate of correction to 1/maxSlew.
	maxSlew = 20
)

// point is an offset between two clocks at a time.
type point struct{ at, offset time.Duration }

// curve is a non-empty list of points in time order.
type curve []point

// offsetAt returns the offset at a time. It interpolates linearly between points and is
// constant beyond the ends.
func (c curve) offsetAt(at time.Duration) time.Duration {
	i := sort.Search(len(c), func(i int) bool { return c[i].at > at })
	if i == 0 || i == len(c) {
		return c[max(0, i-1)].offset
	}
	a, b := c[i-1], c[i]
	return a.offset + time.Duration(float64(b.offset-a.offset)*float64(at-a.at)/float64(b.at-a.at))
}

// smooth builds a curve from measurements by taking the median of each window.
func smooth(points []point) (c curve) {
	slices.SortFunc(points, byTime)
	for len(points) > 0 {
		n := max(1, sort.Search(len(points), func(i int) bool { return points[i].at-points[0].at >= smoothingWindow }))
		if len(points)-n < n/2 {
			n = len(points) // too few would be left for a median
		}
		next := point{points[n/2].at, median(points[:n], func(p point) time.Duration { return p.offset })}
		if len(c) > 0 {
			last := c[len(c)-1]
			step, maxStep := next.offset-last.offset, (next.at-last.at)/maxSlew
			if step.Abs() < deadBand {
				step = 0
			}
			next.offset = last.offset + min(max(step, -maxStep), maxStep)
		}
		c, points = append(c, next), points[n:]
	}
	return c
}

func byTime(a, b point) int { return cmp.Compare(a.at, b.at) }

func byStart(a, b *segment) int { return cmp.Compare(a.Syncs[0].Wall, b.Syncs[0].Wall) }

// median returns the median of the values, or 0 if all is empty.
func median[T any](all []T, value func(T) time.Duration) time.Duration {
	if len(all) == 0 {
		return 0
	}
	values := make([]time.Duration, len(all))
	for i, v := range all {
		values[i] = value(v)
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// preferReported returns the sync points that come from sender reports, or all of them
// if none does.
func preferReported(syncs []spool.Sync) []spool.Sync {
	if good := slices.DeleteFunc(slices.Clone(syncs), func(s spool.Sync) bool { return !s.Reported }); len(good) > 0 {
		return good
	}
	return syncs
}

// measure returns the offset from a segment's timestamps to the part's clock. lag is
// how far the part's clock is behind the node's.
func (s *segment) measure(lag curve) curve {
	var points []point
	for _, sync := range preferReported(s.Syncs) {
		at := s.ticks(sync.Clock)
		points = append(points, point{at, sync.Wall - lag.offsetAt(sync.Wall) - at})
	}
	return smooth(points)
}

func (s *segment) move(by curve) {
	first := preferReported(s.Syncs)[0]
	s.lag = first.Wall - s.ticks(first.Clock) - by.offsetAt(s.ticks(first.Clock))
	for i := range s.samples {
		s.samples[i].Time += by.offsetAt(s.samples[i].Time)
	}
}

// place sets the presentation time of every sample.
func place(audio, video []*segment) {
	slices.SortStableFunc(audio, byStart)
	slices.SortStableFunc(video, byStart)
	var lags curve                   // how far the part's clock is behind the node's
	lagsOf := map[spool.Head]curve{} // the same, as measured by each publisher's own audio
	var lag time.Duration            // at the end of the previous audio segment
	for i, s := range audio {
		measured := s.measure(curve{{}})
		offset := measured[0].offset - lag
		if i > 0 { // round the gap to whole frames, so that silence fills it exactly
			offset += audio[i-1].handoverError(s, s.samples[0].Time+offset)
			gap := s.first() + offset - audio[i-1].end()
			offset += gap.Round(s.silence()) - gap
			if same, ok := audio[i-1].findSame(s, s.samples[0].Time+offset); ok {
				offset = audio[i-1].samples[same].Time - s.samples[0].Time
			}
		}
		s.move(curve{{0, offset}})
		lag = measured[len(measured)-1].offset - offset
		for _, sync := range preferReported(s.Syncs) {
			p := point{sync.Wall, sync.Wall - s.ticks(sync.Clock) - offset}
			lags, lagsOf[s.head] = append(lags, p), append(lagsOf[s.head], p)
		}
	}
	slices.SortFunc(lags, byTime)
	for i, s := range video {
		switch own := lagsOf[s.head]; {
		case own != nil:
			s.move(s.measure(own))
		case lags != nil:
			s.move(s.measure(lags))
		default:
			if i > 0 {
				at := s.samples[0].Time
				lag -= video[i-1].handoverError(s, at+s.measure(curve{{0, lag}}).offsetAt(at)) //nolint:gosec // i is positive
			}
			s.move(s.measure(curve{{0, lag}}))
		}
	}
}

// handoverError returns how far next, which would begin at the given time, must move to continue the
// timestamps of s. It returns 0 unless the two come from one connection of an encoder whose room has moved.
//
// Such an encoder gets a session on the new owner. Its timestamps continue, but each session ties them
// to real time on its own. One of the segments may be relayed, which hides that it is continuous.
func (s *segment) handoverError(next *segment, at time.Duration) time.Duration {
	const maxError = time.Second
	if !s.Continuous && !next.Continuous || s.head == next.head || s.Track.Rate != next.Track.Rate {
		return 0
	}
	first, last := s.samples[0].Time, s.samples[len(s.samples)-1].Time
	start := last + s.ticks(int64(int32(next.wires[0]-s.wires[len(s.wires)-1])))
	hasReconnected := s.head.Session != next.head.Session && start-first <= last-start // the timestamps begin again
	if hasReconnected || (start-at).Abs() > maxError {
		return 0
	}
	return start - at
}

// alignLegs converts the times of later nodes to the first node's clock. When a room
// moves, two nodes briefly record the same RTP stream, and its timestamps give the skew
// between their clocks.
func alignLegs(files []*spool.File) {
	type stream struct {
		session string
		ssrc    uint32
	}
	known := make(map[stream][]spool.Sync) // from the last file of the earlier legs
	for len(files) > 0 {
		n := 1
		for n < len(files) && files[n].Leg == files[0].Leg {
			n++
		}
		var skews []time.Duration
		eachStream(files[:n], func(f *spool.File, s *spool.Stream) {
			if before, ok := known[stream{f.Session, s.SSRC}]; ok && hasFrames(s) {
				after := preferReported(s.Syncs)[0]
				skews = append(skews, after.Wall-wallAt(before, after.Wire, s.Track.Rate))
			}
		})
		skew := median(skews, func(d time.Duration) time.Duration { return d })
		eachStream(files[:n], func(f *spool.File, s *spool.Stream) {
			for i := range s.Holes {
				s.Holes[i].Wall -= skew
			}
			for i := range s.Frames {
				if s.Frames[i].Arrived != 0 {
					s.Frames[i].Arrived -= skew
				}
			}
			for i := range s.Syncs {
				s.Syncs[i].Wall -= skew
				known[stream{f.Session, s.SSRC}] = s.Syncs
			}
		})
		files = files[n:]
	}
}

// wallAt returns the node's time of an RTP timestamp near the end of syncs. It interpolates, because
// the publisher's clock may not run at the negotiated rate.
func wallAt(syncs []spool.Sync, timestamp, rate uint32) time.Duration {
	const recent = 40 // about 10 s: timestamps wrap and jump
	var c curve
	for _, sync := range syncs[max(0, len(syncs)-recent):] {
		at := spool.Ticks(int64(int32(sync.Wire-timestamp)), rate)
		c = append(c, point{at, sync.Wall - at})
	}
	return c.offsetAt(0)
}

func eachStream(files []*spool.File, do func(*spool.File, *spool.Stream)) {
	for _, f := range files {
		for _, s := range f.Streams {
			do(f, s)
		}
	}
}
