// Package sim runs a test in virtual time, on an in-memory network. Nodes, Raft, files and
// pion's clients are real, and no timeout depends on the machine's load.
//
// Test helpers open their sockets through this package, so that the same helper serves a
// simulated test and one on the real network.
package sim

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/test/memnet"
)

// settleTime lets data in flight, Raft's backoffs and pion's timeouts end after a test.
const settleTime = 2 * time.Minute

// world is the state of one simulated test.
type world struct {
	network *memnet.Network
	clients *memnet.Host
}

// worlds maps each simulated test to its world. A bubble has no subtests.
var worlds sync.Map

func worldOf(t testing.TB) *world {
	t.Helper()
	value, _ := worlds.Load(t)
	w, _ := value.(*world)
	return w
}

// Run runs test in a synctest bubble, whose clock starts at about the real time. It fails
// if a goroutine is left at the end.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	RunAt(t, time.Now().Truncate(time.Second).Add(time.Second), test)
}

// RunAt is like Run with a clock that starts at a time after the year 2000. Successive calls
// may go back in time.
func RunAt(t *testing.T, start time.Time, test func(*testing.T)) {
	t.Helper()
	w := startWatchdog(t.Name())
	defer w.stop()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(start))
		w.followClock(t)
		network := memnet.New(1)
		clients := network.Outside()
		worlds.Store(t, &world{network, clients})
		t.Cleanup(func() {
			worlds.Delete(t)
			clients.Crash() // closes idle connections
			time.Sleep(settleTime)
		})
		test(t)
	})
}

// Network returns the network of a simulated test, and nil for any other.
func Network(t testing.TB) *memnet.Network {
	t.Helper()
	if w := worldOf(t); w != nil {
		return w.network
	}
	return nil
}

// NodeEnv returns the environment for a new node. In a simulated test, it has a host of its own.
func NodeEnv(t testing.TB) *env.Env {
	t.Helper()
	if w := worldOf(t); w != nil {
		return &env.Env{Network: w.network.Host("", 0)}
	}
	return &env.Env{}
}

// ClientEnv returns the environment of the test's own sockets.
func ClientEnv(t testing.TB) *env.Env {
	t.Helper()
	if w := worldOf(t); w != nil {
		return &env.Env{Network: w.clients}
	}
	return nil
}
