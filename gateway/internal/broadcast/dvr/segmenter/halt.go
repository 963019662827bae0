package segmenter

import "time"

// When a browser's microphone stalls, so do the timestamps of its audio. What follows looks like audio
// that is late, until a sender report tells the two apart. Package ingest has repaired continuous tracks.
const (
	// minHalt is the shortest stall that is examined. The video follows a shorter one gradually.
	minHalt = 200 * time.Millisecond
	// reportWait exceeds the interval of a browser's sender reports for audio.
	reportWait = 8 * time.Second
	// maxHeldFrames covers reportWait.
	maxHeldFrames = 1000
)

// resolveHalt moves the audio past a halt of its clock, if there was one before the first of some frames.
// It returns false while that is undecided. video may be nil.
func (a *audioTrack) resolveHalt(batch []frame, video *input, now time.Duration) bool {
	in, first, last := a.input, batch[0], batch[len(batch)-1]
	halt := first.arrived - first.media - a.delay
	if in.isContinuous || !in.clock.started || halt < minHalt || first.media < in.clock.newest || video == nil || !video.clock.started {
		return true
	}
	reported := in.clock.zero - in.clock.offset - (video.clock.zero - video.clock.offset)
	remaining := last.arrived - last.media - a.delay
	isVideoLate := func(f frame) bool { return video.readUntil(f.arrived)-f.media-in.clock.offset < halt/2 }
	switch isOverdue := now-first.arrived >= reportWait || len(batch) >= maxHeldFrames; {
	case halt-remaining > minCatchUp, isVideoLate(first), isVideoLate(last): // a backlog
	case (reported-halt).Abs() < minHalt/2 && now-first.arrived >= stepAfter: // by then a backlog has shown
		a.timeline.move(in, reported)
	case !isOverdue && !in.isFlushed:
		a.timeline.leader = video // which would otherwise follow the audio's next report
		a.timeline.move(video, 0)
		return false
	case !isOverdue || !in.clock.isReported || reported > halt/2: // no report has contradicted the arrivals
		a.timeline.move(in, min(halt, remaining))
	}
	return true
}

// isHeld reports whether frames wait for resolveHalt or awaitsReports.
func (a *audioTrack) isHeld() bool { return a.input != nil && len(a.input.batch) > 0 }

// heldSize returns the bytes of those frames.
func (a *audioTrack) heldSize() (size int) {
	if a.input != nil {
		for _, f := range a.input.batch {
			size += f.size()
		}
	}
	return size
}
