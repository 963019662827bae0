//go:build e2e

package calls_test

import (
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// offlineLimit is how long a client that is gone may count as online.
const offlineLimit = 20 * time.Second

// startVoters starts three nodes that are 20 ms apart, and waits until all of them vote.
func startVoters(t *testing.T) []fixture.Node {
	t.Helper()
	nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t))
	for _, n := range nodes {
		n.Host().Move(n.Name(), 20*time.Millisecond)
		testwait.Eventually(t, "all nodes vote", func() bool { return len(n.Registry().Status().Voters) == len(nodes) })
	}
	return nodes
}

func TestPresenceEndsWithTheToken(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		watcher := n.User(t, "watcher").Connect("?watch=ann")
		claims := fixture.ClaimsWith("ann", "*", auth.Call)
		claims.Expires = time.Now().Add(3 * time.Second)
		fixture.ConnectCallDevice(t, fixture.HTTP2.Client(t), n.LocalURL()+"/v1/me/events", fixture.Mint(t, claims)).WaitEnd(t)
		watcher.WantPresence("ann", true)
		watcher.WantPresence("ann", false)
	})
}

// Idle clients of every kind stay online through their heartbeats, at no cost to the registry.
func TestPresenceWritesNothing(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startVoters(t)
		time.Sleep(6 * time.Second) // the nodes store their first keys
		before := nodes[0].Registry().Status().Applied
		watcher := nodes[0].User(t, "watcher").Connect("?watch=sse,sse-h2,websocket,brief")

		nodes[0].User(t, "sse").Connect("")
		watcher.WantPresence("sse", true)
		fixture.ConnectCallDevice(t, fixture.HTTP2.Client(t), nodes[1].LocalURL()+"/v1/me/events", nodes[1].User(t, "sse-h2").Token)
		watcher.WantPresence("sse-h2", true)
		conn, _, err := websocket.Dial(t.Context(), nodes[2].LocalURL()+"/v1/me/events", &websocket.DialOptions{
			HTTPClient: sim.Client(t), Subprotocols: []string{"sluice.events", "bearer." + nodes[2].User(t, "websocket").Token},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.CloseNow() })
		if _, _, err := conn.Read(t.Context()); err != nil {
			t.Fatal(err)
		}
		conn.CloseRead(t.Context()) // answers pings
		watcher.WantPresence("websocket", true)

		brief := nodes[1].User(t, "brief").Connect("")
		watcher.WantPresence("brief", true)
		closed := time.Now()
		brief.Close()
		watcher.WantPresence("brief", false)
		if took := time.Since(closed); took > offlineLimit {
			t.Errorf("a closed stream: got offline after %v, want at most %v", took, offlineLimit)
		}

		time.Sleep(17 * time.Second) // two heartbeats
		if len(watcher.Events) > 0 {
			t.Errorf("got %+v while the clients were connected", <-watcher.Events)
		}
		if writes := nodes[0].Registry().Status().Applied - before; writes > 0 {
			t.Errorf("got %d registry writes, want 0", writes)
		}
	})
}

func TestRingReachesEveryNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const limit = 300 * time.Millisecond
		nodes := startVoters(t)
		for _, to := range nodes {
			callee := to.User(t, "on-"+to.Name())
			device := callee.Connect("")
			for _, from := range nodes {
				start := time.Now()
				c := from.User(t, "from-"+from.Name()).Place(`{"to":["on-`+to.Name()+`"]}`, calls.Ringing)
				device.WantCall(c, "ringing")
				if took := time.Since(start); took > limit {
					t.Errorf("from %s to %s: got a ring after %v, want at most %v", from.Name(), to.Name(), took, limit)
				}
				callee.Act("", c, "decline")
				device.WantCall(c, "declined")
			}
		}
	})
}

// The leader places two calls and crashes. The other nodes run their timers.
func TestCallsOutliveTheLeader(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startVoters(t)
		leader, survivor := nodes[0], nodes[1]
		if got := survivor.Registry().Status().Leader; got != leader.Name() {
			t.Fatalf("got the leader %q, want %s", got, leader.Name())
		}
		ann := leader.User(t, "ann")
		ann.Connect("")
		bobs := survivor.User(t, "bob").Connect("")
		watcher := survivor.User(t, "watcher").Connect("?watch=ann")
		answered := ann.Place(`{"to":["bob"]}`, calls.Ringing)
		leader.User(t, "bob").Enter(answered, "accept")
		bobs.WantCall(answered, "ringing", "accepted")
		unanswered := leader.User(t, "cy").Place(`{"to":["bob"],"timeout_ms":8000}`, calls.Ringing)
		bobs.WantCall(unanswered, "ringing")

		leader.Host().Crash()
		crashed := time.Now()
		watcher.WantPresence("ann", false)
		if took := time.Since(crashed); took > offlineLimit {
			t.Errorf("got the leader's client offline after %v, want at most %v", took, offlineLimit)
		}
		bobs.WantCall(unanswered, "missed")
		ann.Node = survivor
		ann.Enter(answered, "join")
		bobs.WantCall(answered, "ended") // nobody entered the room
		ann.AwaitRoomDeleted(answered)
	})
}
