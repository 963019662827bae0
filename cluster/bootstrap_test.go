package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// New nodes form one cluster, whatever their start order and timing.
func TestBootstrapInAnyOrder(t *testing.T) {
	rounds := testwait.Size(4, 100)
	for round := range rounds {
		for _, tc := range []struct{ nodes, expect int }{{3, 3}, {5, 3}} {
			t.Run(fmt.Sprint(tc.nodes, "/", round), func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					rnd := rand.New(rand.NewPCG(uint64(round), uint64(tc.nodes)))
					nodes := newTestNodes(t, tc.nodes)
					var starting sync.WaitGroup
					for _, s := range nodes {
						wait := time.Duration(rnd.IntN(1+100*round)) * time.Millisecond
						starting.Go(func() {
							later, cancel := context.WithTimeout(t.Context(), wait)
							defer cancel()
							<-later.Done()
							s.start(t, joining(nodes, tc.expect))
						})
					}
					starting.Wait()
					ids := map[string]bool{}
					for _, s := range nodes {
						s.awaitReady(t)
						ids[s.Status().ID] = true
					}
					if len(ids) != 1 {
						t.Errorf("got clusters %v, want one", ids)
					}
					testwait.Eventually(t, "every node to list all members", func() bool {
						return !slices.ContainsFunc(nodes, func(s *testNode) bool { return len(s.Members()) != tc.nodes })
					})
				})
			})
		}
	}
}

// Config.Join names only the first nodes, so the others must find a bootstrapping node
// that is not among them.
func TestBootstrapOutsideJoin(t *testing.T) { simulate(t, testBootstrapOutsideJoin) }

func testBootstrapOutsideJoin(t *testing.T) {
	nodes := newTestNodes(t, 4)
	for _, s := range nodes { // to learn their IDs
		s.start(t, joining(nodes, 0))
		s.stop(t)
	}
	slices.SortFunc(nodes, func(a, b *testNode) int { return strings.Compare(a.voter, b.voter) })
	for _, s := range nodes {
		s.start(t, joining(nodes[1:], len(nodes)))
	}
	awaitVoters(t, nodes, 3)
}

// Fewer nodes than Config.Expect do not bootstrap a cluster.
func TestBootstrapWaitsForExpect(t *testing.T) { simulate(t, testBootstrapWaitsForExpect) }

func testBootstrapWaitsForExpect(t *testing.T) {
	nodes := newTestNodes(t, 3)
	for _, s := range nodes[:2] {
		s.start(t, joining(nodes, 3))
	}
	testwait.Eventually(t, "mutual discovery", func() bool {
		_, a := nodes[0].view.addressBook.node("n2")
		_, b := nodes[1].view.addressBook.node("n1")
		return a && b
	})
	for _, s := range nodes[:2] {
		if id := s.Status().ID; id != "" {
			t.Errorf("%s belongs to cluster %s", s.name, id)
		}
		soon, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		if _, err := s.CreateRoom(soon, Request{}, Room{Name: "early"}); !errors.Is(err, ErrNoLeader) {
			t.Errorf("%s: got %v, want ErrNoLeader", s.name, err)
		}
		cancel()
	}
	nodes[2].start(t, joining(nodes, 3))
	awaitVoters(t, nodes, 3)
}

// A promise survives a restart and lasts until its holder reports that the round is
// over.
func TestPromise(t *testing.T) {
	dir := t.TempDir()
	store, err := openLogStore(dir+"/log.db", nil)
	if err != nil {
		t.Fatal(err)
	}
	f, err := loadBootstrapState("m", store)
	if err != nil {
		t.Fatal(err)
	}
	request := func(f *bootstrapState, voter string, round uint64) bool {
		return f.grantPromise(greeting{Voter: voter, Address: "there", Asks: round})
	}
	if request(f, "x", 1) {
		t.Error("promised to a higher id")
	}
	if !request(f, "c", 1) || !request(f, "c", 2) {
		t.Error("no promise to a lower id")
	}
	if request(f, "a", 1) {
		t.Error("promised twice")
	}
	if _, ok := f.startRound(); ok {
		t.Error("started a round after giving a promise")
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if store, err = openLogStore(dir+"/log.db", nil); err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if f, err = loadBootstrapState("m", store); err != nil {
		t.Fatal(err)
	}
	if request(f, "a", 1) {
		t.Error("the promise was lost in a restart")
	}
	if err := f.release(promise{"c", "there", 1}); err != nil || request(f, "a", 1) {
		t.Errorf("the end of an earlier round released it (%v)", err)
	}
	if err := f.release(promise{"c", "there", 2}); err != nil || !request(f, "a", 1) {
		t.Errorf("the end of its round did not release it (%v)", err)
	}
	if err := f.release(promise{"a", "there", 1}); err != nil {
		t.Fatal(err)
	}
	if _, ok := f.startRound(); !ok {
		t.Error("could not start a round after the release")
	}
	if request(f, "a", 3) {
		t.Error("promised during its own round")
	}
	f.endRound()
	if err := store.setCluster("z"); err != nil || request(f, "a", 4) {
		t.Errorf("promised though it belongs to a cluster (%v)", err)
	}
}

// Two nodes with an Expect of 1 that list each other form one cluster, not two.
func TestBootstrapNeedsMajority(t *testing.T) { simulate(t, testBootstrapNeedsMajority) }

func testBootstrapNeedsMajority(t *testing.T) {
	nodes := newTestNodes(t, 2)
	for i, s := range nodes {
		s.start(t, func(c *Config) { c.Join, c.Expect = []string{nodes[1-i].address}, 1 })
	}
	for _, s := range nodes {
		s.awaitReady(t)
	}
	if a, b := nodes[0].Status().ID, nodes[1].Status().ID; a != b {
		t.Errorf("got clusters %s and %s", a, b)
	}
	alone := newTestNode(t, 3)
	alone.start(t, joining([]*testNode{alone}, 1))
	alone.awaitReady(t)
}

// A node that crashes between the steps of a bootstrap completes it after a restart.
func TestCrashDuringBootstrap(t *testing.T) {
	t.Parallel()
	for name, alone := range map[string]bool{"with others": false, "alone": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := newTestNode(t, 1)
				store, err := openLogStore(filepath.Join(s.dir, logFile), nil)
				if err != nil {
					t.Fatal(err)
				}
				voter, err := store.identify(false, false)
				if err != nil {
					t.Fatal(err)
				}
				_, transport := raft.NewInmemTransport("")
				conf := raftConfig(voter, newRaftLog(slog.New(slog.DiscardHandler)))
				if err := raft.BootstrapCluster(conf, store, store, raft.NewInmemSnapshotStore(), transport, singleVoterConfig(voter)); err != nil {
					t.Fatal(err)
				}
				if err := store.Close(); err != nil {
					t.Fatal(err)
				}
				if alone {
					s.Node = open(t, s.dir)
				} else {
					s.start(t, joining([]*testNode{s}, 3))
					s.awaitReady(t)
				}
				if got := s.Status().ID; got != voter {
					t.Errorf("got cluster %q, want %q", got, voter)
				}
			})
		})
	}
}
