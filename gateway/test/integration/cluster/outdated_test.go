package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestStartingNodeAdmitsNoRevokedToken(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startBalancedCluster(t, 3, fixture.WithKeys(t))
		token := fixture.Mint(t, fixture.ClaimsWith("former", "*", auth.Admin, auth.Record))
		c.stop(0)
		c.nodes[1].Revoke(t, "all-admin-key", `{"identity":"former"}`)
		c.stop(1)
		c.stop(2)

		alone := fixture.Room{T: t, Node: c.start(0)}
		alone.Call("starting", "GET", "/v1/cluster/snapshot", token, "")
		alone.Call("starting", "GET", "/v1/rooms", token, "")
		alone.Call("starting", "POST", "/v1/nodes/n1/drain", token, "")
		alone.Call("starting", "GET", "/v1/me", "publish-key", "")
		alone.Call("", "GET", "/v1/cluster/snapshot", "all-admin-key", "")

		c.start(1)
		alone.Node.WaitReady(t)
		alone.Call("token-revoked", "GET", "/v1/cluster/snapshot", token, "")
	})
}

func TestRemovedNodeIsNotReady(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startBalancedCluster(t, 3, fixture.WithKeys(t))
		fixture.Room{T: t, Node: c.nodes[0]}.Call("", "DELETE", "/v1/nodes/n3?force=1", "all-admin-key", "")
		testwait.Eventually(t, "the node fails its readiness check", func() bool { return !c.nodes[2].Ready(t) })
		fixture.Room{T: t, Node: c.nodes[2]}.Offer("registry-unavailable", "/whip/demo", "publish-key")
	})
}

func TestRemovedNodeServesNoVideo(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startBalancedCluster(t, 3, fixture.WithKeys(t))
		c.nodes[0].CreateRoom(t, "all-admin-key", `{"name":"demo","public":true,"hls":true}`)
		fixture.Room{T: t, Node: c.nodes[0]}.Call("", "DELETE", "/v1/nodes/n3?force=1", "all-admin-key", "")
		testwait.Eventually(t, "the node fails its readiness check", func() bool { return !c.nodes[2].Ready(t) })
		removed := fixture.Room{T: t, Node: c.nodes[2]}
		removed.Offer("registry-unavailable", "/whep/demo", "")
		for _, path := range []string{"/hls/demo/index.m3u8", "/dvr/demo/index.m3u8", "/dvr/demo/clip.mp4?from=1m&to=now"} {
			removed.Call("registry-unavailable", "GET", path, "", "")
		}
	})
}

func TestOutdatedNodeClosesViewersThatOtherNodesCanServe(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes, codec := fixture.StartNodes(t, 2, fixture.WithKeys(t), fixture.WithRelayAlways), fixture.CodecNamed(t, "VP8")
		healthy, outdated := nodes[0], nodes[1]
		withToken := gatewaytest.Way{Token: fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Publish, auth.Subscribe))}
		healthy.CreateRoom(t, "all-admin-key", `{"name":"demo","public":true}`)
		gatewaytest.PublishBy(t, healthy.URL(), "demo", 30, withToken, codec)
		testwait.Eventually(t, "the room is live", func() bool { return healthy.IsLive("demo") })
		gatewaytest.View(t, outdated.URL(), "demo", codec)
		anonymous := outdated.SessionOf(t, "viewer")
		gatewaytest.ViewBy(t, outdated.URL(), "demo", withToken, codec)
		fixture.Room{T: t, Node: healthy}.Call("", "DELETE", "/v1/nodes/n2?force=1", "all-admin-key", "")
		if got := outdated.SessionOf(t, "viewer"); got != anonymous {
			t.Errorf("got the viewer %s, want only %s, which nothing can revoke", got, anonymous)
		}
	})
}

func TestSnapshotAndDeletionNeedAQuorum(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startBalancedCluster(t, 3, fixture.WithKeys(t))
		token := fixture.Mint(t, fixture.ClaimsWith("former", "*", auth.Admin, auth.Record))
		cutOff := fixture.Room{T: t, Node: c.nodes[2]}
		c.stop(0)
		c.stop(1)
		cutOff.Call("registry-unavailable", "GET", "/v1/cluster/snapshot", token, "")
		cutOff.Call("registry-unavailable", "DELETE", "/v1/recordings/"+strings.Repeat("a", 26), token, "")
		cutOff.Call("", "GET", "/v1/cluster/snapshot", "all-admin-key", "")
	})
}

// startWithSmallDisk starts three nodes. It returns the last, and a function that fills its disk
// and returns when it has missed changes.
func startWithSmallDisk(t *testing.T, options ...func(*gateway.Config)) (_ fixture.Node, fill func()) {
	t.Helper()
	c, fill := startClusterWithSmallDisk(t, options...)
	return c.nodes[2], fill
}

// startClusterWithSmallDisk is startWithSmallDisk, but returns the cluster. Its third node has the small disk.
func startClusterWithSmallDisk(t *testing.T, options ...func(*gateway.Config)) (_ *balancedCluster, fill func()) {
	t.Helper()
	dir := testenv.SmallDisk(t, "24m")
	c := startBalancedCluster(t, 3, append(options, func(cfg *gateway.Config) {
		if cfg.Node == "n3" {
			cfg.Data = filepath.Join(dir, "data")
		}
	})...)
	return c, func() {
		filler := filepath.Join(dir, "filler")
		if os.WriteFile(filler, make([]byte, 24<<20), 0o600) == nil {
			t.Fatal("the disk is not full")
		}
		t.Cleanup(func() { _ = os.Remove(filler) })
		// The first write that fails may fit when it is repeated, so more must follow.
		count, missed := 0, 0
		testwait.Eventually(t, "the node is outdated", func() bool {
			count++
			room := cluster.Room{Name: fmt.Sprint("large", count), PasswordHash: strings.Repeat("x", 100<<10)}
			_, _ = c.nodes[0].Registry().CreateRoom(t.Context(), cluster.Request{}, room) // it fails while the leader changes
			if c.nodes[2].Registry().Outdated() != nil {
				missed++
			}
			return missed > 3
		})
	}
}
