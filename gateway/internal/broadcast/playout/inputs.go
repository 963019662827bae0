package playout

import (
	"cmp"
	"context"
	"iter"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// An output switches from one video input to the next at a keyframe, within these limits.
const (
	// A switch may begin at a cached keyframe whose frames are up to this late. They are
	// shown in a rush, which is worth more if the picture would otherwise stand still.
	LateSwitch   = 500 * time.Millisecond
	LateRecovery = 3 * time.Second
	// MaxSwitchWait is how long the old program continues while the new one has no keyframe.
	MaxSwitchWait = 10 * time.Second
)

// Frames yields the frames of a track with their times on the timeline. Each has its Track set.
type Frames = iter.Seq2[time.Duration, frameio.Frame]

// Inputs is the set of tracks that an output reads. T is the output's state of one track.
// Only one goroutine may call its methods.
type Inputs[T any] struct {
	Epoch   time.Time
	Account *memory.Account // for the readers
	Audio   frameio.AudioOptions

	byTrack map[*sfu.Track]input[T]
	readers sync.WaitGroup
}

type input[T any] struct {
	state *T
	stop  func()
}

// Find returns the state of a track, or nil if the set does not have it.
func (s *Inputs[T]) Find(t *sfu.Track) *T { return s.byTrack[t].state }

// Add adds a track that the set does not have, and calls read on a new goroutine. The frames and
// read's context end when the track is removed. After an error of frameio.Tap, the set has the
// track, but read is not called.
func (s *Inputs[T]) Add(ctx context.Context, t *sfu.Track, state *T, read func(context.Context, *T, Frames)) error {
	if s.byTrack == nil {
		s.byTrack = make(map[*sfu.Track]input[T])
	}
	ctx, cancel := context.WithCancel(ctx) //nolint:gosec // the input keeps cancel, and calls it when it is dropped
	s.byTrack[t] = input[T]{state, cancel}
	r, err := frameio.TapWith(t, s.Account, s.Audio)
	if err != nil {
		return err
	}
	s.readers.Go(func() {
		defer r.Close()
		read(ctx, state, readFrames(ctx, s.Epoch, t, r))
	})
	return nil
}

// Retain removes the tracks for which used returns false.
func (s *Inputs[T]) Retain(used func(*T) bool) {
	for t, in := range s.byTrack {
		if !used(in.state) {
			in.stop()
			delete(s.byTrack, t)
		}
	}
}

// Close removes all tracks and waits for their goroutines.
func (s *Inputs[T]) Close() {
	s.Retain(func(*T) bool { return false })
	s.readers.Wait()
}

func readFrames(ctx context.Context, epoch time.Time, t *sfu.Track, r *frameio.Reader) Frames {
	return func(yield func(time.Duration, frameio.Frame) bool) {
		var track *frames.Track
		clock := NewFrameClock(epoch, t)
		for ctx.Err() == nil {
			f, err := r.Read(ctx)
			if err != nil {
				return
			}
			track = cmp.Or(f.Track, track)
			f.Track = track
			if !yield(clock.Next(f.Time, track.Rate), f) {
				return
			}
		}
	}
}
