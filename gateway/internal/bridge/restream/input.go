package restream

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// An input keeps the publisher's frame intervals until its times are this far from the SFU's
// estimate. Between keyframes it follows by a share of each interval, because a step could reorder B-frames.
const (
	maxDrift      = 10 * time.Millisecond
	maxDriftInGOP = 200 * time.Millisecond
	slewShare     = 10
)

// frame is a frame of an input, on the timeline.
type frame struct {
	from        *input // nil for black video
	track       *frames.Track
	timestamp   int64 // as in frameio.Frame
	packet      playout.PacketID
	at, arrived time.Duration
	key         bool
	gap         bool // frames before it are missing
	reordered   bool // it is shown before the previous frame
	backlog     bool // it arrived before its input or the connection began
	data        []byte
}

// input reads one track. Its fields belong to the pipeline's goroutine.
type input struct {
	track   *sfu.Track
	offer   sfu.TrackOffer // when it was opened
	opened  time.Duration
	session string // of the program's publisher when it was opened

	count    int  // of video frames
	reorders bool // one of them was reordered

	timestamp   int64         // of the last frame
	at, highest time.Duration // the time of that frame, and the latest since the keyframe
}

// place sets the time of the input's next frame.
func (in *input) place(f *frame, estimate time.Duration) {
	step := rtptime.Duration(f.timestamp-in.timestamp, int64(f.track.Rate))
	at := in.at + step
	if drift := (at - estimate).Abs(); in.at == 0 || drift > maxDriftInGOP || f.key && drift > maxDrift {
		at = estimate
	} else if drift > maxDrift && at > in.highest {
		limit := (at - in.highest) / slewShare
		at += min(max(estimate-at, -limit), limit)
	}
	if f.key || at > in.highest {
		in.highest = at
	}
	in.at, in.timestamp = at, f.timestamp
	f.at, f.reordered = at, step < 0 && !f.key
	f.backlog = f.arrived < in.opened
}

// inputs is the set of tracks being read.
type inputs struct {
	playout.Inputs[input]
	frames chan frame
}

// open returns the input of a track, and starts it if necessary. It returns nil for nil.
func (s *inputs) open(ctx context.Context, t *sfu.Track, session string) *input {
	if in := s.Find(t); in != nil || t == nil {
		return in
	}
	in := &input{track: t, offer: t.Offer(), opened: time.Since(s.Epoch), session: session}
	if err := s.Add(ctx, t, in, s.read); err != nil { // an unknown codec counts as a missing track
		return nil
	}
	return in
}

// read delivers a track's frames, at the SFU's estimates, until they end.
func (s *inputs) read(ctx context.Context, in *input, source playout.Frames) {
	for at, f := range source {
		select {
		case s.frames <- frame{
			from: in, track: f.Track, timestamp: f.Time, packet: playout.PacketOf(in.track, f.Time),
			at: at, arrived: f.Arrived.Sub(s.Epoch), key: f.Key, gap: f.Gap, data: f.Data,
		}:
		case <-ctx.Done():
		}
	}
}
