//go:build e2e && linux

package playout

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EAACAcrossFLVWrap feeds the encoder as if it had run for 2^31 ms.
func TestE2EAACAcrossFLVWrap(t *testing.T) {
	t.Parallel()
	const timelineStart = 100 * time.Second
	for _, path := range []string{recordingtest.Program(t), "/usr/bin/ffmpeg"}[:testwait.Size(1, 2)] {
		log, out := slog.New(slog.DiscardHandler), make(chan AudioFrame, aacQueue)
		e := &aacProcess{
			tool: ffmpeg.New(path, log), log: log, from: OpusTrack(), to: AACTrack(DefaultAAC()), origin: (1<<31 - 1000) * time.Millisecond,
			in: make(chan AudioFrame, aacQueue), emit: func(f AudioFrame) { out <- f }, abandon: func() {},
		}
		var wg sync.WaitGroup
		t.Cleanup(wg.Wait)
		pacer := NewAudioPacer(timelineStart+idleGrace, OpusTrack(), func(_ *frames.Track, f AudioFrame) { e.in <- f }, nil)
		pacer.fill(timelineStart + 4*time.Second)
		wg.Go(func() { e.run(t.Context()) })
		for n := range int64(3 * AudioRate / aac.FrameLength) {
			select {
			case f := <-out:
				if want := timelineStart + rtptime.Duration((n-1)*aac.FrameLength, AudioRate); f.At != want {
					t.Fatalf("%s: frame %d is at %v, want %v", path, n, f.At, want)
				}
			case <-time.After(testwait.HangGuard):
				t.Fatalf("%s: no frame %d", path, n)
			}
		}
	}
}
