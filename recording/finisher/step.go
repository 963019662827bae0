package finisher

import (
	"math"
	"slices"
	"sort"
	"time"

	"github.com/sluicemedia/sluice/recording/spool"
)

// A publisher's clock may stand still while its capture stalls, or jump. The delay from timestamp to
// arrival then changes at one frame and stays. That tells where and by how much; the sender reports
// tell whether the clock did it, or the network.

const (
	// minStep is the smallest step that is corrected at once. The video follows smaller ones gradually.
	minStep = 80 * time.Millisecond
	// minUnreportedStep is the same for a step that no sender report confirms.
	minUnreportedStep = 200 * time.Millisecond
	// stepWindow and stepFrames limit the frames on each side of a step whose least delay is compared.
	stepWindow, stepFrames = time.Second, 250
	// reportWindow is how long after a step the first report may come: 1.5 times the usual 5 s (RFC 3550
	// section 6.2). Video has one each second.
	reportWindow, videoReportWindow = 8 * time.Second, 2500 * time.Millisecond
	// reportLead is how long before the frames a report may show their step, because they were queued.
	reportLead = time.Second
)

// verdict is what the sender reports say about a step.
type verdict uint8

const (
	unreported verdict = iota
	confirmed
	refuted
)

// step is a lasting change in the delay of a segment's samples.
type step struct {
	sample  int           // the first after it
	at      time.Duration // its arrival
	size    time.Duration // positive if the clock fell behind
	verdict verdict
}

// correctSteps moves the samples after each step of a clock to the time of their capture, and lists the step as a hole.
// It leaves alone a segment that drifts for another reason, which is for retime.
func correctSteps(audio, video []*segment) {
	steps := make(map[*segment][]step)
	for _, s := range slices.Concat(audio, video) {
		s.measureDelays()
		if len(s.delays) == 0 {
			continue
		}
		if !s.Continuous && !s.drifts() {
			s.undoStalls()
		}
		if found := s.findSteps(); !s.drifts() || s.explainDrift(found) {
			steps[s] = found
		}
	}
	keepSharedSteps(audio, video, steps)
	for _, tracks := range [][2][]*segment{{audio, video}, {video, audio}} {
		for _, s := range tracks[0] {
			if _, eligible := steps[s]; !eligible {
				continue
			}
			var others []step
			for _, o := range tracks[1] {
				if o.head == s.head {
					others = append(others, steps[o]...)
					o.refuteQueued(steps[s])
				}
			}
			s.applySteps(s.clockSteps(steps[s], others))
		}
	}
}

// explainDrift reports whether steps account for most of a segment's drift. They must be rare, because
// a wrong rate looks like a step at each frame of slow video, at each burst, or at a group of B-frames.
func (s *segment) explainDrift(steps []step) bool {
	if len(s.reportedDrift()) >= minMeasurements {
		return false
	}
	var sum time.Duration
	for _, st := range steps {
		sum += st.size
	}
	first, last := s.delays[0], s.delays[len(s.delays)-1]
	drift := last.offset - first.offset
	return (drift-sum).Abs() < drift.Abs()/4 && time.Duration(len(steps))*stepWindow*3/2 <= last.at-first.at
}

func (s *segment) delay(sample int) time.Duration { return s.arrivals[sample] - s.samples[sample].Time }

// leastDelay returns that of samples[from:to].
func (s *segment) leastDelay(from, to int) time.Duration {
	least := time.Duration(math.MaxInt64)
	for i := from; i < to; i++ {
		least = min(least, s.delay(i))
	}
	return least
}

