//go:build e2e

package cluster

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestLinearizableUnderFaults(t *testing.T) { simulate(t, testLinearizableUnderFaults) }

func testLinearizableUnderFaults(t *testing.T) {
	faults, pause := testwait.Size(2, 6)*faultKinds, testwait.Size(150, 5)
	a := &chaosCluster{t: t, switches: map[string]*netSwitch{}, pause: pause}
	a.testNodes = startCluster(t, 3, a.withNetFault)
	for i, s := range a.testNodes {
		a.nodes[i].Store(s.Node)
	}
	until, cancel := context.WithCancel(t.Context())
	defer cancel()
	var running sync.WaitGroup
	for client := range 8 {
		running.Go(func() { a.run(until, client) })
	}
	rnd := rand.New(rand.NewPCG(1, 2))
	for fault := range faults {
		a.injectFault(rnd.IntN(len(a.testNodes)), fault, rnd)
	}
	cancel()
	running.Wait()

	if got := porcupine.CheckOperationsTimeout(ownerModel(), a.history, 30*time.Second); got != porcupine.Ok {
		t.Errorf("%d calls, %d faults: got %s, want %s", len(a.history), faults, got, porcupine.Ok)
	}
	outcomes := map[string]int{}
	for _, o := range a.history {
		outcomes[o.Output.(ownerCall).op+" "+o.Output.(ownerCall).err]++
	}
	t.Log(faults, "faults", outcomes)
	for _, want := range []string{"claim ", "move ", "move conflict", "read "} {
		if outcomes[want] == 0 {
			t.Errorf("the history has no %q call", want)
		}
	}
	if got := porcupine.CheckOperationsTimeout(ownerModel(), withStaleRead(a.history), 30*time.Second); got != porcupine.Illegal {
		t.Errorf("history with a stale read: got %s, want %s", got, porcupine.Illegal)
	}
}
