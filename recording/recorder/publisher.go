package recorder

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/spool"
)

// publisher records one session, or its audio and one of its layers. It is owned by the
// recorder's goroutine, except for writer, which the disk's write goroutine owns.
type publisher struct {
	r            *Recorder
	head         spool.Head
	writer       *spool.Writer
	audio, video *input
	next         *input   // replaces video once it has a frame
	lostStream   int      // ID of the stream that has the holes of audio without a track, or 0
	hadOriginal  bool     // audio reads the original
	written      bool     // a frame was passed to the disk
	missed       bool     // a frame that should have been recorded was lost
	droppedKinds []string // see addDroppedTrack
}

// follow updates the inputs to the session's current tracks.
func (p *publisher) follow(o *sfu.Offer, now time.Time) {
	audio, video := p.selectTracks(o)
	if p.next != nil && p.next.track != video {
		p.next.stop()
		p.next = nil
	}
	if p.video != nil && !slices.Contains(o.Tracks, p.video.track) {
		p.closeInput(p.video, now)
		p.video, p.next = p.next, nil
	}
	switch {
	case p.video == nil:
		p.video = p.open(video, o, time.Time{}, now)
	case p.video.track != video && p.next == nil:
		p.next = p.open(video, o, p.video.clock.arrived, now)
	}
	if p.audio == nil || p.audio.track != audio {
		p.closeInput(p.audio, now)
		since := p.r.cfg.Since // start the audio where the video starts
		if p.video != nil && !p.video.firstArrival.IsZero() && p.video.firstArrival.Before(since) {
			since = p.video.firstArrival
		}
		if p.hadOriginal && o.Original == nil { // the buffer of the other track repeats it
			since = now
		}
		p.hadOriginal = audio != nil && audio == o.Original
		p.audio = p.open(audio, o, since, now)
	}
}

// selectTracks returns the tracks to record. Among simulcast layers it selects the one
// named by p.head.RID, or else the best active one. Derived layers are never recorded.
func (p *publisher) selectTracks(o *sfu.Offer) (audio, video *sfu.Track) {
	active := false
	for _, track := range o.Tracks {
		switch offer := track.Offer(); {
		case offer.Kind == spool.Audio:
			audio = track
		case active, offer.Derived, p.head.RID != "" && offer.Layer.RID != p.head.RID:
		case video == nil, offer.Layer.Active, p.video != nil && p.video.track == track:
			video, active = track, offer.Layer.Active
		}
	}
	if p.r.cfg.OriginalAudio && o.Original != nil {
		audio = o.Original
	}
	return audio, video
}

// open returns an input for track, or nil if track is nil or cannot be recorded.
func (p *publisher) open(track *sfu.Track, o *sfu.Offer, since, now time.Time) *input {
	if track == nil {
		return nil
	}
	in, err := p.r.open(p.head, track, o, since, now)
	if err != nil {
		p.r.omit(fmt.Errorf("a track of %s is not recorded: %w", p.head.Publication, err))
	}
	return in
}

// step passes the new frames to the disk.
func (p *publisher) step(now time.Time) {
	for _, in := range []*input{p.audio, p.video, p.next} {
		if in != nil {
			in.pull(now)
		}
	}
	if p.next != nil && len(p.next.run.Units) > 0 {
		p.closeInput(p.video, now)
		p.video, p.next = p.next, nil
	} else if p.next != nil {
		p.next.run.Holes = nil // the current layer covers that time
	}
	p.write(now, p.video, p.audio)
}

// closeInput closes an input, which may be nil, and writes its remaining frames.
func (p *publisher) closeInput(in *input, now time.Time) {
	if in != nil {
		in.close(now)
		p.write(now, in)
	}
}

func (p *publisher) write(now time.Time, inputs ...*input) {
	var runs []spool.Run
	for _, in := range inputs {
		if in == nil {
			continue
		}
		if run, ok := in.take(now); ok {
			runs = append(runs, run)
			p.written = p.written || len(run.Units) > 0
			p.missed = p.missed || slices.ContainsFunc(run.Holes, func(h spool.Hole) bool { return !h.Reason.Harmless() })
		}
	}
	if len(runs) > 0 {
		p.r.disk.put(job{writer: p.writer, runs: runs})
	}
}

// awaitsKeyframe reports whether an unmuted video track has yet to produce its first
// frame.
func (p *publisher) awaitsKeyframe() bool {
	return p.video != nil && p.video.run.Track == nil && p.video.cause != spool.Muted
}

// end writes the remaining frames and queues the closing of the file.
func (p *publisher) end(now time.Time) {
	for _, in := range []*input{p.audio, p.video, p.next} {
		if in != nil {
			in.close(now)
		}
	}
	p.write(now, p.video, p.audio)
	p.r.disk.put(job{writer: p.writer})
	if p.missed && !p.written { // there is no file to record the holes in
		p.r.omit(fmt.Errorf("%s was on air, but not one frame of it could be recorded", p.head.Publication))
	}
}
