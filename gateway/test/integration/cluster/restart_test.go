package cluster_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
)

// moveFreeze is how long video may pause when its room, its publisher or its viewer moves.
const moveFreeze = 100 * time.Millisecond

func withDrainDeadline(d time.Duration) func(*gateway.Config) {
	return func(c *gateway.Config) { c.DrainDeadline = d }
}

// Publishers and viewers that follow reconnect events do not notice a rolling restart.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c, vp8 := startBalancedCluster(t, 3), fixture.CodecNamed(t, "VP8")
		publisher := c.publish(0, "room", vp8)
		var viewers []*viewer
		for range testwait.Size(4, 10) {
			viewers = append(viewers, play(t, c.url+"/whep/room", vp8))
		}
		awaitPlaying(t, viewers...)
		for i := range c.nodes {
			c.restart(i)
		}
		time.Sleep(time.Second)
		wantAllFrames(t, moveFreeze, viewers...)
		for i, v := range viewers {
			if moves, lost := v.count(whep.Moved), v.count(whep.Lost); moves == 0 || lost > 0 {
				t.Errorf("viewer %d: got %d moves and %d lost sessions, want a move and no loss", i, moves, lost)
			}
		}
		for len(publisher.Steps) > 0 {
			if s := <-publisher.Steps; s.What == whep.Lost {
				t.Errorf("the publisher lost its session at %s", s.URL)
			}
		}
	})
}

// claimRooms offers to publish in a new room four times a second. stop returns the longest time
// in which no offer succeeded.
func claimRooms(t *testing.T, base string) (stop func() time.Duration) {
	t.Helper()
	client, offer := sim.Client(t), fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
	ctx, cancel := context.WithCancel(t.Context())
	granted, outage := time.Now(), time.Duration(0)
	var claiming sync.WaitGroup
	claiming.Go(func() {
		for i := 0; retry.Sleep(ctx, 250*time.Millisecond) == nil; i++ {
			resp, err := client.Post(fmt.Sprint(base, "/whip/new-", i), "application/sdp", strings.NewReader(offer))
			if err != nil {
				continue
			}
			resp.Body.Close()
			if resp.StatusCode == http.StatusCreated {
				outage, granted = max(outage, time.Since(granted)), time.Now()
			}
		}
	})
	return func() time.Duration {
		cancel()
		claiming.Wait()
		return max(outage, time.Since(granted))
	}
}
