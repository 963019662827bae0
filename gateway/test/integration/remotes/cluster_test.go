//go:build e2e

package remotes_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

type testCluster struct {
	nodes []fixture.Node
	hosts map[string]*memnet.Host
}

// startCluster starts three voters with the room. Each serves its own viewers.
func startCluster(t *testing.T) testCluster {
	t.Helper()
	c := testCluster{hosts: map[string]*memnet.Host{}}
	c.nodes = fixture.StartNodes(t, 3, fixture.WithDialLoopback, fixture.WithRelayAlways, fixture.WithRecording, func(cfg *gateway.Config) {
		c.hosts[cfg.Node] = sim.Network(t).Host("", 0)
		cfg.Env = &env.Env{Network: c.hosts[cfg.Node]}
	})
	gatewaytest.Eventually(t, "three voters", func() bool { return len(c.nodes[0].Registry().Status().Voters) == 3 })
	send(t, c.nodes[0], "POST", "/v1/rooms", `{"name":"yard","hls":true}`, 201)
	return c
}

// split returns the node with an ID, and another one.
func (c testCluster) split(id string) (node, other fixture.Node) {
	i := int(id[1] - '1')
	return c.nodes[i], c.nodes[(i+1)%len(c.nodes)]
}

// awaitMove waits until a source or destination is live on another node.
func awaitMove(t *testing.T, n fixture.Node, path, from string) {
	t.Helper()
	gatewaytest.Eventually(t, path+" has moved", func() bool { return await(t, n, path, "live", "").Node != from })
}

func wantDrained(t *testing.T, n fixture.Node, within time.Duration) {
	t.Helper()
	fixture.RequestOK(t, n.Node, "POST", "/v1/nodes/self/drain", `{"deadline":"2m"}`)
	time.Sleep(within)
	if a := send(t, n, "GET", "/v1/nodes/self/drain", "", 200); !strings.Contains(a.Body, `"drained"`) {
		t.Fatalf("got %s, want the node drained", a.Body)
	}
}

func TestOwnerChanges(t *testing.T) {
	t.Parallel()
	for _, event := range []string{"drain", "death", "partition"} {
		t.Run(event, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				cam, platform, c := startCamera(t, camera.Config{}), startPlatform(t), startCluster(t)
				send(t, c.nodes[1], "PUT", source, permanent, 201)
				send(t, c.nodes[2], "PUT", destination, toPlatform, 201)
				id := await(t, c.nodes[0], destination, "live", "").Node
				owner, other := c.split(id)
				v := watch(t, other, "yard")
				switch event {
				case "drain":
					wantDrained(t, owner, 6*time.Second)
					for _, n := range c.nodes { // the platform refuses a second publisher
						n.WantMetrics(t, "sluice_destination_failures_total 0", "sluice_source_failures_total 0")
					}
				case "death":
					c.hosts[id].Crash()
				case "partition":
					defer sim.Network(t).Partition(c.hosts[id])()
					await(t, owner, source, "idle", "cut-off")
					await(t, owner, destination, "idle", "cut-off")
				}
				awaitMove(t, other, destination, id)
				wantVideo(t, v)
				wantConnections(t, cam, 2*time.Second, 1, 2)
				watch(t, platform, "live")
			})
		})
	}
}

func TestDestinationFollowsPublisher(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		platform, c, vp8 := startPlatform(t), startCluster(t), fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, c.nodes[0].LocalURL(), "yard", 10, vp8)
		send(t, c.nodes[1], "PUT", destination, `{"url":"`+platform.LocalURL()+`/whip/live"}`, 201)
		await(t, c.nodes[2], destination, "live", "")
		fixture.WaitLive(t, platform.LocalURL(), "live")
		v := gatewaytest.View(t, platform.LocalURL(), "live", vp8)

		heal := sim.Network(t).Partition(c.hosts["n1"])
		time.Sleep(6 * time.Second)
		wantVideo(t, v) // no other node has this media
		heal()
		time.Sleep(10 * time.Second)
		await(t, c.nodes[2], destination, "live", "")

		fixture.RequestOK(t, c.nodes[0].Node, "POST", room+"/move", `{"to":"n2"}`)
		awaitMove(t, c.nodes[2], destination, "n1")
		wantVideo(t, v)
		c.nodes[1].WantMetrics(t, "sluice_destination_failures_total 0") // the platform refuses a second publisher

		defer sim.Network(t).Partition(c.hosts["n2"])()
		await(t, c.nodes[1], destination, "idle", "cut-off")
	})
}

