package ingest

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	// maxHold is the longest that a smoother delays a frame.
	maxHold = 500 * time.Millisecond
	// A smoother's write blocks beyond this many frames of one track, or bytes of both.
	maxHeld, maxHeldBytes = 64, 4 << 20
	// holdWindow is how long late audio sets the delay, at least.
	holdWindow = 2 * time.Second
	// dueStep lets the frames of all streams share wake-ups.
	dueStep = 5 * time.Millisecond
)

// smoother undoes the bundling of audio in MPEG-TS, where ffmpeg sends up to 350 ms at once, and
// that much after its video. A browser would play such audio late, and take half a minute to delay
// the video as well. Both tracks leave evenly, as late as the most delayed recent audio.
type smoother struct {
	audio, video chan heldFrame
	account      *memory.Account
	running      sync.WaitGroup
	held         atomic.Int64  // bytes
	written      chan struct{} // signaled when held falls; capacity 1
	window       time.Time     // its start
	// The latest time at which the stream's clock showed 0, by the audio of this window and the last.
	zero, lastZero time.Time
}

type heldFrame struct {
	bridge.Frame
	due time.Time
}

// startSmoother calls write from one goroutine for each track.
func startSmoother(ctx context.Context, a *memory.Account, write func(bridge.Frame)) *smoother {
	s := &smoother{account: a, audio: make(chan heldFrame, maxHeld), video: make(chan heldFrame, maxHeld), written: make(chan struct{}, 1)}
	for _, queue := range []chan heldFrame{s.audio, s.video} {
		s.running.Go(func() {
			for f := range queue {
				_ = retry.Sleep(ctx, time.Until(f.due)) // the rest then follows at once
				a.Add(-int64(len(f.Data)))
				write(f.Frame)
				s.held.Add(-int64(len(f.Data)))
				select {
				case s.written <- struct{}{}:
				default:
				}
			}
		})
	}
	return s
}

func (s *smoother) write(f bridge.Frame) {
	now, queue := time.Now(), s.video
	if now.Sub(s.window) >= holdWindow {
		s.window, s.zero, s.lastZero = now, time.Time{}, s.zero
	}
	if !f.Format.Video {
		queue = s.audio
		if now.Add(-f.DTS).After(s.zero) {
			s.zero = now.Add(-f.DTS)
		}
	}
	hold := max(0, s.zero.Add(f.DTS).Sub(now), s.lastZero.Add(f.DTS).Sub(now))
	if s.held.Add(int64(len(f.Data))) > maxHeldBytes/2 || len(queue) > maxHeld/2 { // so that the queue shrinks before write blocks
		hold = 0
	}
	s.account.Add(int64(len(f.Data)))
	queue <- heldFrame{f, bridge.Align(now.Add(min(hold, maxHold)), dueStep)}
	for s.held.Load() > maxHeldBytes {
		<-s.written
	}
}

// close waits for the held frames.
func (s *smoother) close() {
	close(s.audio)
	close(s.video)
	s.running.Wait()
}
