package segmenter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// refresh adapts the inputs to the room's program and settings.
func (s *segmenter) refresh(ctx context.Context) error {
	epoch := s.inputs.epoch
	switch gone, deleted := s.follower.Gone(); {
	case deleted, s.isMisdated():
		return errEnded
	case gone:
		return errClosed
	}
	next, settings, now := playout.ReadProgram(s.follower, ""), s.cfg.Settings(), s.now()
	if s.changesAudioCodec(&next) {
		return errEnded
	}
	s.refreshed, s.inputs.session = now, next.Session
	s.inputs.isFresh = time.Since(next.Since) < freshAge && !next.Since.Before(s.cfg.Since) && !next.Since.Before(settings.Erased) &&
		(!s.program.Live[next.Publication] || next.Publication == s.program.Publication)
	s.inputs.audioSince = slices.MaxFunc([]time.Time{s.stepped, s.cfg.Since}, time.Time.Compare)
	if s.inputs.isFresh && s.onAir == "" {
		s.inputs.audioSince = slices.MaxFunc([]time.Time{next.Since.Add(-pollInterval), s.cfg.Since}, time.Time.Compare)
	}
	if epoch.Add(s.video.main.stillSince).Before(settings.Erased) {
		s.video.main.still = playout.Still{}
	}
	if in := s.audio.input; in != nil && !in.reads(cmp.Or(next.Original, next.Audio)) {
		in.flush() // while its video is there to compare with
	}
	if err := s.assignVideo(ctx, &next, settings.Transcode); err != nil {
		return err
	}
	if err := s.assignAudio(ctx, &next); err != nil {
		return err
	}
	wasLive := s.isLive()
	s.program, s.onAir = next, cmp.Or(next.Publication, s.onAir)
	switch isLive := s.isLive(); {
	case isLive && !wasLive:
		s.muxer.onAir = max(s.timeline.present(now), s.muxer.offAir)
	case wasLive && !isLive && (s.hasBegun || s.reached() > 0):
		s.begin()
		s.muxer.offAir, s.muxer.onAir = s.alignEnds(), 0
	case !isLive && s.generation != "" && (!s.hasBegun || now-s.lastLive >= settings.ReconnectWindow):
		return errEnded
	}
	if wasLive || s.isLive() {
		s.lastLive = now
	}
	return nil
}

// changesAudioCodec reports whether a program's audio would be stored in another codec than the
// generation has. Few players follow such a change within a playlist.
func (s *segmenter) changesAudioCodec(p *playout.Program) bool {
	a := &s.audio
	if !a.keepsOpus || !a.exists() || p.Original == nil && p.AudioCodec == "" {
		return false
	}
	return hasOpus(p) != (a.format.Track.Codec == frames.Opus)
}

// hasOpus reports whether the audio that DVR reads of a program is Opus.
func hasOpus(p *playout.Program) bool {
	return p.Original == nil && strings.EqualFold(p.AudioCodec, frames.Opus)
}

// isLive reports whether the room has a program. A second publication can leave it without one
// while the first is still live, which counts too.
func (s *segmenter) isLive() bool { return s.program.Publication != "" || s.program.Live[s.onAir] }

// isMisdated reports whether the clock was set, or the machine has slept, during the generation.
// Dates follow the monotonic clock, so new video would expire early or stay hidden.
func (s *segmenter) isMisdated() bool {
	return (time.Since(s.wallEpoch) - s.now()).Abs() > maxDateError
}

func (s *segmenter) assignVideo(ctx context.Context, p *playout.Program, transcodes bool) error {
	v := &s.video
	if in := v.current; len(p.Sources) > 0 && p.Sources[0].BFrames && in.reads(p.Sources[0].Track) && v.main.Depth == 0 && in.clock.newest > shortWait {
		s.transcoding.misordered = p.Session
	}
	candidates, others, err := s.transcoding.layers(p, transcodes, v.main.Last.At > 0)
	if err != nil {
		return err
	}
	if in := cmp.Or(v.target, v.current); in != nil && in.err != nil {
		return fmt.Errorf("%w: %w", ErrUnsupported, in.err)
	}
	hasEnded := false
	for in := range v.all {
		if !p.Offered[in.track] {
			in.flush()
			hasEnded = true
		}
	}
	if hasEnded || p.Session != s.program.Session {
		s.deliver(ctx)
	}
	v.assign(candidates, others)
	if v.isOver(p, s.now()) {
		v.current.close()
		v.current = nil
	}
	switch {
	case v.main.Last.At > 0:
	case len(candidates) > 0:
		v.main.like = frames.Track{Codec: candidates[0].Codec, Width: candidates[0].Width, Height: candidates[0].Height}
	case cmaf.Carries(p.VideoCodec):
		v.main.like.Codec = p.VideoCodec
	case p.VideoCodec != "" || len(p.Sources) > 0:
		v.main.like.Codec = frames.H264
	}
	return nil
}

func (s *segmenter) assignAudio(ctx context.Context, p *playout.Program) error {
	a, track := &s.audio, cmp.Or(p.Original, p.Audio)
	if !a.input.reads(track) {
		next := s.inputs.open(track)
		if a.input != nil {
			s.deliver(ctx)
			s.silenced.AddEncoder(a.input.track.Backlog())
			a.input.close()
		}
		a.input = next
		if next != nil && s.hasBegun && !a.exists() { // no other audio has taken the place of its first frames
			next.isFresh = true
		}
	}
	switch {
	case a.exists() || track == nil && p.AudioCodec == "":
	case p.Original != nil:
		a.expect(ctx, playout.AACTrack(p.OriginalFormat))
	case hasOpus(p):
		a.expect(ctx, playout.OpusTrack())
	case a.converter.isAvailable(ctx):
		a.expect(ctx, playout.AACTrack(playout.DefaultAAC()))
	case !p.ExpectsVideo && !s.video.main.exists():
		return fmt.Errorf("%w: the audio is %s, which needs ffmpeg; install ffmpeg on the node, or publish Opus", ErrUnsupported, p.AudioCodec)
	}
	return nil
}
