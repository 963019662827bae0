//go:build e2e && linux

package packager

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EG711NeedsFFmpeg(t *testing.T) {
	clip := recordingtest.Audio(t, frames.PCMU)
	inStudio(t, func(t *testing.T, s *studio) {
		s.cfg.AAC = playout.NewAACPool(ffmpeg.New(ffmpeg.Off, slog.New(slog.DiscardHandler)), slog.New(slog.DiscardHandler))
		s.publish("main", false).play(&recordingtest.Sender{Clip: clip})
		time.Sleep(time.Second)
		s.launch()
		if _, err := s.packager.Multivariant(t.Context()); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), "PCMU, which needs ffmpeg") {
			t.Errorf("got %v, want ErrUnsupported with advice", err)
		}
	})
}
