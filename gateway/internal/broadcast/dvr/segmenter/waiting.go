package segmenter

import (
	"cmp"
	"context"
	"time"
)

// wait decides for how long a track's frames are waited for.
type wait struct {
	input   *input
	reached time.Duration // the track's newest frame
	expired bool          // filler has taken the place of the frames after that
}

// update reports whether the track is worth maxWait. isDue is false if it is muted or absent.
func (w *wait) update(in *input, reached time.Duration, isDue bool) bool {
	if in != w.input || reached != w.reached || !isDue {
		*w = wait{input: in, reached: reached}
	}
	return isDue && !w.expired
}

// reached returns the time of the publisher's newest frame, or 0 before the first.
func (s *segmenter) reached() time.Duration { return max(s.video.main.reached, s.audio.reached) }

// write fills the holes that are certain, and writes what is ready. With mustHurry it waits only briefly for
// a track, and drops the other layers.
func (s *segmenter) write(ctx context.Context, now time.Duration, mustHurry bool) {
	p, video, audio := &s.program, &s.video.main, &s.audio
	hasVideo := len(p.Sources) > 0 || p.VideoCodec != ""
	awaitsVideo := s.videoWait.update(cmp.Or(s.video.target, s.video.current), video.reached, hasVideo && !p.Muted)
	awaitsAudio := s.audioWait.update(audio.input, audio.reached, audio.exists() && (audio.input != nil || p.AudioCodec != "") && !p.AudioMuted)
	proven := s.timeline.present(now)
	if awaitsVideo || awaitsAudio {
		proven -= maxStall
	}
	proven = max(proven, s.reached())
	overdue := func(isAwaited bool) time.Duration {
		if isAwaited && !mustHurry {
			return proven - maxWait
		}
		return proven - shortWait
	}
	video.isBlank = video.isBlank || p.Muted
	if !s.hasBegun && (proven-s.firstTime() < maxAudioLead || audio.isHeld()) && !mustHurry {
		return
	}
	s.begin()
	if until := overdue(awaitsVideo); video.exists() && video.end < until {
		s.videoWait.expired, video.isBlank = true, video.isBlank || s.video.current == nil
		video.fill(until)
	}
	if until := overdue(awaitsAudio); audio.exists() && !audio.isHeld() && audio.end < until {
		s.audioWait.expired = true
		audio.fill(ctx, until)
	}
	if !mustHurry {
		s.muxer.advance(overdue(true))
		return
	}
	s.muxer.advance(proven + maxWait)
	for _, l := range s.video.layers {
		l.drop(len(l.frames))
		l.format = nil
	}
}

// firstTime returns the time of the first frame. It ignores audio that is long before the video.
func (s *segmenter) firstTime() time.Duration {
	if times := s.video.main.Times; len(times) > 0 {
		return min(times[0], max(cmp.Or(s.audio.first, times[0]), times[0]-maxAudioLead))
	}
	return cmp.Or(s.audio.first, timelineStart)
}

// begin sets the start of the first piece, unless that has been done.
func (s *segmenter) begin() {
	if s.hasBegun {
		return
	}
	start, video := s.firstTime()-shortest, &s.video.main // dates are rounded, and a clip of the span must have the first frame
	date := s.inputs.epoch.Add(start + s.timeline.lag())
	// A publisher's first burst must not be dated before an erasure or into the previous span.
	if date.Before(s.cfg.Since) && (len(video.frames) == 0 || !s.inputs.epoch.Add(video.frames[0].arrived).Before(s.cfg.Since)) {
		date = s.cfg.Since
	}
	if date.Before(s.cfg.Earliest) {
		date = s.cfg.Earliest
	}
	s.hasBegun, s.muxer.last.Position, s.muxer.last.Date = true, start, date
	video.end, s.audio.end = cmp.Or(video.end, start), cmp.Or(s.audio.end, start)
}

// alignEnds extends the video to the end of the audio, and returns that of both.
func (s *segmenter) alignEnds() time.Duration {
	video := &s.video.main
	if !video.exists() {
		return s.audio.end
	}
	video.extendTo(s.audio.end)
	return video.end
}
