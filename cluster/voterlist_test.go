package cluster

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestListWithoutMembersIsIgnored(t *testing.T) {
	simulate(t, func(t *testing.T) {
		t.Helper()
		if got := votersAfterGrowth(t, "a b c"); len(got) != 5 {
			t.Errorf("got the voters %v, want five", got)
		}
	})
}

// Each of two nodes has a list that names only the other, as halfway through a change.
func TestDifferingListsMoveLeadershipSlowly(t *testing.T) {
	simulate(t, func(t *testing.T) {
		t.Helper()
		nodes := newTestNodes(t, 3)
		for i, voter := range []string{"n2", "n1", "n1"} {
			nodes[i].start(t, joining(nodes, 3), func(c *Config) { c.Voters = []string{voter} })
		}
		time.Sleep(time.Minute)
		if got := nodes[0].raft.CurrentTerm(); got > 15 {
			t.Errorf("got %d terms in a minute, want at most 15", got)
		}
	})
}

func TestEvenListIsReported(t *testing.T) {
	members := []Member{{Node: "a"}, {Node: "b"}, {Node: "c"}, {Node: "d"}}
	for list, want := range map[string]int{"a": 0, "a b": 1, "a b c": 0, "a b c d": 1} {
		var log strings.Builder
		n := &Node{log: slog.New(slog.NewTextHandler(&log, nil)), voterList: voterList{names: strings.Fields(list)}}
		n.listedVoters(members)
		n.listedVoters(members)
		if got := strings.Count(log.String(), "even number"); got != want {
			t.Errorf("%s: got %d warnings, want %d", list, got, want)
		}
	}
}

// votersAfterGrowth adds n4 to n6 to a cluster of n1 to n3.
func votersAfterGrowth(t *testing.T, list string) []string {
	t.Helper()
	nodes := newTestNodes(t, 6)
	for i, s := range nodes {
		s.start(t, joining(nodes[:3], 3), func(c *Config) { c.Voters = strings.Fields(list) })
		if i >= 2 {
			time.Sleep(10 * time.Second)
		}
	}
	leader, _ := leaderOf(t, nodes)
	return slices.Sorted(slices.Values(leader.Status().Voters))
}

func TestMistypedNameCostsNoVote(t *testing.T) {
	p := plan{listed: 3, members: []memberStatus{{}, {}, {unlisted: true}, {unlisted: true}, {unlisted: true}}}
	for voters, want := range map[int]int{1: 1, 3: 3, 5: 3} {
		if got := p.wantedVoters(voters); got != want {
			t.Errorf("with %d voters: got %d, want %d", voters, got, want)
		}
	}
}

func TestUnlistedVoterStaysWhileAListedOneIsDown(t *testing.T) {
	voter := func(name string, healthy, unlisted bool) memberStatus {
		return memberStatus{Voter: name, server: &raft.Server{ID: raft.ServerID(name)}, healthy: healthy, unlisted: unlisted}
	}
	for _, c := range []struct{ listedIsUp, unlistedIsUp, demotes bool }{{true, true, true}, {false, true, false}, {false, false, true}} {
		voters := []memberStatus{voter("a", true, false), voter("b", true, false), voter("c", c.listedIsUp, false), voter("d", c.unlistedIsUp, true)}
		if got := (plan{self: "a"}).demote(voters) != nil; got != c.demotes {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
