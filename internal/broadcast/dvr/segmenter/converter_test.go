package segmenter

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/cmaf"
	"github.com/sluicemedia/sluice/internal/media/playout"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/frames"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestConverterKeepsABurst writes more at once than the encoder's queues hold, and then another codec.
func TestConverterKeepsABurst(t *testing.T) {
	t.Parallel()
	c := converter{tool: ffmpeg.New(recordingtest.Program(t), discard), log: discard, timeout: testwait.HangGuard}
	format, err := cmaf.NewAudioFormat(*playout.AACTrack(playout.DefaultAAC()))
	if err != nil || !c.isAvailable(t.Context()) {
		t.Fatal("no AAC encoder: ", err)
	}
	var out audioQueue
	at := timelineStart
	for _, source := range []*frames.Track{playout.OpusTrack(), playout.AACTrack(aac.Format{Rate: 44100, Channels: 1})} {
		for range 1200 {
			f := playout.Silence(source)
			f.At, at = at, at+f.Duration
			c.write(t.Context(), source, format, f, &out)
		}
	}
	c.finish(&out)
	if want := int((at - timelineStart) / playout.DefaultAAC().FrameDuration()); len(out.frames) < want || (out.end-at).Abs() > audioInterval {
		t.Errorf("got %d frames up to %v, want at least %d up to %v", len(out.frames), out.end, want, at)
	}
}
