package recording_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// A wrong RTP clock must not be mistaken for skew between the clocks of two nodes.
func TestRoomMovesWithWrongClock(t *testing.T) {
	for _, speed := range []float64{0.5, 2} {
		for _, frames := range [][]int{{360, 600}, {360}} {
			t.Run(fmt.Sprintf("speed %v, %d tracks", speed, len(frames)), func(t *testing.T) {
				runFixture(t, func(b *fixture, first *node) {
					next := b.node("n2")
					video, audio := b.avSenders(0, 12*second)
					video.Drift, video.Reports = speed-1, recordingtest.Never
					b.publish("main", "", []*node{first, next}, []*sender{video, audio}[:len(frames)]...)
					id := first.start()
					b.until(5430 * ms)
					b.move(first, next)
					b.after(2 * time.Minute)
					b.wantPart(next.finish(id, 1).Parts[0], frames)
				})
			})
		}
	}
}
