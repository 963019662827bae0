//go:build e2e

package encoders_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// testCluster has three voters. The first owns the room, and the third serves a viewer.
type testCluster struct {
	fixture.Room
	nodes  []fixture.Node
	hosts  []*memnet.Host
	viewer *gatewaytest.Viewer
}

func rtmpAddress(node string) string { return "127.0.0.1:193" + node[1:] }

func startCluster(t *testing.T, options ...func(*gateway.Config)) (c testCluster) {
	t.Helper()
	c.nodes = fixture.StartNodes(t, 3, append(options, fixture.WithKeys(t), fixture.WithRelayAlways, func(cfg *gateway.Config) {
		host := sim.Network(t).Host(cfg.Node, 2*time.Millisecond)
		c.hosts, cfg.Env, cfg.RTMP = append(c.hosts, host), &env.Env{Network: host}, rtmpAddress(cfg.Node)
	})...)
	c.Room = fixture.Room{T: t, Node: c.nodes[0]}
	gatewaytest.Eventually(t, "three voters", func() bool { return len(c.Node.Registry().Status().Voters) == 3 })
	c.Node.CreateRoom(t, admin, fixture.DemoRoomJSON)
	c.Call("", "DELETE", c.Offer("", "/whep/demo", viewer), viewer, "")
	time.Sleep(time.Second)
	c.viewer = watch(t, c.nodes[2], "H264")
	return c
}

func (c testCluster) publish(t *testing.T, entry fixture.Node, key string) encoder {
	t.Helper()
	e := publish(t, entry, key, opus, h264)
	e.wantConnected(t, 3*time.Second, true)
	received(t, c.viewer)
	return e
}

// eachEntry runs a test with the encoder at the room's owner, and at another node.
func eachEntry(t *testing.T, test func(t *testing.T, c testCluster, entry fixture.Node)) {
	t.Helper()
	for i, name := range []string{"local", "forwarded"} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				c := startCluster(t)
				test(t, c, c.nodes[i])
			})
		})
	}
}

func TestOwnerDrains(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startCluster(t)
		e := c.publish(t, c.nodes[1], c.StreamKey().Secret)
		atEntry := watch(t, c.nodes[1], "H264")
		e.wantConnected(t, 3*time.Second, true)
		received(t, atEntry)
		c.Set(`{"locked":true}`)
		c.Call("", "POST", "/v1/nodes/self/drain", admin, `{"deadline":"2m"}`)
		e.wantConnected(t, 10*time.Second, true)
		c.WantText(c.Call("", "GET", "/v1/nodes/self/drain", admin, ""), `"drained"`)
		wantEveryFrame(t, c.viewer)
		wantEveryFrame(t, atEntry)
	})
}

// frozenWriter stops the timestamps at 2 s.
type frozenWriter struct {
	bridge.Writer
	keyframes bool // continue after that
}

func (w frozenWriter) Write(f bridge.Frame) error {
	const end = 2 * time.Second
	if f.DTS > end && f.Key && !w.keyframes {
		return nil
	}
	f.PTS, f.DTS = min(f.PTS, end), min(f.DTS, end)
	return w.Writer.Write(f)
}

func TestOwnerDrainsWithFrozenTimestamps(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		video     *bridge.Format
		keyframes bool
		within    time.Duration
	}{
		"video":        {h264, true, 10 * time.Second},
		"no keyframes": {h264, false, 35 * time.Second},
		"audio only":   {nil, false, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				c := startCluster(t)
				w, err := connect(t, c.nodes[1], c.StreamKey().Secret, opus, tt.video)
				if err != nil {
					t.Fatal(err)
				}
				e := startEncoder(t, frozenWriter{w, tt.keyframes}, opus, tt.video)
				e.wantConnected(t, 3*time.Second, true)
				c.Call("", "POST", "/v1/nodes/self/drain", admin, `{"deadline":"2m"}`)
				e.wantConnected(t, tt.within, true)
				c.WantText(c.Call("", "GET", "/v1/nodes/self/drain", admin, ""), `"drained"`)
				c.WantText(fixture.Room{T: t, Node: c.nodes[1]}.Call("", "GET", "/v1/rooms/demo", admin, ""), `"live":true`)
			})
		})
	}
}

func TestRoomMoves(t *testing.T) {
	t.Parallel()
	eachEntry(t, func(t *testing.T, c testCluster, entry fixture.Node) {
		t.Helper()
		e := c.publish(t, entry, c.StreamKey().Secret)
		for _, to := range []fixture.Node{c.nodes[1], c.nodes[2], c.nodes[0]} {
			c.Call("", "POST", "/v1/rooms/demo/move", admin, `{"to":"`+to.Registry().Self().Node+`"}`)
			e.wantConnected(t, 8*time.Second, true)
			to.SessionOf(t, "publisher")
			wantEveryFrame(t, c.viewer)
		}
	})
}

