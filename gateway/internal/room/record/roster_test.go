package record

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/recording"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openRegistry starts a node that joins the given address, or else founds a cluster.
func openRegistry(ctx context.Context, t *testing.T, name string, join ...string) (n *cluster.Node, stop func()) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	port, err := link.Listen("127.0.0.1:0", link.Plain(name), log)
	must(t, err)
	n, err = cluster.Open(ctx, cluster.Config{Node: name, Dir: t.TempDir(), Log: log, Port: port, Join: join, Expect: 1 - len(join)})
	must(t, err)
	stop = sync.OnceFunc(func() { must(t, errors.Join(n.Close(), port.Close())) })
	t.Cleanup(stop)
	select {
	case <-n.Ready():
	case <-ctx.Done():
		t.Fatalf("%s is not ready", name)
	}
	return n, stop
}

func TestRosterRemembersFormerMembers(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	n1, _ := openRegistry(ctx, t, "n1")
	n2, stop := openRegistry(ctx, t, "n2", n1.Self().Address)
	leader, follower := newRoster(&recording.Config{Node: "n1"}, n1), newRoster(&recording.Config{Node: "n2"}, n2)
	want := func(when string, acts bool, unreachable ...string) {
		t.Helper()
		if a, u := leader.actsFor("n2"), leader.Unreachable(ctx, nil); a != acts || !slices.Equal(u, unreachable) {
			t.Errorf("%s: got actsFor %v and %v unreachable, want %v and %v", when, a, u, acts, unreachable)
		}
	}
	for _, state := range []recording.State{recording.Uploading, recording.Stored, recording.Ready} {
		must(t, follower.sync(ctx, recording.Stats{Count: map[recording.State]int64{state: 1}}))
		if _, holds := n1.Entry(holderTable, "n2"); holds == (state == recording.Stored) {
			t.Errorf("with a recording that is %s: got holder %v", state, holds)
		}
	}
	if l, f := leader.actsFor("unknown"), follower.actsFor("unknown"); !l || f {
		t.Errorf("an unknown node: got actsFor %v on the leader and %v on the follower", l, f)
	}
	want("alive", false)

	incarnation := n2.Self().Incarnation
	stop()
	_, err := n1.SetState(ctx, cluster.Request{}, "n2", incarnation, cluster.Dead)
	must(t, err)
	want("dead", true, "n2")

	must(t, n1.Remove(ctx, "n2", false))
	must(t, leader.sync(ctx, recording.Stats{}))
	leader = newRoster(&recording.Config{Node: "n1"}, n1) // as after a restart
	want("no longer a member", true, "n2")
	must(t, leader.Forget(ctx, "n2"))
	want("given up by the operator", true)
}

func TestOnlyNewlySilentMembersOutdateTheCatalog(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	n, _ := openRegistry(ctx, t, "n1")
	r := newRoster(&recording.Config{Node: "n1"}, n)
	for _, step := range []struct {
		name                   string
		silent                 []string
		cancelled, later, want bool
	}{
		{name: "cancelled query", silent: []string{"n2"}, cancelled: true},
		{name: "newly silent", silent: []string{"n2"}, want: true},
		{name: "another within the interval", silent: []string{"n2", "n3"}},
		{name: "after the interval", silent: []string{"n2", "n3"}, later: true, want: true},
		{name: "still silent", silent: []string{"n2", "n3"}, later: true},
		{name: "one answers again", silent: []string{"n3"}, later: true},
	} {
		if step.later {
			r.outdated = r.outdated.Add(-rescanInterval)
		}
		before := fmt.Sprint(n.Members(), r.outdated)
		query, cancel := context.WithCancel(ctx)
		if step.cancelled {
			cancel()
		}
		r.Unreachable(query, step.silent)
		cancel()
		if got := r.membership() != before; got != step.want {
			t.Errorf("%s: got outdated %v, want %v", step.name, got, step.want)
		}
	}
}
