package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

func TestAnswered(t *testing.T) {
	n := open(t, t.TempDir())
	created, refused := Request{ID: "a"}, Request{ID: "b"}
	for _, req := range []Request{created, refused, {}} {
		if n.Answered(req) {
			t.Errorf("%q is known before it was sent", req.ID)
		}
	}
	if _, err := n.CreateRoom(t.Context(), created, Room{Name: "demo"}); err != nil {
		t.Fatal(err)
	}
	if _, err := n.CreateRoom(t.Context(), refused, Room{Name: "demo"}); !errors.Is(err, ErrExists) {
		t.Fatalf("got %v, want ErrExists", err)
	}
	if _, err := n.CreateRoom(t.Context(), Request{}, Room{Name: "other"}); err != nil {
		t.Fatal(err)
	}
	for req, want := range map[Request]bool{created: true, refused: true, {}: false, {ID: "c"}: false} {
		if got := n.Answered(req); got != want {
			t.Errorf("%q: got %t, want %t", req.ID, got, want)
		}
	}
}

// An expired request is unknown even before the next write purges it.
func TestAnsweredAfterExpiry(t *testing.T) {
	for ago, want := range map[time.Duration]bool{requestTTL / 2: true, requestTTL + time.Second: false} {
		m := newMachine(t, nil)
		applied(t, m, entry(t, 1, time.Since(epoch)-ago, createRoom, Request{ID: "a"}, roomBody{Room: Room{Name: "demo"}}))
		if got := (&Node{machine: m}).Answered(Request{ID: "a"}); got != want {
			t.Errorf("%v ago: got %t, want %t", ago, got, want)
		}
	}
}

// More requests have expired than one command purges.
func TestExpiredRequestBeforePurge(t *testing.T) {
	m := newMachine(t, nil)
	last := Request{ID: "last"}
	for i := range 2 * maxPurge {
		applied(t, m, entry(t, uint64(i+1), time.Duration(i), deleteRoom, Request{ID: fmt.Sprint(i)}, nameBody{Name: "a"}))
	}
	applied(t, m, entry(t, 1000, time.Second, deleteRoom, last, nameBody{Name: "a"}))
	retryAt := requestTTL + 2*time.Second
	retry := func(index uint64, at time.Duration, want code) {
		t.Helper()
		if got := applied(t, m, entry(t, index, at, createRoom, last, roomBody{Room: Room{Name: "a"}}))[0]; got.Code != want {
			t.Errorf("after %v: got %q, want %q", at, got.Code, want)
		}
	}
	retry(1001, retryAt, done)
	for i := range uint64(5) { // purging must not remove the new record
		applied(t, m, entry(t, 1002+i, retryAt+time.Minute, deleteRoom, Request{}, nameBody{Name: "b"}))
	}
	retry(1010, retryAt+requestTTL-time.Second, done)
	retry(1011, retryAt+requestTTL+time.Second, exists)
}
