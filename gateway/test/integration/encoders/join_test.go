//go:build e2e

package encoders_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// A browser schedules video by a line that it fits to the timestamps and arrival times of all frames.
// If the first frames are far from that line, it cannot hold the picture back for the sound.
func TestJoinKeepsLipSync(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := fixture.StartRoom(t)
		publishWithClock(t, r, frameTime, frameTime)
		time.Sleep(gop * frameTime * 3 / 4)
		_, video := playLikeBrowser(t, r.Node, 5*time.Second)
		var worst time.Duration
		for _, f := range video.frames {
			worst = max(worst, f.arrived.Sub(video.captured(f)).Abs())
		}
		if _, ok := video.frames[0]; !ok || worst > maxSyncError {
			t.Errorf("got the cached keyframe: %t, and frames up to %v from the time of their timestamps; want true and at most %v", ok, worst, maxSyncError)
		}
	})
}
