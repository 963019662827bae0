package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// slowResponses is a network whose outgoing connections can hold back what they receive.
type slowResponses struct {
	link.Network
	heldUntil atomic.Int64 // in Unix nanoseconds
}

func (n *slowResponses) hold(d time.Duration) { n.heldUntil.Store(time.Now().Add(d).UnixNano()) }

func (n *slowResponses) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := n.Network.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return slowConn{c, n}, nil
}

type slowConn struct {
	net.Conn
	network *slowResponses
}

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	time.Sleep(time.Until(time.Unix(0, c.network.heldUntil.Load())))
	return n, err
}

// startSlowFollower starts three nodes, and returns a follower with its network.
func startSlowFollower(t *testing.T) (leader, follower *testNode, network *slowResponses) {
	t.Helper()
	nodes := newTestNodes(t, 3)
	for _, s := range nodes {
		s.network = &slowResponses{Network: networkOf(t)}
		s.start(t, joining(nodes, 3))
	}
	awaitVoters(t, nodes, 3)
	time.Sleep(newLeaderGrace)
	leader, others := leaderOf(t, nodes)
	return leader, others[0], others[0].network.(*slowResponses)
}

func TestSlowHeartbeatResponseDoesNotSilenceANode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		leader, follower, network := startSlowFollower(t)
		want := follower.Self()
		network.hold(leaderCallTimeout)
		time.Sleep(3 * leaderCallTimeout)
		if got, _ := leader.machine.member(follower.name); got != want {
			t.Errorf("got %+v, want it unchanged from %+v", got, want)
		}
	})
}

// Each heartbeat in flight gets the response that the node is dead. A second rejoin would
// take the node's new rooms away.
func TestDeadNodeRejoinsOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		leader, follower, network := startSlowFollower(t)
		before := follower.Self().Incarnation
		if _, err := leader.SetState(t.Context(), Request{}, follower.name, before, Dead); err != nil {
			t.Fatal(err)
		}
		applied := leader.Status().Applied
		network.hold(deadAfter)
		testwait.Eventually(t, "the node rejoins", func() bool { return follower.Self().Incarnation > before })
		time.Sleep(3 * leaderCallTimeout)
		if got := leader.Status().Applied - applied; got != 1 {
			t.Errorf("got %d writes, want 1", got)
		}
	})
}
