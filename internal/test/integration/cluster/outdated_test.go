package cluster_test

import (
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
