package segmenter

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func newConverter(path string, timeout time.Duration) *converter {
	return &converter{
		pool: playout.NewAACPool(ffmpeg.New(path, discard), discard), timeout: timeout,
		silenced: &playout.SilenceLog{Total: new(playout.Silenced)},
	}
}

// writePackets writes a number of packets from a time on, and returns their end.
func writePackets(t *testing.T, c *converter, source *frames.Track, at time.Duration, count int) time.Duration {
	t.Helper()
	format, err := cmaf.NewAudioFormat(*playout.AACTrack(playout.DefaultAAC()))
	if err != nil {
		t.Fatal(err)
	}
	track := new(sfu.Track)
	for n := range count {
		f := playout.Silence(source)
		f.At, f.Packet, at = at, playout.PacketOf(track, int64(n)), at+f.Duration
		c.write(source, format, f)
	}
	return at
}

// TestConverterKeepsABurst writes more at once than the encoder's queues hold, and then another codec.
func TestConverterKeepsABurst(t *testing.T) {
	t.Parallel()
	c := newConverter(recordingtest.Program(t), testwait.HangGuard)
	if !c.isAvailable(t.Context()) {
		t.Fatal("no AAC encoder")
	}
	var out audioQueue
	at := timelineStart
	for _, source := range []*frames.Track{playout.OpusTrack(), playout.AACTrack(aac.Format{Rate: 44100, Channels: 1})} {
		at = writePackets(t, c, source, at, 1200)
	}
	c.finish(t.Context(), &out)
	if want := int((at - timelineStart) / playout.DefaultAAC().FrameDuration()); len(out.frames) < want || (out.end-at).Abs() > audioInterval {
		t.Errorf("got %d frames up to %v, want at least %d up to %v", len(out.frames), out.end, want, at)
	}
	if lost := c.silenced.Total.Encoder(); lost != 0 {
		t.Errorf("got %v of lost audio, want none", lost)
	}
}

func TestConverterCountsWhatItLoses(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(context.Context, *converter, *audioQueue){
		"at the end": func(ctx context.Context, c *converter, out *audioQueue) { c.finish(ctx, out) },
		"after a piece was written without it": func(_ context.Context, c *converter, out *audioQueue) {
			out.written = c.end
			c.exchange(out)
			c.encoder.Close()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, out := newConverter(ffmpeg.Off, finishTimeout), new(audioQueue)
			want := writePackets(t, c, playout.OpusTrack(), timelineStart, 100) - timelineStart
			end(t.Context(), c, out)
			if got := c.silenced.Total.Encoder(); got != want {
				t.Errorf("%s: got %v of lost audio, want %v", name, got, want)
			}
		})
	}
}
