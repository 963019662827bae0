package dispatch_test

import (
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/dispatch"
)

func TestNestedDrainKeepsOrder(t *testing.T) {
	var got []int
	var q dispatch.Queue[int]
	q.Handle = func(v int) {
		if v == 1 {
			q.Put(3)
			if !q.Idle() {
				t.Error("got Idle false during Drain, want true")
			}
			q.Drain()
		}
		got = append(got, v)
	}
	q.Put(1)
	q.Put(2)
	if q.Idle() || len(got) != 0 {
		t.Errorf("before Drain: got Idle %t and %v, want false and no values", q.Idle(), got)
	}
	q.Drain()
	if want := []int{1, 2, 3}; !slices.Equal(got, want) || !q.Idle() {
		t.Errorf("got %v and Idle %t, want %v and true", got, q.Idle(), want)
	}
}

func TestZeroQueueDiscards(t *testing.T) {
	var q dispatch.Queue[int]
	q.Put(1)
	if !q.Idle() {
		t.Error("got Idle false, want true")
	}
	q.Drain()
}
