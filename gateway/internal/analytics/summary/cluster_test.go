package summary

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var allRooms = access.Scope{Rooms: []auth.Pattern{"*"}}

// testNode is a registry, a store and this package. Tests start its rounds of copying.
type testNode struct {
	*Service
	*Replicator
	node  *node.Node
	store *rollup.Store
	dir   string
	kill  func()
	// refuse, if set, picks the calls of other nodes that get 404, as from an older version.
	refuse atomic.Pointer[func(path string) bool]
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startNode starts a node that joins seed, or a new cluster if that is nil.
func startNode(t *testing.T, id, dir string, seed *testNode) *testNode {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	nodeConfig := node.Config{ID: id, Dir: dir, Listen: "127.0.0.1:0", Expect: 1, Log: log}
	if seed != nil {
		nodeConfig.Expect, nodeConfig.Join = 0, []string{seed.node.ClusterAddress()}
	}
	n := &testNode{dir: dir}
	var err error
	n.node, err = node.Open(t.Context(), nodeConfig)
	must(t, err)
	n.store, err = rollup.Open(rollup.Config{Path: filepath.Join(dir, "analytics.db")})
	must(t, err)
	n.kill = sync.OnceFunc(func() { must(t, errors.Join(n.node.Close(), n.store.Close())) })
	t.Cleanup(n.kill)
	cfg := Config{Store: n.store, Node: n.node, RPC: noderpc.New(n.node, log), Log: log}
	n.Service, n.Replicator = NewService(cfg), NewReplicator(cfg)
	handler := cfg.RPC.Handler(http.NotFoundHandler(), "")
	n.node.Attach(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refuse := n.refuse.Load(); refuse != nil && (*refuse)(r.URL.Path) {
			http.NotFound(w, r)
			return
		}
		handler.ServeHTTP(w, r)
	}), n.Apply)
	return n
}

func awaitMembers(t *testing.T, nodes ...*testNode) {
	t.Helper()
	testwait.Eventually(t, "the nodes know each other", func() bool {
		return !slices.ContainsFunc(nodes, func(n *testNode) bool {
			return !n.node.Started() || len(n.node.Peers()) != len(nodes)-1 || len(n.node.Registry.Members()) != len(nodes)
		})
	})
	if len(nodes) != 3 {
		return
	}
	// Voters are added one at a time. While there are two, the loss of either stops the registry.
	testwait.Eventually(t, "all three nodes vote", func() bool {
		voters := nodes[0].node.Registry.Status().Voters
		return !slices.ContainsFunc(nodes, func(n *testNode) bool { return !slices.Contains(voters, n.node.ID) })
	})
}

func (n *testNode) refusing(part string) {
	n.refuse.Store(new(func(path string) bool { return strings.Contains(path, part) }))
}

// count stores the starts of viewers.
func (n *testNode) count(t *testing.T, room string, viewers int) {
	t.Helper()
	for range viewers {
		n.store.Put(schema.Event{Time: time.Now(), Type: schema.SessionStarted, Node: n.node.ID, Room: room, Role: schema.Viewer})
	}
	must(t, n.store.Flush())
	n.Notify()
}

func (n *testNode) summary(t *testing.T, scope access.Scope) *Result {
	t.Helper()
	r, err := ParseRequest(nil, time.Now())
	must(t, err)
	result, err := n.Summarize(t.Context(), r, scope)
	must(t, err)
	return result
}

func (n *testNode) expect(t *testing.T, viewers int64, unreachable ...string) {
	t.Helper()
	if got := n.summary(t, allRooms); got.Totals.ViewerSessions != viewers || !slices.Equal(got.Unreachable, unreachable) {
		t.Errorf("%s: got %d viewers without %v, want %d without %v", n.node.ID, got.Totals.ViewerSessions, got.Unreachable, viewers, unreachable)
	}
}

func TestEachOriginCountsOnce(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", t.TempDir(), nil)
	b := startNode(t, "b", t.TempDir(), a)
	awaitMembers(t, a, b)
	a.expect(t, 0)
	a.count(t, "ours-1", 1)
	b.count(t, "ours-2", 10)
	b.count(t, "theirs", 100)
	must(t, b.replicate(t.Context(), false))
	b.count(t, "ours-3", 1000)
	a.expect(t, 1111)
	b.expect(t, 1111)

	limited := a.summary(t, access.Scope{Rooms: []auth.Pattern{"ours-*"}, Except: []string{"ours-3"}})
	if limited.Totals.ViewerSessions != 11 || len(limited.Items) != 2 {
		t.Errorf("got %+v, want 11 viewers in two rooms", limited)
	}

	for _, path := range []string{pathOrigins, pathQuery} { // the copy stands in
		b.refusing(path)
		a.expect(t, 111, "b")
	}

	a.refusing(pathImport)
	if err := b.replicate(t.Context(), true); err == nil {
		t.Error("got no error for a refused hand-over")
	}
	a.refuse.Store(nil)
	must(t, b.replicate(t.Context(), true))
	b.kill()
	a.expect(t, 1111, "b")
	must(t, a.node.Registry.Remove(t.Context(), "b", true))
	a.expect(t, 1111)

	b = startNode(t, "b", b.dir, a)
	awaitMembers(t, a, b)
	b.count(t, "theirs", 1)
	a.expect(t, 1112)
}

func TestSummariesAreLimited(t *testing.T) {
	t.Parallel()
	s := &Service{admitted: make(semaphore, maxRunning+maxWaiting), running: make(semaphore)} // none gets a turn
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for range cap(s.admitted) {
		wg.Go(func() { _, _ = s.Summarize(ctx, Request{}, allRooms) })
	}
	testwait.Eventually(t, "all wait", func() bool { return len(s.admitted) == cap(s.admitted) })
	_, err := s.Summarize(ctx, Request{}, allRooms)
	if p, ok := errors.AsType[*problem.Error](err); !ok || p.Type != "too-many-queries" {
		t.Errorf("got %v, want too-many-queries", err)
	}
	cancel()
	wg.Wait()
	if len(s.admitted) != 0 {
		t.Errorf("got %d slots in use, want 0", len(s.admitted))
	}
}
