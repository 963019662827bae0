package waiting

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

var loopback = netip.MustParseAddr("127.0.0.1")

type outcome struct {
	decision Decision
	err      error
}

// knock starts one request and returns once it is blocked or has ended.
func knock(ctx context.Context, ls *Lists, room string, p Person, from netip.Addr) <-chan outcome {
	done := make(chan outcome, 1)
	go func() {
		d, err := ls.Wait(ctx, room, p, from)
		done <- outcome{d, err}
	}()
	synctest.Wait()
	return done
}

func wantListed(t *testing.T, ls *Lists, want string) (version string) {
	t.Helper()
	synctest.Wait()
	people, version, err := ls.Watch(t.Context(), "demo", "")
	var ids []string
	for _, p := range people {
		ids = append(ids, p.ID)
	}
	if got := strings.Join(ids, " "); got != want || err != nil {
		t.Fatalf("got the list %q, %v, want %q", got, err, want)
	}
	return version
}

func wantEmpty(t *testing.T, ls *Lists) {
	t.Helper()
	time.Sleep(hold + grace)
	synctest.Wait()
	if ls.total != 0 || len(ls.rooms) != 0 {
		t.Errorf("got %d people in %d rooms, want nothing left", ls.total, len(ls.rooms))
	}
}

func TestDecisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls, ctx, now := &Lists{}, t.Context(), time.Now()
		bob := knock(ctx, ls, "demo", Person{ID: "bob", Since: now}, loopback)
		ann := knock(ctx, ls, "demo", Person{ID: "ann", Since: now.Add(-time.Minute)}, loopback) // waited on another node
		other := knock(ctx, ls, "other", Person{ID: "ann"}, loopback)
		wantListed(t, ls, "ann bob")
		if got := ls.Decide("demo", Denied, []string{"ann", "unknown"}); len(got) != 1 || (<-ann).decision != Denied {
			t.Errorf("got %v, want ann denied", got)
		}
		if got := ls.Decide("demo", Admitted, nil); len(got) != 1 || (<-bob).decision != Admitted {
			t.Errorf("got %v, want only bob admitted", got)
		}
		if got := <-knock(ctx, ls, "demo", Person{ID: "bob"}, loopback); got.decision != Admitted || time.Since(now) != 0 {
			t.Errorf("after a lost response: got %v after %v, want the decision at once", got, time.Since(now))
		}
		wantListed(t, ls, "")
		if got := <-other; got.decision != Undecided {
			t.Errorf("another room: got %v, want no decision", got)
		}
		wantEmpty(t, ls)
	})
}

func TestEntriesLastAsLongAsTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls := &Lists{}
		for range 3 {
			<-knock(t.Context(), ls, "demo", Person{ID: "ann"}, loopback)
			time.Sleep(grace - time.Millisecond)
			wantListed(t, ls, "ann")
		}
		time.Sleep(time.Millisecond)
		wantListed(t, ls, "")

		ctx, disconnect := context.WithCancel(t.Context())
		knock(ctx, ls, "demo", Person{ID: "ann"}, loopback)
		disconnect()
		wantListed(t, ls, "")
		wantEmpty(t, ls)
	})
}

func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls := &Lists{}
		version := wantListed(t, ls, "")
		for _, step := range []struct {
			name   string
			change func()
			after  time.Duration
			people int
		}{
			{"nothing", func() {}, hold, 0},
			{"an arrival", func() { _, _ = ls.Wait(t.Context(), "demo", Person{ID: "ann"}, loopback) }, time.Second, 1},
			{"a wake", func() { ls.Wake("demo") }, time.Second, 1},
			{"a decision", func() { ls.Decide("demo", Admitted, nil) }, time.Second, 0},
		} {
			start := time.Now()
			time.AfterFunc(time.Second, step.change)
			people, next, err := ls.Watch(t.Context(), "demo", version)
			version = next
			if err != nil || len(people) != step.people || time.Since(start) != step.after {
				t.Errorf("%s: got %v, %v after %v, want %d people after %v", step.name, people, err, time.Since(start), step.people, step.after)
			}
		}
		wantEmpty(t, ls)
	})
}

func TestLimits(t *testing.T) {
	for name, c := range map[string]struct {
		limit  int
		person func(i int) (id string, from netip.Addr)
	}{
		"room":     {maxPerRoom, func(i int) (string, netip.Addr) { return fmt.Sprint(i), loopback }},
		"address":  {maxPerSubnet, func(i int) (string, netip.Addr) { return fmt.Sprint(i), netip.MustParseAddr("192.0.2.1") }},
		"requests": {maxRequests, func(int) (string, netip.Addr) { return "ann", loopback }},
	} {
		synctest.Test(t, func(t *testing.T) {
			ls := &Lists{}
			for i := range c.limit + 1 {
				id, from := c.person(i)
				done := knock(t.Context(), ls, "demo", Person{ID: id}, from)
				if refused := len(done) > 0; refused != (i == c.limit) {
					t.Fatalf("%s: request %d of %d: refused is %t", name, i+1, c.limit, refused)
				} else if refused {
					if p, ok := errors.AsType[*problem.Error]((<-done).err); !ok || p.Type != "waiting-room-full" {
						t.Errorf("%s: got %v, want waiting-room-full", name, p)
					}
				}
			}
			wantEmpty(t, ls)
		})
	}
}

func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls, start := &Lists{}, time.Now()
		ann := knock(t.Context(), ls, "demo", Person{ID: "ann"}, loopback)
		ls.Close()
		if got := <-ann; got.decision != Undecided || time.Since(start) != 0 {
			t.Errorf("got %v after %v, want the request to end at once", got, time.Since(start))
		}
		if got := <-knock(t.Context(), ls, "demo", Person{ID: "ann"}, loopback); got.err == nil {
			t.Error("got no error after Close")
		}
	})
}

// Otherwise those who were denied could keep the list full, unseen by moderators.
func TestRequestsDoNotProlongADecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls, ctx, eve := &Lists{}, t.Context(), Person{ID: "eve"}
		first := knock(ctx, ls, "demo", eve, loopback)
		ls.Decide("demo", Denied, nil)
		<-first
		time.Sleep(grace - time.Second)
		if got := <-knock(ctx, ls, "demo", eve, loopback); got.decision != Denied {
			t.Errorf("got %v, want the decision", got)
		}
		time.Sleep(2 * time.Second)
		knock(ctx, ls, "demo", eve, loopback)
		wantListed(t, ls, "eve")
	})
}
