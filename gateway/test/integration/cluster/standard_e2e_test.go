//go:build e2e

package cluster_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
)

// startOBS publishes to a new room of a node, and reconnects through the balancer after 2 s.
func (c *balancedCluster) startOBS(owner int, room string) *gatewaytest.OBS {
	c.t.Helper()
	c.claim(owner, room)
	h264, frames := fixture.CodecNamed(c.t, "H264"), 0
	obs, err := fixture.StartSimulatedOBS(c.t, gatewaytest.OBSOptions{URL: c.url + "/whip/" + room, Video: func(n int) []byte {
		frames++
		return h264.Frame(frames, n%keyframeInterval == 0)
	}})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = obs.Stop() }) // its node may be gone
	testwait.Eventually(c.t, room+" is live", func() bool { return c.nodes[owner].IsLive(room) })
	return obs
}

func TestRollingRestartWithStandardClients(t *testing.T) {
	t.Parallel()
	const longestGap = 3 * time.Second // OBS waits 2 s
	for name, delay := range map[string]time.Duration{"without a delay": 0, "with a delay beyond the drain": 28 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				c := startBalancedCluster(t, 3, func(cfg *gateway.Config) { cfg.ShutdownDelay = delay })
				obs := c.startOBS(1, "room")
				v := playPlainly(t, c.url+"/whep/room", fixture.CodecNamed(t, "H264"))
				awaitPlaying(t, v)
				for i := range c.nodes {
					c.restart(i)
					time.Sleep(longestGap)
				}
				if _, pause := v.playback(); pause > longestGap {
					t.Errorf("got a pause of %v, want at most %v", pause, longestGap)
				}
				// The room moves to the first node, which has had its turn.
				if viewed, published := v.count(whep.Up), obs.Report().Sessions; viewed != 2 || published != 2 {
					t.Errorf("got %d sessions of the viewer and %d of OBS, want 2 each", viewed, published)
				}
			})
		})
	}
}

// A script stops the next node as soon as the last one is ready, before its load has reached the others.
func TestRoomMovesToANodeThatHasJustRestarted(t *testing.T) {
	t.Parallel()
	for restarted := range 3 {
		for _, next := range []int{(restarted + 1) % 3, (restarted + 2) % 3} {
			sim.Run(t, func(t *testing.T) {
				c := startBalancedCluster(t, 3, withDrainDeadline(3*time.Second))
				c.publish(next, "room", fixture.CodecNamed(t, "VP8"))
				c.restart(restarted)
				c.stop(next)
				if got, _ := c.nodes[restarted].Registry().Owner("room"); got.Node != c.nodes[restarted].Name() {
					t.Errorf("the room of %s moved to %q, want %s", c.nodes[next].Name(), got.Node, c.nodes[restarted].Name())
				}
			})
		}
	}
}

// A balancer does not notice a quick restart, and OBS stops for good at any status but 201.
func TestOfferWaitsForANodeThatIsStarting(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/whip/demo", "/api/whip"} {
		sim.Run(t, func(t *testing.T) {
			c := startBalancedCluster(t, 3, func(cfg *gateway.Config) { cfg.Aliases = []string{"broadcast-box"} })
			offer := func(n fixture.Node) int {
				headers := []string{"Content-Type", "application/sdp", "Authorization", "Bearer demo"}
				return n.Do(t, "POST", path, headers, fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)).StatusCode
			}
			c.stop(0)
			c.nodes[0] = c.start(0)
			if got := offer(c.nodes[0]); got != http.StatusCreated && got != http.StatusTemporaryRedirect {
				t.Errorf("%s: got %d, want a session", path, got)
			}
			for i := range c.nodes {
				c.stop(i)
			}
			if got := offer(c.start(0)); got != http.StatusServiceUnavailable {
				t.Errorf("%s: got %d without a majority, want 503", path, got)
			}
		})
	}
}

func TestDrainMovesACrowdOfStandardViewers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c, vp8 := startBalancedCluster(t, 3, withDrainDeadline(12*time.Second)), fixture.CodecNamed(t, "VP8")
		c.publish(0, "room", vp8)
		var viewers []*viewer
		for range testwait.Size(20, 200) {
			viewers = append(viewers, playPlainly(t, c.url+"/whep/room", vp8)) // each fails the test if an offer is refused
		}
		awaitPlaying(t, viewers...)
		c.stop(0)
		time.Sleep(time.Second)
		for i, v := range viewers {
			if _, pause := v.playback(); pause > time.Second || v.count(whep.Up) != 2 {
				t.Errorf("viewer %d: got a pause of %v and %d sessions, want at most 1s and 2", i, pause, v.count(whep.Up))
			}
		}
	})
}

