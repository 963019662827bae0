//go:build e2e

package calls_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// missedBy connects a device, and returns the callers that its snapshot names.
func missedBy(u fixture.CallUser) (callers []string) {
	device := u.Connect("")
	defer device.Close()
	for _, c := range device.Snapshot.Missed {
		callers = append(callers, c.From)
	}
	return callers
}

func TestOfflineCalleeLearnsOfCalls(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithKeys(t))
		const toBob = `{"to":["bob"]}`
		ann := nodes[0].User(t, "ann")
		bob := nodes[1].User(t, "bob")
		ann.Place(toBob, calls.Unavailable)
		nodes[0].User(t, "eve").Place(toBob, calls.Unavailable)
		ann.Place(toBob, calls.Unavailable)
		testwait.Eventually(t, "each caller is named once, on the other node", func() bool { return slices.Equal(missedBy(bob), []string{"eve", "ann"}) })
		if got := missedBy(ann); got != nil {
			t.Errorf("the caller: got missed calls from %v, want none", got)
		}

		phone := bob.Connect("")
		testwait.Eventually(t, "the callee is online", func() bool { return ann.IsOnline("bob") })
		c := ann.Place(toBob, calls.Ringing)
		phone.WantCall(c, "ringing")
		bob.Enter(c, "accept")
		ann.Act("", c, "hangup")
		testwait.Eventually(t, "an answered call settles the earlier one", func() bool { return slices.Equal(missedBy(bob), []string{"eve"}) })
	})
}

func TestMissedCallsAreLimited(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		var callers []string
		for i := range 22 {
			callers = append(callers, fmt.Sprint("caller-", i))
			n.User(t, callers[i]).Place(`{"to":["bob"]}`, calls.Unavailable)
		}
		if got := missedBy(n.User(t, "bob")); !slices.Equal(got, callers[2:]) {
			t.Errorf("got %v, want the last 20 callers", got)
		}
	})
}
