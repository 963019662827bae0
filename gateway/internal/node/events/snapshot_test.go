package events_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// TestLargeSnapshotsAreShared connects listeners while many sessions join. They must
// start from the same encoded snapshot and converge on the room's state.
func TestLargeSnapshotsAreShared(t *testing.T) {
	h := events.NewHub(events.Config{MaxEvents: 16})
	connect := func() events.Batch {
		t.Helper()
		var f replica
		l := listen(t, h, "")
		first, err := l.Take()
		if err != nil {
			t.Fatal(err)
		}
		list, err := first.Events()
		if err != nil {
			t.Fatal(err)
		}
		rest, _ := takeAll(t, l)
		for _, e := range append(list, rest...) {
			if err := f.take(e); err != nil {
				t.Fatal(err)
			}
		}
		if want, last := h.State("demo"); stateJSON(f.State) != stateJSON(want) || f.last != last || f.missed != 0 {
			t.Errorf("a reader has %s after %d, want %s after %d", stateJSON(f.State), f.last, stateJSON(want), last)
		}
		return first
	}
	join := func(n int) {
		_, last := h.State("demo")
		for i := range n {
			h.Publish("demo", events.SessionJoined, session(fmt.Sprint("session-", last, "-", i)))
		}
	}
	join(5)
	small := connect()
	join(1)
	if connect().Same(small) {
		t.Error("a small snapshot was reused after an event")
	}
	join(1000)
	large := connect()
	for range 15 {
		join(1)
		if !connect().Same(large) {
			t.Error("a large snapshot was encoded again after an event")
			break
		}
	}
	join(16) // the events since the snapshot are no longer buffered
	next := connect()
	if next.Same(large) {
		t.Error("got a cached snapshot whose following events are no longer buffered")
	}
	h.End("demo")
	h.Sweep(time.Now().Add(events.EndTimeout))
	if connect().Same(next) {
		t.Error("the next room starts with the previous room's snapshot")
	}
}