// findSteps returns at most maxListed steps. Jitter and bursts are none, because they leave the least delay as it was.
func (s *segment) findSteps() (steps []step) {
	since := 0
	for i := 1; i < len(s.samples) && len(steps) < maxListed; i++ {
		jump := s.delay(i) - s.delay(i-1)
		if jump.Abs() < minStep/2 || s.arrivals[i] == 0 || s.arrivals[i-1] == 0 {
			continue
		}
		from, to := i-1, i+1
		for from > max(since, i-stepFrames) && s.arrivals[i-1]-s.arrivals[from-1] <= stepWindow {
			from--
		}
		for to < min(len(s.samples), i+stepFrames) && s.arrivals[to]-s.arrivals[i] <= stepWindow {
			to++
		}
		before := s.leastDelay(from, i)
		size := s.leastDelay(i, to) - before
		if size < 0 && s.advanceAt(i) < -size/2 { // the publisher has caught up, and its clock has not jumped
			continue
		}
		if size.Abs() >= minStep && reaches(jump, size/2) && reaches(s.delay(i)-before, size/2) &&
			!s.isReordering(from, i, to, size) {
			steps, since = append(steps, step{sample: i, at: s.arrivals[i], size: size}), i
		}
	}
	reports := s.reportedOffsets()
	for i := range steps {
		steps[i].verdict = s.judge(steps[i], reports)
	}
	return steps
}

// isReordering reports whether B-frames explain a change of the least delay from samples[from:at] to
// samples[at:to]. At a variable frame rate, the frames that precede them arrive early by varying
// times. A step of the clock also changes the delay of the B-frames themselves.
func (s *segment) isReordering(from, at, to int, change time.Duration) bool {
	var before, after []int
	for i := max(1, from); i < to; i++ {
		switch {
		case s.samples[i].Time >= s.samples[i-1].Time:
		case i < at:
			before = append(before, i)
		default:
			after = append(after, i)
		}
	}
	return len(before) > 0 && len(after) > 0 && !reaches(median(after, s.delay)-median(before, s.delay), change/2)
}

// advanceAt returns the time from the samples before i to the others. It is negative among B-frames,
// and where the clock jumps back.
func (s *segment) advanceAt(i int) time.Duration {
	before, after := s.samples[max(0, i-maxReorder):i], s.samples[i:min(len(s.samples), i+maxReorder)]
	return slices.Min(timesOf(after)) - slices.Max(timesOf(before))
}

// groupStart returns the first sample from i on at which the video can be moved apart without
// separating B-frames from the frame that was sent before them and is shown after them.
func (s *segment) groupStart(i int) int {
	if slices.IsSorted(timesOf(s.samples[i:min(len(s.samples), i+2*maxReorder)])) {
		return i
	}
	for next := i; next < min(len(s.samples), i+maxReorder); next++ {
		if s.advanceAt(next) > 0 {
			return next
		}
	}
	return i
}

// reaches reports whether a change goes at least as far as another, in its direction.
func reaches(change, other time.Duration) bool {
	return other > 0 && change >= other || other < 0 && change <= other
}

// from returns the index of the first point at or after a time.
func (c curve) from(at time.Duration) int {
	return sort.Search(len(c), func(i int) bool { return c[i].at >= at })
}

// judge looks for a step in the reports.
func (s *segment) judge(st step, reports curve) verdict {
	first := reports.from(s.arrivals[st.sample-1] - reportLead)
	if first == 0 {
		return unreported
	}
	for _, p := range reports[first:max(first, reports.from(st.at+reportWindow))] {
		if reaches(p.offset-reports[first-1].offset, st.size/2) {
			return confirmed
		}
	}
	if observed := reports[len(reports)-1].at - st.at; observed >= reportWindow || s.Kind == spool.Video && observed >= videoReportWindow {
		return refuted
	}
	return unreported
}

// refuteQueued refutes the unreported steps of the publisher's other track after which this one was
// late too, but only for a while. That track may have ended before the queue was gone.
func (s *segment) refuteQueued(steps []step) {
	if len(steps) == 0 || len(s.delays) == 0 {
		return
	}
	persistent := persistentDelays(s.delays)
	for i, st := range steps {
		at := st.at + arrivalWindow
		if st.verdict == unreported && st.size > 0 && (s.delays.offsetAt(at)-persistent.offsetAt(at)-st.size).Abs() < st.size/4 {
			steps[i].verdict = refuted
		}
	}
}