// rareKeyframes makes only every sixth keyframe one.
type rareKeyframes struct{ bridge.Writer }

const rareInterval = 6 * gop * frameTime

func (w rareKeyframes) Write(f bridge.Frame) error {
	if f.Format.Video && f.Key && f.DTS%rareInterval != 0 {
		f.Key, f.Data[4] = false, 0x41
	}
	return w.Writer.Write(f)
}

// A handover lasts for up to two keyframe intervals, in which the room may move again.
func TestRoomMovesDuringAHandover(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		at        time.Duration // since the start of the stream; the first move is at 3 s
		to        int
		mayFreeze bool // the entry node has not noticed the move by the keyframe
	}{
		"back before the keyframe":   {at: 5 * time.Second, to: 0},
		"onward before the keyframe": {at: 5 * time.Second, to: 2},
		"back at the keyframe":       {at: rareInterval - 50*time.Millisecond, to: 0},
		"onward at the keyframe":     {at: rareInterval - 50*time.Millisecond, to: 2, mayFreeze: true},
		"back after the keyframe":    {at: rareInterval + time.Second, to: 0},
		"onward after the keyframe":  {at: rareInterval + time.Second, to: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachEntry(t, func(t *testing.T, c testCluster, entry fixture.Node) {
				t.Helper()
				w, err := connect(t, entry, c.StreamKey().Secret, opus, h264)
				if err != nil {
					t.Fatal(err)
				}
				began, e := time.Now(), startEncoder(t, rareKeyframes{w}, opus, h264)
				e.wantConnected(t, 3*time.Second, true)
				received(t, c.viewer)
				c.Call("", "POST", "/v1/rooms/demo/move", admin, `{"to":"n2"}`)
				e.wantConnected(t, tt.at-time.Since(began), true)
				c.Call("", "POST", "/v1/rooms/demo/move", admin, `{"to":"`+c.nodes[tt.to].Name()+`"}`)
				for range 6 {
					e.wantConnected(t, rareInterval/3, true)
					if missing, _ := received(t, c.viewer); missing > 0 && !tt.mayFreeze {
						t.Errorf("got %d missing frames, want none", missing)
					}
				}
				wantEveryFrame(t, c.viewer)
				c.nodes[tt.to].SessionOf(t, "publisher")
			})
		})
	}
}

func TestOwnerFails(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"crash", "partition"} {
		t.Run(fault, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				c := startCluster(t)
				e := c.publish(t, c.nodes[1], c.StreamKey().Secret)
				listeners := []*gatewaytest.Viewer{watch(t, c.nodes[1], "opus"), watch(t, c.nodes[2], "opus")}
				time.Sleep(time.Second)
				if status := c.Node.Registry().Status(); status.Leader != c.Node.Registry().Self().Node {
					t.Fatalf("got the leader %s, want the owner, whose loss takes longest", status.Leader)
				}
				if fault == "crash" {
					c.hosts[0].Crash()
				} else {
					defer sim.Network(t).Partition(c.hosts[0])()
				}
				e.wantConnected(t, 15*time.Second, true)
				if _, pause := received(t, c.viewer); pause > 3*time.Second+gop*frameTime {
					t.Errorf("got a pause of %v, want at most 3 s and a keyframe interval", pause)
				}
				for i, v := range listeners {
					if _, pause := received(t, v); pause > 3*time.Second {
						t.Errorf("node %d: got a pause of %v in the audio, want at most 3 s", i+1, pause)
					}
				}
			})
		})
	}
}

func TestEntryDrains(t *testing.T) {
	t.Parallel()
	eachEntry(t, func(t *testing.T, c testCluster, entry fixture.Node) {
		t.Helper()
		key := c.StreamKey().Secret
		e := c.publish(t, entry, key)
		fixture.Room{T: t, Node: entry}.Call("", "POST", "/v1/nodes/self/drain", admin, `{"deadline":"15s"}`)
		e.wantConnected(t, 9*time.Second, true)
		wantEveryFrame(t, c.viewer)
		if _, err := connect(t, entry, key, nil, h264); err == nil {
			t.Error("a draining node accepted an encoder")
		}
		e.wantConnected(t, 2*time.Second, false)
	})
}

func TestEntryIsCutOff(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startCluster(t)
		e := c.publish(t, c.nodes[1], c.StreamKey().Secret)
		session := c.Node.SessionOf(t, "publisher")
		defer sim.Network(t).Partition(c.hosts[1])()
		e.wantConnected(t, 30*time.Second, false)
		c.AwaitCause(session, "node-lost")
	})
}
