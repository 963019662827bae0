package cluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Non-voters follow the voters' state and replace voters that are lost.
func TestVoterReplacement(t *testing.T) { simulate(t, testVoterReplacement) }

func testVoterReplacement(t *testing.T) {
	quick := func(c *Config) { c.forgetAfter = 300 * time.Millisecond }
	nodes := newTestNodes(t, 5)
	for _, s := range nodes[:4] {
		s.start(t, joining(nodes, 3), quick)
	}
	awaitVoters(t, nodes[:4], 3)
	var follower *testNode
	for _, s := range nodes[:4] {
		if !s.view.isVoter() {
			follower = s
		}
	}
	for _, s := range nodes[:4] {
		if _, err := s.CreateRoom(t.Context(), Request{}, Room{Name: "by-" + s.name}); err != nil {
			t.Fatal(err)
		}
		if _, ok := s.Room("by-" + s.name); !ok {
			t.Errorf("%s does not read what it wrote", s.name)
		}
	}
	if err := follower.Sync(t.Context()); err != nil || len(follower.Rooms("", 0)) != 4 {
		t.Errorf("%s has %d rooms, %v; want 4", follower.name, len(follower.Rooms("", 0)), err)
	}
	if follower.view.isRaftServer() || follower.raft.LastIndex() != 0 {
		t.Errorf("%s is in the raft configuration", follower.name)
	}

	nodes[4].start(t, joining(nodes, 3), quick)
	awaitVoters(t, nodes, 5)

	leader, others := leaderOf(t, nodes)
	if err := leader.Remove(t.Context(), others[0].name, false); !errors.Is(err, ErrConflict) {
		t.Errorf("removed alive: got %v, want ErrConflict", err)
	}
	// Two voters stop for good. No node can replace them, so they keep their votes
	// until they are removed.
	for _, s := range others[:2] {
		s.stop(t)
	}
	testwait.Eventually(t, "both to be marked dead", func() bool {
		a, _ := leader.machine.member(others[0].name)
		b, _ := leader.machine.member(others[1].name)
		return a.State == Dead && b.State == Dead
	})
	if got := len(leader.Status().Voters); got != 5 {
		t.Errorf("got %d voters, want the dead to keep their votes", got)
	}
	for _, s := range others[:2] {
		if err := others[2].Remove(t.Context(), s.name, false); err != nil {
			t.Error(err)
		}
	}
	left := []*testNode{leader, others[2], others[3]}
	awaitVoters(t, left, 3)
	if got := strings.Join(leader.Status().Voters, " "); strings.Contains(got, others[0].name) {
		t.Errorf("got voters %s", got)
	}

	// One node returns and another dies, whose vote goes to the returned node.
	others[0].start(t, joining(nodes, 3), quick)
	others[0].awaitReady(t)
	others[2].stop(t)
	testwait.Eventually(t, "the dead voter was replaced and removed", func() bool {
		_, ok := leader.machine.member(others[2].name)
		return others[0].view.isVoter() && !ok
	})
	claimWithRetry(t, others[0], "at last")
}

// A node that is further behind than the log reaches receives the whole state, whether
// or not it is a voter.
func TestFarBehind(t *testing.T) { simulate(t, testFarBehind) }

func testFarBehind(t *testing.T) {
	short := func(c *Config) { c.tune = shortLog }
	nodes := newTestNodes(t, 4)
	for _, s := range nodes {
		s.start(t, joining(nodes, 3), short)
	}
	awaitVoters(t, nodes, 3)
	leader, others := leaderOf(t, nodes)
	for _, s := range others {
		if s.view.isVoter() {
			continue
		}
		s.stop(t)
	}
	voter := others[0]
	if !voter.view.isVoter() {
		voter = others[1]
	}
	voter.stop(t)
	createRooms(t, leader.Node, 0, 200)
	if err := leader.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	for _, s := range others {
		s.stop(t)
		s.start(t, joining(nodes, 3), short)
	}
	awaitVoters(t, nodes, 3)
	for _, s := range nodes {
		wantRooms(t, s.Node, 200)
	}
	for _, s := range nodes { // restart all nodes from disk
		s.stop(t)
	}
	for _, s := range nodes {
		s.start(t, joining(nodes, 3), short)
	}
	awaitVoters(t, nodes, 3)
	for _, s := range nodes {
		wantRooms(t, s.Node, 200)
	}
}

func TestVotersFor(t *testing.T) {
	for nodes, want := range []int{1, 1, 1, 3, 3, 5, 5, 5} {
		if got := votersFor(nodes); got != want {
			t.Errorf("%d nodes: got %d, want %d", nodes, got, want)
		}
	}
}
