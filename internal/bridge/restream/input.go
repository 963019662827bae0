package restream

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frameio"
	"github.com/sluicemedia/sluice/internal/media/playout"
	"github.com/sluicemedia/sluice/recording/frames"
	"github.com/sluicemedia/sluice/sfu"
)

// An input keeps the publisher's frame intervals until its times are this far from the SFU's
// estimate. Between keyframes it tolerates more, because a correction could reorder B-frames.
const (
	maxDrift      = 10 * time.Millisecond
	maxDriftInGOP = 200 * time.Millisecond
)

// frame is a frame of an input, on the timeline.
type frame struct {
	from        *input // nil for black video
	track       *frames.Track
	at, arrived time.Duration
	key         bool
	gap         bool // frames before it are missing
	reordered   bool // it is shown before the previous frame
	data        []byte
}

// input reads one track. Its fields belong to the pipeline's goroutine.
type input struct {
	track   *sfu.Track
	session string // of the program's publisher when it was opened
	close   func()

	count    int  // of video frames
	reorders bool // one of them was reordered
}

// inputs is the set of tracks being read.
type inputs struct {
	epoch   time.Time
	account *memory.Account
	frames  chan frame
	all     []*input
	wg      sync.WaitGroup
}

// open returns the input of a track, and starts it if necessary. It returns nil for nil.
func (s *inputs) open(ctx context.Context, t *sfu.Track, session string) *input {
	if t == nil {
		return nil
	}
	if i := slices.IndexFunc(s.all, func(in *input) bool { return in.track == t }); i >= 0 {
		return s.all[i]
	}
	r, err := frameio.Tap(t, s.account)
	if err != nil { // an unknown codec counts as a missing track
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	in := &input{track: t, session: session, close: cancel}
	s.all = append(s.all, in)
	s.wg.Go(func() {
		defer r.Close()
		s.read(ctx, in, r)
	})
	return in
}

// retain stops all inputs but the given ones.
func (s *inputs) retain(used ...*input) {
	s.all = slices.DeleteFunc(s.all, func(in *input) bool {
		if slices.Contains(used, in) {
			return false
		}
		in.close()
		return true
	})
}

// read delivers a track's frames until ctx ends.
func (s *inputs) read(ctx context.Context, in *input, r *frameio.Reader) {
	var track *frames.Track
	var at time.Duration
	var previous int64
	for first := true; ctx.Err() == nil; first = false {
		f, err := r.Read(ctx)
		if err != nil {
			return
		}
		if f.Track != nil {
			track = f.Track
		}
		step := rtptime.Duration(f.Time-previous, int64(track.Rate))
		at, previous = at+step, f.Time
		estimate := playout.TimeOf(s.epoch, in.track, f.Time, track.Rate)
		if drift := (at - estimate).Abs(); first || drift > maxDriftInGOP || f.Key && drift > maxDrift {
			at = estimate
		}
		select {
		case s.frames <- frame{from: in, track: track, at: at, arrived: f.Arrived.Sub(s.epoch), key: f.Key, gap: f.Gap, reordered: step < 0 && !f.Key, data: f.Data}:
		case <-ctx.Done():
		}
	}
}
