package finisher

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/recording/spool"
)

// A change of audio starts a new part at any picture, but a picture decodes only in the part that has
// its keyframe. So the new part repeats the start of that group of pictures (GOP).

const (
	// maxRepeats limits the parts that repeat one GOP, so that a publisher cannot multiply its size.
	maxRepeats = 2
	// minRemainder is the shortest rest of a GOP for which a part repeats it. When audio changes at a
	// keyframe, the recorder's next write takes the few pictures before that into the new file.
	minRemainder = 250 * time.Millisecond
)

// gopRange is the frames that a file has of one GOP.
type gopRange struct {
	part   int
	file   *spool.File
	stream *spool.Stream
	count  int
	length time.Duration
}

// keepGOPsWhole makes the video of each part begin with a keyframe. It returns the parts that still have frames.
func keepGOPsWhole(files []*spool.File, parts [][]*spool.File) [][]*spool.File {
	partOf := make(map[*spool.File]int)
	for i, part := range parts {
		for _, f := range part {
			partOf[f] = i
		}
	}
	var gops [][]gopRange          // the last one that begins in each file
	latest := make(map[[2]int]int) // index in gops, by leg and stream
	eachStream(files, func(f *spool.File, s *spool.Stream) {
		if s.Kind != spool.Video || !hasFrames(s) {
			return
		}
		rangeOf := func(frames []spool.Frame) gopRange {
			return gopRange{partOf[f], f, s, len(frames), spool.Ticks(frames[len(frames)-1].Time-frames[0].Time, s.Track.Rate)}
		}
		id := [2]int{f.Leg, s.ID}
		first, last := outerKeyframes(s.Frames)
		if i, ok := latest[id]; ok {
			inheritSize(s, gops[i][len(gops[i])-1].stream)
			if first > 0 {
				gops[i] = append(gops[i], rangeOf(s.Frames[:first]))
			}
		}
		if last >= 0 {
			latest[id] = len(gops)
			gops = append(gops, []gopRange{rangeOf(s.Frames[last:])})
		}
	})
	for _, gop := range gops {
		completeGOP(gop, parts)
	}
	for i := range parts {
		parts[i] = slices.DeleteFunc(parts[i], func(f *spool.File) bool { return !slices.ContainsFunc(f.Streams, hasFrames) })
	}
	return slices.DeleteFunc(parts, func(part []*spool.File) bool { return len(part) == 0 })
}

// outerKeyframes returns the indexes of the first and the last keyframe, or len(frames) and -1.
func outerKeyframes(frames []spool.Frame) (first, last int) {
	first, last = len(frames), -1
	for i, f := range frames {
		if f.Key {
			first, last = min(first, i), i
		}
	}
	return first, last
}

// inheritSize starts a stream with the last size of the one that it continues.
func inheritSize(s, before *spool.Stream) {
	if len(before.Sizes) > 0 {
		size := before.Sizes[len(before.Sizes)-1]
		size.From = 0
		s.Sizes = slices.Insert(s.Sizes, 0, size)
	}
}

// completeGOP repeats the start of a GOP in each later part that it reaches. Beyond the limits for that,
// it moves the rest of the GOP into the last part that has its start.
func completeGOP(gop []gopRange, parts [][]*spool.File) {
	var remainder time.Duration
	for _, r := range gop {
		remainder += r.length
	}
	part, repeats := gop[0].part, 0
	for i, r := range gop {
		switch {
		case r.part == part:
		case repeats < maxRepeats && remainder >= minRemainder:
			part, repeats = r.part, repeats+1
			for _, earlier := range slices.Backward(gop[:i]) {
				_, tail := splitStream(earlier.stream, len(earlier.stream.Frames)-earlier.count)
				repeated := *earlier.file
				repeated.Streams = []*spool.Stream{&tail}
				parts[part] = slices.Insert(parts[part], 0, &repeated)
			}
		default:
			repeats = maxRepeats // the ranges no longer describe their streams
			head, tail := splitStream(r.stream, r.count)
			moved := *r.file
			*r.stream, moved.Streams, moved.Whole = tail, []*spool.Stream{&head}, moved.Whole || hasFrames(&tail)
			parts[part] = append(parts[part], &moved)
		}
		remainder -= r.length
	}
}

// splitStream divides a video stream before frame n. Spool files do not count the packets of
// each frame, so those are divided in proportion.
func splitStream(s *spool.Stream, n int) (head, tail spool.Stream) {
	head, tail = sliceStream(s, 0, n), sliceStream(s, n, len(s.Frames))
	head.Packets = s.Packets * int64(n) / int64(len(s.Frames))
	tail.Packets = s.Packets - head.Packets
	for _, h := range s.Holes {
		if n > 0 && h.Before <= n {
			head.Holes = append(head.Holes, h)
		} else {
			h.Before -= n
			tail.Holes = append(tail.Holes, h)
		}
	}
	return head, tail
}

// sliceStream returns s.Frames[from:to] with their sync points, sizes and rotations.
func sliceStream(s *spool.Stream, from, to int) spool.Stream {
	if from == to {
		return spool.Stream{Origin: s.Origin}
	}
	out := spool.Stream{Origin: s.Origin, Track: s.Track, Frames: s.Frames[from:to], First: s.First, Last: s.Last}
	first, last := 0, len(s.Syncs)-1
	for first < last && s.Syncs[first].Clock < s.Frames[from].Time {
		first++
	}
	for last > first && s.Syncs[last-1].Clock >= s.Frames[to-1].Time {
		last--
	}
	out.Syncs = s.Syncs[first : last+1]
	for _, size := range s.Sizes {
		if size.From < to {
			size.From = max(0, size.From-from)
			out.Sizes = append(out.Sizes, size)
		}
	}
	for i, turn := range s.Turns {
		begin, end := max(turn.From, from), to
		if i+1 < len(s.Turns) {
			end = min(end, s.Turns[i+1].From)
		}
		if begin >= end {
			continue
		}
		out.Turns = append(out.Turns, spool.Turn{From: begin - from, Rotation: turn.Rotation})
		if k := turn.Rotation/90 - 1; k >= 0 && k < len(out.Rotated) {
			out.Rotated[k] += end - begin
		}
	}
	return out
}
