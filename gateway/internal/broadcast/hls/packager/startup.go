package packager

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// maxStartup bounds the wait for keyframes and rungs before the first part.
	maxStartup = 14 * time.Second
	// trackWait is how long the start waits for announced video, and for the first audio.
	trackWait = 3 * time.Second
	// resumeWait is how long the first part after a handover waits for pictures. Players
	// have about a second of media left.
	resumeWait = 400 * time.Millisecond
	// keyframeAnswer is how soon a publisher that honours keyframe requests answers.
	keyframeAnswer = time.Second
	// staticAfter is the pause after which video is not expected to reveal its GOP.
	staticAfter = 2 * time.Second
	// minStartupBytes is how much video may wait for the start whatever the allowance.
	minStartupBytes = 4 << 20
)

// tryStart begins the first segment once the renditions and the target duration are known.
// Neither can change for players that have read the playlists.
func (p *pipeline) tryStart(now time.Duration) error {
	waited := now - p.launched
	if int64(p.queuedBytes()) > max(p.queues.Allowance(), minStartupBytes) {
		waited = maxStartup // only the start drains the queues
	}
	if p.resumed {
		if waited < resumeWait && slices.ContainsFunc(p.slots, func(s *slot) bool { return s.target != nil && len(s.frames) == 0 }) {
			return nil
		}
		p.start(p.muxer.at, p.muxer.window.target)
		return nil
	}
	for _, s := range p.slots {
		s.dropAnsweredGOP()
	}
	if waited < maxStartup && p.awaitsTracks(now) {
		return nil
	}
	if err := p.checkTracks(); err != nil {
		return err
	}
	at, longest := time.Duration(0), time.Duration(0)
	for _, s := range p.slots {
		length, known := p.measureGOP(s, now)
		if !known && waited < maxStartup {
			return nil
		}
		longest = max(longest, length)
		if len(s.Times) > 0 {
			at = max(at, s.Times[0])
		}
	}
	if at == 0 {
		at = p.launched
	}
	if longest > minTarget-targetMargin && p.rungs.available() && !p.rungs.longGOP && waited < maxStartup {
		p.rungs.longGOP, p.refreshed = true, 0
		return nil
	}
	target := (longest + p.muxer.margin() + time.Second - 1).Truncate(time.Second)
	p.start(at, min(max(target, minTarget), maxTarget))
	return nil
}

// dropAnsweredGOP drops a long cached GOP that the first keyframe request has ended. A browser
// sends keyframes on request only, so the age of the cached one means nothing.
func (s *slot) dropAnsweredGOP() {
	if at, ok := s.keyBetween(s.since-cutTolerance, s.since+keyframeAnswer); ok && s.current != nil && at-s.Times[0] > minTarget-targetMargin {
		s.startAt(at)
		s.current.longGOPs = 0
	}
}

// awaitsTracks reports whether a track that belongs in the multivariant playlist is missing.
func (p *pipeline) awaitsTracks(now time.Duration) bool {
	switch prog := &p.program; {
	case prog.Publication == "":
		return true
	case now-p.launched < trackWait && (prog.ExpectsVideo && len(prog.Sources) == 0 || p.muxer.audio != nil && p.muxer.audio.Newest == 0):
		return true
	case prog.Muted, p.rungs.tooSmall() && now-p.rungs.missingSince >= trackWait:
		return false
	default:
		return p.rungs.pending(prog, now) || p.rungs.available() && len(p.slots) == 0
	}
}

// checkTracks returns ErrUnsupported if HLS cannot carry the program. It adds a black rendition
// for video that has no layer yet.
func (p *pipeline) checkTracks() error {
	prog := &p.program
	for _, s := range p.slots {
		if len(p.slots) == 1 && s.target != nil && s.target.err != nil {
			return fmt.Errorf("%w: %w", ErrUnsupported, s.target.err)
		}
	}
	switch {
	case len(p.slots) > 0:
		return nil
	case len(prog.Sources) == 0 && prog.VideoCodec != "", len(prog.Sources) > 0 && p.rungs.available() && (prog.Muted || p.rungs.tooSmall()):
		return p.addSlot(&rendition{Name: "source", Codec: p.blackCodec()})
	case len(prog.Sources) == 0 && p.pacer != nil:
		return nil
	case len(prog.Sources) == 0 && prog.HasAudio():
		return fmt.Errorf("%w: the audio is %s, which needs ffmpeg; install ffmpeg on the node, or publish Opus", ErrUnsupported, cmp.Or(prog.AudioCodec, "AAC at another rate than 44.1 or 48 kHz"))
	case len(prog.Sources) == 0:
		return ErrNotLive
	case p.rungs.last.Detail != "":
		return fmt.Errorf("%w: the video is %s, which has to be transcoded; publish H264 instead, or fix this: %s", ErrUnsupported, prog.Sources[0].Codec, p.rungs.last.Detail)
	}
	return fmt.Errorf(`%w: the video is %s; publish H264, or set the room's "transcode" to "auto"`, ErrUnsupported, prog.Sources[0].Codec)
}

// blackCodec returns the codec in which players will get the video that has no layer yet.
func (p *pipeline) blackCodec() string {
	if !cmaf.Carries(p.program.VideoCodec) || p.cfg.CanTranscode != nil && p.cfg.CanTranscode(p.program.Publication) {
		return frames.H264
	}
	return p.program.VideoCodec
}

// measureGOP returns the length of the longest segment that a slot's frames make. known is
// false while more frames would tell more, or while the slot is catching up with the source.
func (p *pipeline) measureGOP(s *slot, now time.Duration) (length time.Duration, known bool) {
	if s.blank || s.target == nil || s.target.err != nil {
		return 0, true
	}
	if len(s.frames) == 0 { // a layer without frames joins later
		return 0, now-s.since >= trackWait && slices.ContainsFunc(p.slots, func(o *slot) bool { return len(o.frames) > 0 })
	}
	if now-s.Delivered >= staticAfter {
		return 0, true
	}
	if s.derived && (p.rungs.longGOP || slices.ContainsFunc(p.slots, func(o *slot) bool { return !o.derived })) {
		known = true // its keyframes come every 2 s, or with those of a slot that is measured
	} else {
		for start := s.Times[0]; ; known = true {
			end, ok := s.keyBetween(start+minSegment, s.Newest)
			if !ok {
				length = max(length, s.Newest-start)
				break
			}
			length, start = max(length, end-start), end
		}
	}
	caughtUp := now-s.since >= trackWait || !slices.ContainsFunc(p.slots, func(o *slot) bool { return o.Newest > s.Newest+maxRungSkew })
	return length, (known || length >= maxTarget || s.bytes > maxQueueBytes/2) && caughtUp
}

func (p *pipeline) start(at, target time.Duration) {
	p.started = true
	p.muxer.window.update(func() {
		p.register()
		p.muxer.window.target = target
		if !p.resumed {
			for _, s := range p.slots {
				p.muxer.window.holdBack = max(p.muxer.window.holdBack, holdBackFor(s.Times))
			}
		}
		p.muxer.begin(at)
	})
}
