//go:build e2e

package cluster_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestOutdatedNodeExtendsNoAccess(t *testing.T) {
	t.Parallel()
	testenv.Need(t, testenv.Root)
	sim.Run(t, func(t *testing.T) {
		n, fill := startWithSmallDisk(t, fixture.WithKeys(t), func(cfg *gateway.Config) {
			cfg.ICEServersFile = filepath.Join(t.TempDir(), "servers")
			fixture.WriteFile(t, cfg.ICEServersFile, "turn:127.0.0.1:3478 secret=0123456789abcdef")
		})
		room, token := fixture.Room{T: t, Node: n}, fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Publish, auth.Subscribe))
		session := "/s/" + filepath.Base(room.Offer("", "/whip/demo", token))
		room.Call("", "POST", session+"/refresh", token, "")
		room.WantICEServers(token, true)
		fill()
		room.Call("registry-unavailable", "POST", session+"/refresh", token, "")
		room.WantICEServers(token, false)
	})
}

func TestOutdatedNodeDrainsBeforeTheDeadline(t *testing.T) {
	t.Parallel()
	testenv.Need(t, testenv.Root)
	sim.Run(t, func(t *testing.T) {
		n, fill := startWithSmallDisk(t, func(cfg *gateway.Config) { cfg.URL = cfg.NodeURL })
		startEncoder(t, n)
		fill()
		n.Do(t, "POST", "/v1/nodes/self/drain", fixture.AsJSON, `{"publishers":"kick","deadline":"1h"}`)
		testwait.Eventually(t, "the node is drained", func() bool { return drainStatusOf(t, n).Phase == "drained" })
	})
}

func TestOutdatedNodeStopsWithoutWaitingForEncoders(t *testing.T) {
	t.Parallel()
	testenv.Need(t, testenv.Root)
	sim.Run(t, func(t *testing.T) {
		n, fill := startWithSmallDisk(t, func(cfg *gateway.Config) { cfg.URL, cfg.DrainDeadline = cfg.NodeURL, 2*time.Minute })
		startEncoder(t, n)
		fill()
		testwait.Eventually(t, "the node has stopped", stopInBackground(n))
	})
}

func TestOutdatedNodeHandsOverItsRooms(t *testing.T) {
	t.Parallel()
	testenv.Need(t, testenv.Root)
	sim.Run(t, func(t *testing.T) {
		c, fill := startClusterWithSmallDisk(t)
		obs := c.startOBS(2, "room")
		v := playPlainly(t, c.url+"/whep/room", fixture.CodecNamed(t, "H264"))
		awaitPlaying(t, v)
		fill()
		c.unbalance(2)
		testwait.Eventually(t, "the room has moved", func() bool { return c.nodes[0].OwnerOf("room") != "n3" && c.nodes[1].OwnerOf("room") != "n3" })
		gatewaytest.Publish(t, c.url, "room/other", 30, fixture.CodecNamed(t, "VP8"))

		// The node cannot store that the room moves again.
		owner := slices.IndexFunc(c.nodes, func(n fixture.Node) bool { return n.Name() == c.nodes[0].OwnerOf("room") })
		next := c.nodes[1-owner]
		fixture.RequestOK(t, c.nodes[0].Node, "POST", "/v1/rooms/room/move", `{"to":"`+next.Name()+`"}`)
		testwait.Eventually(t, "the node follows the room", func() bool { return c.nodes[2].OwnerOf("room") == next.Name() })
		time.Sleep(time.Minute)
		awaitPlaying(t, play(t, c.url+"/whep/room/main", fixture.CodecNamed(t, "H264")))
		wantAllFrames(t, moveFreeze, v)
		if got := obs.Report().Sessions; got != 1 {
			t.Errorf("got %d sessions of OBS, want 1", got)
		}
	})
}