func TestFailingSourceKeepsOwner(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startCluster(t)
		send(t, c.nodes[1], "PUT", source, permanent, 201)
		id := await(t, c.nodes[0], source, "retrying", "unreachable").Node
		before, _ := c.nodes[0].Registry().Owner("yard")
		time.Sleep(70 * time.Second)
		if after, _ := c.nodes[0].Registry().Owner("yard"); after != before {
			t.Errorf("got the owner %+v, want %+v", after, before)
		}
		c.hosts[id].Crash()
		startCamera(t, camera.Config{})
		_, other := c.split(id)
		awaitMove(t, other, source, id)
	})
}

func TestDrainWithoutSuccessor(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam := startCamera(t, camera.Config{})
		c := startCluster(t)
		send(t, c.nodes[0], "PUT", source, permanent, 201)
		id := await(t, c.nodes[0], source, "live", "").Node
		owner, _ := c.split(id)
		for _, n := range c.nodes {
			if n != owner {
				wantDrained(t, n, 3*time.Second)
			}
		}
		wantDrained(t, owner, 8*time.Second)
		await(t, owner, source, "idle", "draining")
		fixture.RequestOK(t, owner.Node, "POST", "/v1/nodes/self/undrain", "")
		wantConnections(t, cam, 3*time.Second, 1, 2)
	})
}

func TestDemandWithoutCamera(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startCluster(t)
		send(t, c.nodes[0], "PUT", source, onDemand, 201)
		if id := await(t, c.nodes[0], source, "idle", "").Node; id != "" {
			t.Errorf("got the owner %s, want none", id)
		}
		fixture.HLSGet(t, c.nodes[0], "not-live", "/hls/yard/index.m3u8")
		await(t, c.nodes[1], source, "retrying", "unreachable")
		await(t, c.nodes[1], source, "idle", "")
		gatewaytest.View(t, c.nodes[1].LocalURL(), "yard", fixture.CodecNamed(t, "H264"))
		await(t, c.nodes[1], source, "retrying", "unreachable")
		c.hosts["n1"].Crash()
		if id := await(t, c.nodes[1], source, "retrying", "unreachable").Node; id != "n2" {
			t.Errorf("got the owner %s, want the viewer's node", id)
		}
	})
}

func TestOnDemandOnEdge(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, c := startCamera(t, camera.Config{}), startCluster(t)
		send(t, c.nodes[0], "PUT", source, onDemand, 201)
		watch(t, c.nodes[0], "yard").Close(t)
		wantConnections(t, cam, 32*time.Second, 0, 1)
		v := watch(t, c.nodes[1], "yard")
		wantConnections(t, cam, 35*time.Second, 1, 2)
		c.hosts["n1"].Crash()
		awaitMove(t, c.nodes[1], source, "n1")
		wantVideo(t, v)
	})
}

func TestOnDemandHLS(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, c := startCamera(t, camera.Config{}), startCluster(t)
		send(t, c.nodes[0], "PUT", source, onDemand, 201)
		for _, n := range c.nodes {
			fixture.HLSGet(t, n, "", "/hls/yard/index.m3u8")
			wantConnections(t, cam, 20*time.Second, 1, 1)
		}
		wantConnections(t, cam, 12*time.Second, 0, 1)
		fixture.HLSGet(t, c.nodes[1], "", "/hls/yard/index.m3u8")
		wantConnections(t, cam, 0, 1, 2)
	})
}

func TestRefusedRequestStartsNothing(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, c := startCamera(t, camera.Config{}), startCluster(t)
		send(t, c.nodes[0], "PATCH", room, `{"hls":false}`, 200)
		send(t, c.nodes[0], "PUT", source, onDemand, 201)
		fixture.HLSGet(t, c.nodes[0], "hls-off", "/hls/yard/index.m3u8")
		wantConnections(t, cam, time.Second, 0, 0)
	})
}

func TestOnDemandRecording(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, c := startCamera(t, camera.Config{}), startCluster(t)
		send(t, c.nodes[0], "PUT", source, onDemand, 201)
		send(t, c.nodes[1], "POST", room+"/recordings", "{}", 201)
		wantConnections(t, cam, 35*time.Second, 1, 1)
		c.hosts["n2"].Crash()
		awaitMove(t, c.nodes[0], source, "n2")
		wantConnections(t, cam, 2*time.Second, 1, 2)
		items, _ := fixture.ListPage[struct{ ID string }](t, c.nodes[0], "GET", room+"/recordings")
		for _, item := range items {
			send(t, c.nodes[0], "POST", "/v1/recordings/"+item.ID+"/stop", "", 200)
		}
		wantConnections(t, cam, 32*time.Second, 0, 2)
	})
}
