package cluster_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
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
