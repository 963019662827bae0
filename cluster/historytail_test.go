package cluster

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestFindReusedTerm(t *testing.T) {
	store, err := openLogStore(filepath.Join(t.TempDir(), logFile), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	entry := func(index, term uint64, data string) *raft.Log {
		return &raft.Log{Index: index, Term: term, Data: []byte(data)}
	}
	if err := store.StoreLogs([]*raft.Log{entry(10, 3, "a"), entry(11, 3, "b"), entry(12, 5, "")}); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		tail []*raft.Log
		want uint64
	}{
		"the same entries":                     {[]*raft.Log{entry(11, 3, "b"), entry(12, 5, "")}, 0},
		"compacted entries":                    {[]*raft.Log{entry(9, 2, "x"), entry(10, 3, "a")}, 0},
		"uncommitted entries of a past leader": {[]*raft.Log{entry(11, 3, "b"), entry(12, 3, "c"), entry(13, 4, "d")}, 0},
		"another command in the same term":     {[]*raft.Log{entry(11, 3, "x")}, 11},
		"the same entry after another":         {[]*raft.Log{entry(11, 4, ""), entry(12, 5, "")}, 12},
		"an entry that the leader will write":  {[]*raft.Log{entry(12, 5, ""), entry(13, 5, "")}, 13},
	} {
		var tail []entryDigest
		for _, l := range c.tail {
			tail = append(tail, digestOf(l))
		}
		if got := store.findReusedTerm(tail, 5); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

// A voter stops before it learns that its last entries are committed, and the others are restored.
func TestVoterWithUnappliedEntriesOfAReusedTermLeaves(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes, copies := startCluster(t, 3), map[*testNode]string{}
		for _, s := range nodes {
			s.stop(t)
			copies[s] = s.copyDir(t)
		}
		restartAll(t, nodes, nodes)
		leader, others := leaderOf(t, nodes)
		ahead, restored, term := others[0], []*testNode{leader, others[1]}, leader.Status().Term
		createRooms(t, ahead.Node, 0, 5)
		for _, s := range nodes {
			s.stop(t)
		}
		setCommitIndex(t, ahead.dir, 1)
		for _, s := range restored {
			s.dir = copies[s]
			setTerm(t, s.dir, term-1)
		}
		restartAll(t, restored, nodes)
		isReused := leader.Status().Term == term // unless an election had no winner
		createRooms(t, leader.Node, 100, 140)
		ahead.start(t, joining(nodes, 3))
		testwait.Eventually(t, "the node to leave or to catch up", func() bool {
			_, isCurrent := ahead.Room("room-139")
			return isCurrent || ahead.Outdated() != nil
		})
		if _, hasOwn := ahead.Room("room-000"); hasOwn || isReused && !errors.Is(ahead.Outdated(), errDiverged) {
			t.Errorf("the node has applied its own entry (%t), or has not left: %v", hasOwn, ahead.Outdated())
		}
	})
}

func setCommitIndex(t *testing.T, dir string, index uint64) {
	t.Helper()
	store, err := openLogStore(filepath.Join(dir, logFile), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(store.putStable(commitKey, indexKey(index)), store.Close()); err != nil {
		t.Fatal(err)
	}
}