// clockSteps returns the steps that the clock has made. others are those of the publisher's other track.
func (s *segment) clockSteps(steps, others []step) (kept []step) {
	bounds := []int{0}
	for _, st := range steps {
		bounds = append(bounds, st.sample)
	}
	bounds = append(bounds, len(s.samples))
	for i, st := range steps {
		shared := slices.IndexFunc(others, func(o step) bool {
			return (o.at-st.at).Abs() <= 2*stepWindow && reaches(o.size, st.size/2) && reaches(st.size, o.size/2)
		})
		switch {
		case st.verdict != unreported:
		case shared >= 0: // both tracks must move, or neither
			st.verdict = others[shared].verdict
		case s.lasts(st, bounds[i], bounds[i+2]):
			st.verdict = confirmed
		}
		if st.verdict == confirmed {
			kept = append(kept, st)
		}
	}
	return kept
}

// lasts reports whether the arrivals alone prove a step, which is the only one in samples[from:to].
func (s *segment) lasts(st step, from, to int) bool {
	isSettled := func(from, to int) bool { return to-from >= 5 && s.arrivals[to-1]-s.arrivals[from] >= stepWindow/2 }
	change := s.leastDelay(st.sample, to) - s.leastDelay(from, st.sample)
	return st.size.Abs() >= minUnreportedStep && isSettled(from, st.sample) && isSettled(st.sample, to) && reaches(change, st.size*3/4)
}

// applySteps moves the samples and the sync points.
func (s *segment) applySteps(steps []step) {
	starts := make([]int, 0, len(steps)+1)
	for _, st := range steps {
		starts = append(starts, s.groupStart(st.sample))
	}
	starts = append(starts, len(s.samples))
	slices.Sort(starts) // two steps in one group may have changed places
	var wanted, shift time.Duration
	for n, st := range steps {
		i, end := starts[n], starts[n+1]
		wanted += st.size
		advance := s.advanceAt(i) + wanted
		gap := advance - s.length(i-1)
		steps[n].size = wanted - shift
		if s.Kind == spool.Audio { // silence fills whole frames
			steps[n].size += max(0, gap.Round(s.silence())) - gap
		} else { // the frames keep their order
			steps[n].size += max(0, time.Millisecond-advance)
		}
		for shift += steps[n].size; i < end; i++ {
			s.samples[i].Time += shift
		}
		hole := spool.Hole{Before: starts[n], Reason: spool.Jump, Wall: st.at}
		if st.at-s.arrivals[st.sample-1] >= s.spacing+minStep/2 && gap >= minStep/2 {
			hole.Reason = spool.Paused
		}
		if at, explained := slices.BinarySearchFunc(s.Holes, hole, func(a, b spool.Hole) int { return a.Before - b.Before }); !explained {
			s.Holes = slices.Insert(s.Holes, at, hole)
		}
	}
	// The recorder has closed larger jumps back, but the sync points may not have followed.
	for _, h := range s.Holes {
		if h.Reason == spool.Jump && h.Before > 0 && h.Before < len(s.samples) {
			steps = append(steps, step{sample: h.Before, at: s.arrivals[h.Before]})
		}
	}
	if len(steps) > 0 {
		slices.SortStableFunc(steps, func(a, b step) int { return a.sample - b.sample })
		s.correctSyncs(steps)
	}
}

// correctSyncs makes the sync points agree with the moved samples. The node's mapping of the clock
// follows a step only with the next report, and without reports perhaps never.
func (s *segment) correctSyncs(steps []step) {
	var shift time.Duration
	var settled *time.Duration // the last reported offset that is certain
	next := 0
	for i := range s.Syncs {
		sync := &s.Syncs[i]
		for ; next < len(steps) && steps[next].at <= sync.Wall; next++ {
			shift += steps[next].size
		}
		isNear := next > 0 && sync.Wall-steps[next-1].at < reportWindow || next < len(steps) && s.arrivals[steps[next].sample-1]-sync.Wall < reportLead
		offset := sync.Wall - s.ticks(sync.Clock) - shift
		switch {
		case !sync.Reported && next > 0:
			to := max(1, sort.Search(len(s.arrivals), func(n int) bool { return s.arrivals[n] > sync.Wall }))
			offset, sync.Delay = s.leastDelay(max(0, to-stepFrames), to), 0
		case !sync.Reported:
		case isNear && settled != nil && (offset-*settled).Abs() >= minStep/2:
			offset = *settled
		case !isNear, settled != nil:
			settled = &offset
		}
		sync.Clock = int64(math.Round((sync.Wall - offset).Seconds() * float64(s.Track.Rate)))
	}
}
