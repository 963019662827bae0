//go:build e2e

package rtsp_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestPlayersWithoutMediaGiveWay(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t)
		r.Set(`{"max_viewers":5}`)
		r.publish("main", "H264")
		playing := r.play(r.Guest("ann"))
		time.Sleep(time.Second)
		for range 4 {
			r.dial(r.Guest("eve")).do(200, "DESCRIBE", "", "")
		}
		r.play(viewerKey).wantMedia()
		playing.wantMedia()
	})
}
