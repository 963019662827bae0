package packager

import (
	"context"
	"log/slog"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// timelineStart is the time at which a generation starts. It leaves room for the cached
	// GOP, which is at most a minute old.
	timelineStart = 100 * time.Second

	keyframeRequestInterval = time.Second
)

// delivery is a frame on its way from an input to the packager's goroutine.
type delivery struct {
	frame
	from  *input
	audio *frames.Track // nil for video
	err   error         // instead of a frame: the video cannot be packaged
}

// input reads one track. Its fields belong to the packager's goroutine.
type input struct {
	track *sfu.Track

	err       error         // why its frames are dropped
	lastKey   time.Duration // 0 before the first
	longGOPs  int           // consecutive GOPs that did not fit the shortest target duration
	overlong  bool          // the current GOP is one of them
	requested time.Duration // when a keyframe was last requested
}

// observe measures the keyframe interval.
func (in *input) observe(f frame) {
	long := in.lastKey > 0 && f.at-in.lastKey > minTarget-targetMargin
	if long && !in.overlong {
		in.longGOPs, in.overlong = in.longGOPs+1, true
	}
	if f.key {
		if !long {
			in.longGOPs = 0
		}
		in.lastKey, in.overlong, in.err = f.at, false, nil
	}
}

// requestKeyframe asks the publisher for a keyframe, unless it was asked recently.
func (in *input) requestKeyframe(now time.Duration) {
	if now-in.requested >= keyframeRequestInterval {
		in.requested = now
		in.track.RequestKeyframe()
	}
}

// inputs is the set of tracks being read.
type inputs struct {
	playout.Inputs[input]
	log        *slog.Logger
	deliveries chan delivery // Account is charged for them
}

// open returns the input of a track, and starts it if necessary.
func (s *inputs) open(ctx context.Context, t *sfu.Track) *input {
	in := s.Find(t)
	if in == nil {
		in = &input{track: t}
		in.err = s.Add(ctx, t, in, s.read)
	}
	return in
}

// read delivers a track's frames until they end.
func (s *inputs) read(ctx context.Context, in *input, source playout.Frames) {
	var describer cmaf.Describer
	var current *cmaf.Format
	var formatErr error
	for at, f := range source {
		track := f.Track
		d := delivery{from: in, at: at, tick: f.Time, arrived: f.Arrived.Sub(s.Epoch), key: f.Key, data: f.Data}
		if track.Kind == "audio" {
			d.audio = track
		} else if f.Key { // the format can change only at a keyframe
			next, err := describer.Describe(track, f.Rotation)
			if err != nil && formatErr == nil {
				s.log.Warn("HLS cannot carry a video track", "error", err)
			}
			current, formatErr = next, err
		}
		d.format, d.err = current, formatErr
		s.Account.Add(int64(d.size()))
		select {
		case s.deliveries <- d:
		case <-ctx.Done():
			s.Account.Add(-int64(d.size()))
		}
	}
}