func TestViewersWaitForAnEncoderThatANodeHasDisconnected(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startBalancedCluster(t, 3, fixture.WithRelayAlways)
		c.claim(0, "room")
		startEncoder(t, c.nodes[0])
		c.stop(0)
		time.Sleep(6 * time.Second) // other nodes no longer hold the lost stream
		offer := func(n fixture.Node) int {
			return n.Do(t, "POST", "/whep/room", []string{"Content-Type", "application/sdp"}, fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)).StatusCode
		}
		for _, want := range []int{http.StatusCreated, http.StatusConflict} {
			for _, n := range c.nodes[1:] {
				if got := offer(n); got != want {
					t.Errorf("%s: got %d, want %d", n.Name(), got, want)
				}
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestReadinessWithQuorum(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startBalancedCluster(t, 3)
		isReady := func(i int, path string) bool {
			return c.nodes[i].Do(t, "GET", path, nil, "").StatusCode == http.StatusOK
		}
		heal := sim.Network(t).Partition(c.nodes[0].Host())
		testwait.Eventually(t, "only the majority has a quorum", func() bool { return !isReady(0, "/readyz?quorum") && isReady(1, "/readyz?quorum") })
		if !isReady(0, "/readyz") {
			t.Error("a node that is cut off fails /readyz")
		}
		heal()
		testwait.Eventually(t, "the node has a quorum again", func() bool { return isReady(0, "/readyz?quorum") })
	})
}

// takeOver cuts off the first node, and gives its room to the second.
func (c *balancedCluster) takeOver(room string) (heal func()) {
	heal = sim.Network(c.t).Partition(c.nodes[0].Host())
	c.unbalance(0)
	testwait.Eventually(c.t, "the room has lost its owner", func() bool {
		_, isOwned := c.nodes[1].Registry().Owner(room)
		return !isOwned
	})
	c.claim(1, room)
	return heal
}

func TestReturningNodeClosesOnlyPublishersWhoseNamesAreTaken(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c, vp8 := startBalancedCluster(t, 3), fixture.CodecNamed(t, "VP8")
		old, next := c.nodes[0], c.nodes[1]
		publishers := func() (names []string) {
			for _, s := range old.Sessions().List() {
				names = append(names, s.Labels().Publication)
			}
			slices.Sort(names)
			return names
		}
		c.claim(0, "room")
		for _, name := range []string{"room/kept", "room/later", "room/taken"} {
			gatewaytest.Publish(t, c.url, name, 30, vp8)
		}
		heal := c.takeOver("room")
		gatewaytest.Publish(t, c.url, "room/taken", 30, vp8)
		time.Sleep(time.Second)
		heal()
		fixture.WaitPublications(t, next, "room", 3)
		if got := publishers(); !slices.Equal(got, []string{"kept", "later"}) {
			t.Errorf("got the publishers %v, want kept and later", got)
		}
		gatewaytest.Publish(t, c.url, "room/later", 30, vp8)
		testwait.Eventually(t, "a publisher that is replaced later ends", func() bool { return slices.Equal(publishers(), []string{"kept"}) })
	})
}

// A publisher that moves closes its old session itself. If the node is faster, the client takes that for a loss.
func TestReplacedPublisherHasTimeToLeave(t *testing.T) {
	t.Parallel()
	for delay := time.Duration(0); delay < 5*time.Second; delay += time.Second / 2 {
		sim.Run(t, func(t *testing.T) {
			c, vp8 := startBalancedCluster(t, 3), fixture.CodecNamed(t, "VP8")
			isConnected := func() bool { return len(c.nodes[0].Sessions().List()) > 0 }
			c.claim(0, "room")
			gatewaytest.Publish(t, c.url, "room", 30, vp8)
			heal := c.takeOver("room")
			heal()
			fixture.WaitPublications(t, c.nodes[1], "room", 1)
			time.Sleep(delay)
			gatewaytest.Publish(t, c.url, "room", 30, vp8)
			time.Sleep(2 * time.Second)
			if !isConnected() {
				t.Errorf("replaced after %v: the old session has ended within 2 s", delay)
			}
			testwait.Eventually(t, "the old session ends", func() bool { return !isConnected() })
		})
	}
}

func TestRoomIsRecordedOnceAfterATakeover(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{"auto": `{"name":"demo","record":"auto"}`, "manual": `{"name":"demo"}`} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				c := startBalancedCluster(t, 3, fixture.WithRecording)
				c.nodes[0].CreateRoom(t, "", settings)
				c.claim(0, "demo")
				video := fixture.HLSVideo().Clip.Frames
				obs, err := fixture.StartSimulatedOBS(t, gatewaytest.OBSOptions{URL: c.url + "/whip/demo", Video: func(n int) []byte { return video[n%len(video)] }})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = obs.Stop() }) // for failures; otherwise it has already stopped
				testwait.Eventually(t, "the room is live", func() bool { return c.nodes[0].IsLive("demo") })
				recordings := fixture.RecordingClient{T: t, Node: c.nodes[1]}
				if name == "manual" {
					recordings.Do(http.StatusCreated, "POST", "/v1/rooms/demo/recordings", "")
				}
				time.Sleep(3 * time.Second)
				c.takeOver("demo")()
				time.Sleep(20 * time.Second)
				list := c.nodes[1].Do(t, "GET", "/v1/rooms/demo/recordings", nil, "").Body
				if strings.Count(list, `"state":"recording"`) != 1 || strings.Count(list, `"cause":"moved"`) != 1 || strings.Contains(list, `"failed"`) {
					t.Errorf("got %s, want one recording that has ended with moved, and one that runs", list)
				}
				if err := obs.Stop(); err != nil || obs.Report().Sessions != 1 {
					t.Errorf("got %d sessions of OBS and %v, want one", obs.Report().Sessions, err)
				}
			})
		})
	}
}
