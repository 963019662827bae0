package calls

import (
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
)

func problemType(err error) string {
	if e, ok := errors.AsType[*problem.Error](err); ok {
		return e.Type
	}
	return ""
}

func (n *simNode) wantState(t *testing.T, c Call, want State) {
	t.Helper()
	if got, err := n.Get(t.Context(), c.ID, c.From); err != nil || got.State != want {
		t.Errorf("got %s, %v, want %s", got.State, err, want)
	}
}

func TestCrossingCallsBecomeOne(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, seed, true)
			var anns, bobs Call
			var placing sync.WaitGroup
			placing.Go(func() { anns, _ = c.nodes[0].call("ann", "bob") })
			time.Sleep(time.Duration(seed*seed) * time.Millisecond / 2)
			bobs, _ = c.nodes[1].call("bob", "ann")
			placing.Wait()
			time.Sleep(time.Second)
			if list := c.nodes[2].List("ann"); len(list) != 1 || list[0].State != Accepted || list[0].ID != anns.ID || anns.ID != bobs.ID {
				t.Errorf("seed %d: got %+v, want one accepted call, which both requests returned", seed, list)
			}
		})
	}
}

func TestAbsentPartiesAreHungUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, true)
		n := c.nodes[0]
		accepted := func(callees ...string) Call {
			call, _ := n.call("ann", callees...)
			for _, callee := range callees {
				if _, err := n.Accept(t.Context(), call.ID, callee, ""); err != nil {
					t.Fatal(err)
				}
			}
			return call
		}
		neverEntered := accepted("bob")
		time.Sleep(absenceTimeout - time.Second)
		n.wantState(t, neverEntered, Accepted)
		time.Sleep(3 * checkInterval)
		n.wantState(t, neverEntered, Ended)

		c.occupied.Store(true)
		pair, group := accepted("bob"), accepted("bob", "cy")
		for range 3 { // as when a page is reloaded
			c.away.Delete("bob")
			time.Sleep(time.Minute)
			c.away.Store("bob", true)
			time.Sleep(absenceTimeout - time.Second)
			if got := len(n.List("bob")); got != 2 {
				t.Fatalf("after a short absence: got %d calls, want 2", got)
			}
		}
		time.Sleep(3 * checkInterval)
		n.wantState(t, pair, Ended)
		n.wantState(t, group, Accepted)
		if room, _ := n.Room(group.Room); !slices.Equal(room.Members, []string{"ann", "cy"}) {
			t.Errorf("got the members %v, want those who stayed", room.Members)
		}
	})
}

func TestRoomsOfApplicationsAreKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startCluster(t, 1, true).nodes[0]
		const name = "_call.01arz3ndektsv4rrffq69g5fav" // as long as that of a call
		_, _ = n.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: name})
		n.Apply(cluster.Change{Kind: cluster.Reloaded})
		time.Sleep(time.Minute)
		if _, exists := n.Room(name); !exists {
			t.Error("the room was deleted")
		}
	})
}

func TestOneCallerCannotUseUpTheRateOfACallee(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, false)
		for range 120 {
			var placing sync.WaitGroup
			for _, n := range c.nodes {
				placing.Go(func() { _, _ = n.call("ann", "bob") })
			}
			placing.Wait()
			time.Sleep(time.Second)
		}
		for range 20 {
			if _, err := c.nodes[0].call("cy", "bob"); err != nil {
				t.Fatalf("another caller: got %v", err)
			}
		}
	})
}

func TestRatesHoldAcrossNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, false)
		admitted := func(from, to func(i int) string) int {
			for i := range 100 {
				if _, err := c.nodes[i%3].call(from(i), to(i)); problemType(err) == "too-many-calls" {
					return i
				}
			}
			return 100
		}
		// A node learns of the last calls of the others up to 100 ms late.
		if got := admitted(func(int) string { return "ann" }, func(int) string { return "bob" }); got < 20 || got > 23 {
			t.Errorf("one caller: got %d calls, want about 20", got)
		}
		if _, err := c.nodes[0].call("cy", "bob"); err != nil {
			t.Errorf("another caller of the same callee: got %v", err)
		}
		if got := admitted(strconv.Itoa, func(int) string { return "dee" }); got < 40 || got > 43 {
			t.Errorf("one callee: got %d calls, want about 40", got)
		}
		time.Sleep(10 * time.Second)
		if _, err := c.nodes[0].call("ann", "dee"); err != nil {
			t.Errorf("later: got %v", err)
		}
	})
}

// TestReloadCatchesUp gives a node a snapshot in place of the changes that it missed.
func TestReloadCatchesUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, true)
		n, behind := c.nodes[0], c.nodes[1]
		stream, _ := behind.Connect("bob", nil, nil, noRecordings)
		first, _ := n.call("ann", "bob")
		time.Sleep(time.Second)
		stream.Take()
		behind.kill()
		_, _ = n.Cancel(t.Context(), first.ID, "ann")
		_, _ = n.call("cy", "bob")
		time.Sleep(time.Second)
		behind.state = c.state
		behind.Apply(cluster.Change{Kind: cluster.Reloaded})

		var got []events.Type
		queued, _ := stream.Take()
		for _, e := range queued {
			got = append(got, e.Type)
		}
		slices.Sort(got)
		if !slices.Equal(got, []events.Type{events.CallCancelled, events.CallRinging}) {
			t.Errorf("got %v, want the end of one call and the start of another", got)
		}
	})
}

func noRecordings() []share.Recording { return nil }
