package finisher

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/spool"
)

// segment is one node's recording of one RTP stream, across all files of a part.
type segment struct {
	spool.Stream // without Frames
	head         spool.Head
	// The times of samples are RTP times at first, and times since the Unix epoch after
	// place.
	samples []frames.Sample
	lengths []time.Duration // duration of each audio sample; 0 if unknown
	spacing time.Duration   // typical interval between samples
	lag     time.Duration   // how far the part's clock is behind the node's at the start of the segment

	wires      []uint32        // timestamp of each sample as the publisher sent it, until that first jumps
	arrivals   []time.Duration // of each sample, since the Unix epoch; 0 if unknown
	delays     curve           // delay from timestamp to arrival, by arrival time; may be empty
	wrongClock int64           // see Track.WrongClock

	// samples[from:to] go into the part.
	from, to int
}

// segmentsOf joins the streams of one kind in the files.
func segmentsOf(files []*spool.File, kind string, torn spool.Reason) (all []*segment) {
	byID := make(map[[2]int]*segment)
	for i, f := range files {
		var s *segment
		for _, stream := range f.Streams {
			if stream.Kind != kind {
				continue
			}
			id := [2]int{f.Leg, stream.ID}
			s = byID[id]
			if s == nil {
				s = &segment{Origin: stream.Origin, head: f.Head}
				byID[id], all = s, append(all, s)
			}
			s.extend(stream, uint16(i))
		}
		if s != nil && !f.Whole {
			s.Holes = append(s.Holes, spool.Hole{Before: len(s.samples), Reason: torn})
		}
	}
	for _, s := range all {
		s.to, s.spacing = len(s.samples), spacing(s.samples)
	}
	return all
}

// extend appends one file's piece of the stream.
func (s *segment) extend(more *spool.Stream, source uint16) {
	for _, h := range more.Holes {
		h.Before += len(s.samples)
		s.Holes = append(s.Holes, h)
	}
	for _, size := range more.Sizes {
		size.From += len(s.samples)
		s.Sizes = append(s.Sizes, size)
	}
	for _, turn := range more.Turns {
		turn.From += len(s.samples)
		s.Turns = append(s.Turns, turn)
	}
	s.Rotated.Add(more.Rotated)
	if len(more.Frames) == 0 {
		return
	}
	if s.Track == nil {
		s.Track, s.First = more.Track, more.First
	}
	s.Last, s.Packets, s.Syncs = more.Last, s.Packets+more.Packets, append(s.Syncs, more.Syncs...)
	s.samples = slices.Grow(s.samples, len(more.Frames))
	toWire := more.Syncs[0].Wire - uint32(more.Syncs[0].Clock)
	for _, f := range more.Frames {
		s.wires = append(s.wires, uint32(f.Time)+toWire)
		s.samples = append(s.samples, frames.Sample{Time: s.ticks(f.Time), Offset: f.Offset, Size: f.Size, Source: source, Key: f.Key})
		s.arrivals = append(s.arrivals, f.Arrived)
		if s.Kind == spool.Audio {
			s.lengths = append(s.lengths, f.Duration)
		}
	}
}

func (s *segment) ticks(n int64) time.Duration { return spool.Ticks(n, s.Track.Rate) }

// maxReorder is an upper limit on the frames whose presentation order differs from
// their decoding order.
const maxReorder = 16

// first returns the earliest presentation time of the samples in the part.
func (s *segment) first() time.Duration {
	return slices.Min(timesOf(s.samples[s.from:min(s.to, s.from+maxReorder)]))
}

// last returns the latest presentation time of the samples in the part.
func (s *segment) last() time.Duration { return slices.Max(s.lastTimes()) }

// lastTimes returns the presentation times of the last maxReorder samples in the part.
func (s *segment) lastTimes() []time.Duration {
	return timesOf(s.samples[max(s.from, s.to-maxReorder):s.to])
}

// countAfter returns how many of lastTimes are after a time.
func (s *segment) countAfter(at time.Duration) int {
	return len(slices.DeleteFunc(s.lastTimes(), func(t time.Duration) bool { return t <= at }))
}

// completeUntil is like last, but leaves out the latest picture of reordered video. The B-frames that
// are shown before it may have been sent after the segment's end.
func (s *segment) completeUntil() time.Duration {
	times := s.lastTimes()
	latest := slices.Index(times, s.last())
	if latest == 0 || slices.IsSorted(times) {
		return s.last()
	}
	return slices.Max(times[:latest])
}

// end returns the time at which the last sample ends.
func (s *segment) end() time.Duration { return s.last() + s.length(s.to-1) }

// length returns the duration of sample i. Audio packets state their duration; for
// other samples it is the typical interval.
func (s *segment) length(i int) time.Duration {
	if s.Kind == spool.Audio {
		return cmp.Or(s.lengths[i], min(s.spacing, silenceDuration))
	}
	return s.spacing
}

func timesOf(samples []frames.Sample) []time.Duration {
	times := make([]time.Duration, len(samples))
	for i := range samples {
		times[i] = samples[i].Time
	}
	return times
}

// spacing returns the typical interval between samples. It uses the lower quartile
// instead of the median, because silence and static video make most intervals longer
// than a frame.
func spacing(samples []frames.Sample) time.Duration {
	times := timesOf(samples)
	slices.Sort(times)
	times = slices.Compact(times)
	if len(times) < 2 {
		return silenceDuration
	}
	for i := range times[1:] {
		times[i] = times[i+1] - times[i]
	}
	steps := times[:len(times)-1]
	slices.Sort(steps)
	return min(steps[len(steps)/4], time.Second)
}
