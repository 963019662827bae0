//go:build e2e

package cluster_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
)

// Clients that read no events are closed at the end of a drain, and reconnect.
func TestRestartWithPlainClients(t *testing.T) {
	t.Parallel()
	const (
		plainGap = time.Second     // longest outage for a viewer that reads no events
		obsGap   = 3 * time.Second // longest outage for OBS with a Retry Delay of 1 s
	)
	sim.Run(t, func(t *testing.T) {
		c, h264 := startBalancedCluster(t, 3, withDrainDeadline(15*time.Second)), fixture.CodecNamed(t, "H264")
		c.publish(0, "plain", h264)
		c.claim(0, "obs")
		frames := 0
		obs, err := fixture.StartSimulatedOBS(t, gatewaytest.OBSOptions{URL: c.url + "/whip/obs", RetryDelay: time.Second, Video: func(n int) []byte {
			frames++
			return h264.Frame(frames, n%keyframeInterval == 0)
		}})
		if err != nil {
			t.Fatal(err)
		}
		plain, ofOBS := playPlainly(t, c.url+"/whep/plain", h264), play(t, c.url+"/whep/obs", h264)
		awaitPlaying(t, plain, ofOBS)
		c.restart(0)
		time.Sleep(obsGap)
		for v, limit := range map[*viewer]time.Duration{plain: plainGap, ofOBS: obsGap} {
			_, pause := v.playback()
			t.Logf("a pause of %v, of at most %v", pause, limit)
			if pause > limit {
				t.Errorf("got a pause of %v, want at most %v", pause, limit)
			}
		}
		if viewed, published := plain.count(whep.Up), obs.Report().Sessions; viewed != 2 || published != 2 {
			t.Errorf("got %d sessions of the plain viewer and %d of OBS, want 2 each", viewed, published)
		}
		if err := obs.Stop(); err != nil {
			t.Errorf("OBS: %v", err)
		}
	})
}

func TestDrainThatCannotCompleteEndsAtItsDeadline(t *testing.T) {
	t.Parallel()
	const deadline = 6 * time.Second
	for name, inject := range map[string]func(*balancedCluster) (repair func()){
		"without a majority": func(c *balancedCluster) func() {
			c.kill(1)
			thaw := c.nodes[2].Host().Freeze()
			time.Sleep(2 * time.Second)
			return thaw
		},
		"cut off": func(c *balancedCluster) func() { return sim.Network(c.t).Partition(c.nodes[0].Host()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				c, vp8 := startBalancedCluster(t, 3, withDrainDeadline(deadline)), fixture.CodecNamed(t, "VP8")
				c.publish(0, "room", vp8)
				awaitPlaying(t, play(t, c.url+"/whep/room", vp8))
				repair := inject(c)
				defer repair()
				took := c.stop(0)
				t.Logf("the node stopped after %v", took)
				if took > deadline+time.Second {
					t.Errorf("the node stopped after %v, want at most a second more than %v", took, deadline)
				}
			})
		})
	}
}

// While two nodes join and leave, a live room plays on and new rooms are granted.
func TestClusterGrowsAndShrinks(t *testing.T) {
	t.Parallel()
	const claimOutageLimit, removalLimit = 3 * time.Second, 5 * time.Second
	sim.Run(t, func(t *testing.T) {
		c, vp8 := startBalancedCluster(t, 3), fixture.CodecNamed(t, "VP8")
		c.publish(0, "room", vp8)
		v := play(t, c.url+"/whep/room", vp8)
		awaitPlaying(t, v)
		stopClaims := claimRooms(t, c.nodes[1].LocalURL())
		c.add(2)
		testwait.Eventually(t, "five nodes vote", func() bool { return len(c.nodes[0].Registry().Status().Voters) == 5 })
		for i := 3; i < 5; i++ {
			c.stop(i)
			testwait.Within(t, removalLimit, "the stopped node can be removed", func() bool {
				return c.nodes[0].Do(t, "DELETE", "/v1/nodes/"+c.nodes[i].Name(), nil, "").StatusCode/100 == 2
			})
		}
		time.Sleep(claimOutageLimit)
		if outage := stopClaims(); outage > claimOutageLimit {
			t.Errorf("no room was granted for %v, want at most %v", outage, claimOutageLimit)
		}
		wantAllFrames(t, moveFreeze, v)
	})
}
