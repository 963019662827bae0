package media_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestJoinStartsFromTheCache joins a publisher that sends a keyframe every ten seconds and
// none on request, early, midway and late in that interval.
func TestJoinStartsFromTheCache(t *testing.T) {
	t.Parallel()
	const (
		gop          = 300
		firstFrame   = 400 * time.Millisecond
		minFrameRate = 25 // in each of the first three seconds
		maxBehind    = 15 // frames, or 500 ms, after these
	)
	sim.Run(t, func(t *testing.T) {
		n, vp8 := fixture.Start(t), fixture.CodecNamed(t, "VP8")
		p := gatewaytest.Publish(t, n.LocalURL(), "demo", gop, vp8)
		for _, joinAt := range []int{gop + 5, gop + 140, gop + 270} {
			testwait.Eventually(t, "the frame is sent", func() bool { return p.Sent("VP8", joinAt) != nil })
			started := time.Now()
			v := gatewaytest.View(t, n.LocalURL(), "demo", vp8)
			first := fixture.NextFrame(t, v)
			if took := first.At.Sub(started); first.Number != gop || took > firstFrame {
				t.Fatalf("at frame %d: got frame %d after %v, want keyframe %d within %v", joinAt, first.Number, took, gop, firstFrame)
			}
			last := first
			for second := range time.Duration(3) {
				frames := 0
				for ; last.At.Sub(first.At) < (second+1)*time.Second; frames++ {
					last = fixture.NextFrame(t, v)
				}
				if frames < minFrameRate {
					t.Errorf("at frame %d: got %d frames in second %d, want at least %d", joinAt, frames, second+1, minFrameRate)
				}
			}
			if p.Sent("VP8", last.Number+maxBehind+1) != nil {
				t.Errorf("at frame %d: got frame %d after 3 s, want at most %d frames behind live", joinAt, last.Number, maxBehind)
			}
			v.Close(t)
		}
	})
}
