//go:build long

package summary

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/analyticstest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// run starts the node's Replicator, and makes kill stop it.
func (n *testNode) run(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { n.Run(ctx) })
	kill := n.kill
	n.kill = func() { cancel(); wg.Wait(); kill() }
	t.Cleanup(n.kill)
}

// holds reports whether the node has a complete copy from the named one.
func (n *testNode) holds(t *testing.T, node string) bool {
	t.Helper()
	origins, err := n.store.Origins()
	must(t, err)
	return slices.ContainsFunc(origins, func(o rollup.Origin) bool { return o.Node == node && o.Version > 0 })
}

// TestEveryNodeIsLostInTurn replaces all nodes but the leader without a hand-over. The leader
// accepts no copies, so the figures last only if their holders pass them on.
func TestEveryNodeIsLostInTurn(t *testing.T) {
	t.Parallel()
	leader := startNode(t, "leader", t.TempDir(), nil)
	leader.refusing(pathImport)
	old := startNode(t, "n0", t.TempDir(), leader)
	awaitMembers(t, leader, old)
	old.count(t, "demo", 7)
	old.run(t)
	for i := 1; i <= 3; i++ {
		next := startNode(t, fmt.Sprint("n", i), t.TempDir(), leader)
		next.run(t)
		awaitMembers(t, leader, old, next)
		testwait.Eventually(t, "the new node has a copy", func() bool { return next.holds(t, "n0") })
		leader.expect(t, 7)
		old.kill()
		testwait.Eventually(t, "the node is removed", func() bool { return leader.node.Registry.Remove(t.Context(), old.node.ID, false) == nil })
		awaitMembers(t, leader, next)
		leader.expect(t, 7)
		old = next
	}
}

// TestInterruptedCopy breaks off a copy of many pages, and lets the node return.
func TestInterruptedCopy(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", t.TempDir(), nil)
	b := startNode(t, "b", t.TempDir(), a)
	awaitMembers(t, a, b)
	must(t, b.store.Load(analyticstest.Events(analyticstest.Config{Seed: 1, Start: time.Now().Add(-20 * time.Hour), Duration: 19 * time.Hour, Sessions: 30_000})))
	want := a.summary(t, allRooms).Totals
	var pages atomic.Int32
	a.refuse.Store(new(func(path string) bool { return path == pathImport && pages.Add(1) > 1 }))
	if err := b.replicate(t.Context(), true); err == nil {
		t.Fatalf("got no error after %d pages, want the second one refused", pages.Load())
	}
	a.expect(t, want.ViewerSessions)
	b.kill()
	if got := a.summary(t, allRooms); got.Totals.ViewerSessions > want.ViewerSessions || !slices.Equal(got.Unreachable, []string{"b"}) {
		t.Errorf("got %d viewers without %v, want at most %d without b", got.Totals.ViewerSessions, got.Unreachable, want.ViewerSessions)
	}

	a.refuse.Store(nil)
	b = startNode(t, "b", b.dir, a)
	awaitMembers(t, a, b)
	must(t, b.replicate(t.Context(), true))
	b.kill()
	must(t, a.node.Registry.Remove(t.Context(), "b", true))
	if got := a.summary(t, allRooms).Totals; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v from the copy, want %+v", got, want)
	}
}

// TestHandOverStartsWithOwnFigures ends a hand-over after one page, as its timeout would.
func TestHandOverStartsWithOwnFigures(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", t.TempDir(), nil)
	b := startNode(t, "b", t.TempDir(), a)
	awaitMembers(t, a, b)
	a.count(t, "demo", 1)
	must(t, a.replicate(t.Context(), false))
	c := startNode(t, "c", t.TempDir(), a)
	awaitMembers(t, a, b, c)
	b.count(t, "demo", 10)
	a.refusing(pathImport)
	var pages atomic.Int32
	c.refuse.Store(new(func(path string) bool { return path == pathImport && pages.Add(1) > 1 }))
	must(t, b.replicate(t.Context(), true))
	b.kill()
	a.expect(t, 11, "b")
}

// TestHandOverToDrainingNodeWarns covers two nodes that stop at once: the other one may have
// finished its own hand-over.
func TestHandOverToDrainingNodeWarns(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", t.TempDir(), nil)
	b := startNode(t, "b", t.TempDir(), a)
	awaitMembers(t, a, b)
	_, err := a.node.Registry.SetState(t.Context(), cluster.Request{}, "a", a.node.Registry.Self().Incarnation, cluster.Draining)
	must(t, err)
	testwait.Eventually(t, "b knows that a drains", func() bool { return len(b.node.Peers()) == 0 })
	b.count(t, "demo", 1)
	if err := b.replicate(t.Context(), true); !errors.Is(err, errNoPeer) || !a.holds(t, "b") {
		t.Errorf("got %v, want a copy and the error %q", err, errNoPeer)
	}
}

// TestNodesKeepDifferentMinutes checks that both nodes count the same whole days.
func TestNodesKeepDifferentMinutes(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", t.TempDir(), nil)
	noon := time.Now().UTC().Truncate(day).Add(-3*day + 12*time.Hour)
	viewer := func(node string, at time.Time) schema.Event {
		return schema.Event{Time: at, Type: schema.SessionStarted, Node: node, Room: "demo", Role: schema.Viewer}
	}
	must(t, a.store.Load(slices.Values([]schema.Event{viewer("a", noon), viewer("a", noon.Add(-2*time.Hour))})))

	// With the second limit, b deletes the minutes of that day.
	dir := t.TempDir()
	for _, keep := range []time.Duration{8 * day, day} {
		store, err := rollup.Open(rollup.Config{Path: filepath.Join(dir, "analytics.db"), KeepMinutes: keep})
		must(t, err)
		must(t, errors.Join(store.Load(slices.Values([]schema.Event{viewer("b", noon)})), store.Close()))
	}
	b := startNode(t, "b", dir, a)
	awaitMembers(t, a, b)
	for _, n := range []*testNode{a, b} {
		got, err := n.Summarize(t.Context(), Request{From: noon, To: noon.Add(time.Hour), By: rollup.ByHour, Limit: 10}, allRooms)
		must(t, err)
		if got.Resolution != "day" || got.To.Sub(got.From) != day || len(got.Items) != 1 || got.Totals.ViewerSessions != 4 {
			t.Errorf("got %+v, want one day with 4 viewers", got.Summary)
		}
	}
}
