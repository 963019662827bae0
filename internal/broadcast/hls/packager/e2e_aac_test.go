//go:build e2e && linux

package packager

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/frames"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EAACAcrossFLVWrap feeds the encoder as if it had run for 2^31 ms.
func TestE2EAACAcrossFLVWrap(t *testing.T) {
	t.Parallel()
	for _, path := range ffmpegs(t, 1) {
		e := newAACEncoder(ffmpeg.New(path, slog.New(slog.DiscardHandler)), testRoom, slog.New(slog.DiscardHandler))
		e.origin = (1<<31 - 1000) * time.Millisecond
		var wg sync.WaitGroup
		t.Cleanup(wg.Wait)
		pacer := newAudioPacer(timelineStart+idleGrace, e.write, nil)
		pacer.fill(timelineStart + 4*time.Second)
		wg.Go(func() { e.run(t.Context()) })
		for n := range int64(3 * audioRate / aacLength) {
			select {
			case f := <-e.out:
				if want := timelineStart + audioTime((n-1)*aacLength); f.at != want {
					t.Fatalf("%s: frame %d is at %v, want %v", path, n, f.at, want)
				}
			case <-time.After(testwait.HangGuard):
				t.Fatalf("%s: no frame %d", path, n)
			}
		}
	}
}

func TestE2EG711NeedsFFmpeg(t *testing.T) {
	clip := recordingtest.Audio(t, frames.PCMU)
	inStudio(t, func(t *testing.T, s *studio) {
		s.cfg.FFmpeg = ffmpeg.New(ffmpeg.Off, slog.New(slog.DiscardHandler))
		s.publish("main", false).play(&recordingtest.Sender{Clip: clip})
		time.Sleep(time.Second)
		s.launch()
		if _, err := s.packager.Multivariant(t.Context()); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), "PCMU, which needs ffmpeg") {
			t.Errorf("got %v, want ErrUnsupported with advice", err)
		}
	})
}
