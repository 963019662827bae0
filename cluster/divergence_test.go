package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// copyDir returns a copy of the directory of a stopped node.
func (s *testNode) copyDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(s.dir)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func restartAll(t *testing.T, nodes, all []*testNode) {
	t.Helper()
	for _, s := range nodes {
		s.start(t, joining(all, len(all)))
	}
	for _, s := range nodes {
		s.awaitReady(t)
	}
}

func testNodeAheadOfRestoredMajority(t *testing.T, sameTerm bool, laterWrites int) {
	nodes := startCluster(t, 3)
	ahead, restored := nodes[0], nodes[1:]
	stopAll := func() {
		for _, s := range nodes {
			s.stop(t)
		}
	}
	stopAll()
	copies := []string{restored[0].copyDir(t), restored[1].copyDir(t)}
	restartAll(t, nodes, nodes)
	createRooms(t, ahead.Node, 0, 30)
	term := ahead.Status().Term
	stopAll()

	if !sameTerm {
		term += 10
	}
	for i, s := range restored {
		s.dir = copies[i]
		setTerm(t, s.dir, term-1)
	}
	restartAll(t, restored, nodes)
	createRooms(t, restored[0].Node, 100, 100+laterWrites)
	wantDiverged(t, ahead, nodes)
	wantRoomsInBackup(t, ahead.dir, 30)
	ahead.stop(t)
	wantDiverged(t, ahead, nodes)
	claimWithRetry(t, restored[0], "room")
	for _, s := range restored {
		if err := s.Outdated(); err != nil {
			t.Errorf("%s: %v", s.name, err)
		}
	}

	stopAll()
	for _, s := range nodes {
		if got, err := HasDiverged(s.dir, t.TempDir()); err != nil || got != (s == ahead) {
			t.Errorf("%s: HasDiverged returned %t and %v, want %t", s.name, got, err, s == ahead)
		}
	}
	if err := Recover(ahead.dir); err != nil {
		t.Fatal(err)
	}
	restartAll(t, nodes[:1], nodes[:1])
	if _, ok := ahead.Room("room-029"); !ok {
		t.Error("the node has lost the changes that only it had")
	}
}

// wantDiverged starts a node, which must leave the cluster before it is ready.
func wantDiverged(t *testing.T, s *testNode, nodes []*testNode) {
	t.Helper()
	s.start(t, joining(nodes, 3))
	testwait.Eventually(t, "the node to leave", func() bool { return errors.Is(s.Outdated(), errDiverged) })
	select {
	case <-s.Ready():
		t.Error("the node is ready")
	default:
	}
}

// wantRoomsInBackup checks that a node has its own rooms, and none of the other side's.
func wantRoomsInBackup(t *testing.T, dir string, count int) {
	t.Helper()
	var backup bytes.Buffer
	restored := t.TempDir()
	if err := errors.Join(BackupDir(t.Context(), dir, t.TempDir(), &backup), restore(restored, &backup)); err != nil {
		t.Fatal(err)
	}
	if rooms := open(t, restored).Rooms("", 0); len(rooms) != count {
		t.Errorf("the backup has %d rooms, want %d", len(rooms), count)
	}
}

// growFromOneNode returns three voters, and a copy of the first one's directory from when it was alone.
func growFromOneNode(t *testing.T) (nodes []*testNode, alone string) {
	t.Helper()
	nodes = newTestNodes(t, 3)
	restartAll(t, nodes[:1], nil)
	nodes[0].stop(t)
	alone = nodes[0].copyDir(t)
	restartAll(t, nodes, nodes)
	awaitVoters(t, nodes, 3)
	return nodes, alone
}

func compactLogs(t *testing.T, nodes []*testNode) {
	t.Helper()
	for _, s := range nodes {
		config := s.raft.ReloadableConfig()
		config.TrailingLogs = 2
		if err := errors.Join(s.raft.ReloadConfig(config), s.raft.Snapshot().Error()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDivergedMemberThatNeverVotedKeepsItsState(t *testing.T) {
	for _, isKilled := range []bool{false, true} {
		t.Run(fmt.Sprint("killed ", isKilled), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := startCluster(t, 2)
				leader, others := leaderOf(t, nodes)
				member, older := others[0], leader.copyDir(t)
				createRooms(t, member.Node, 0, 20)
				leader.stop(t)
				leader.dir = older
				restartAll(t, []*testNode{leader}, nodes)
				testwait.Eventually(t, "the node to leave", func() bool { return member.store.has(divergedKey) })
				if isKilled {
					member.dir = member.copyDir(t)
				}
				member.stop(t)
				wantDiverged(t, member, nodes)
				member.stop(t)
				wantRoomsInBackup(t, member.dir, 20)
				if err := Recover(member.dir); err != nil {
					t.Fatal(err)
				}
				wantRooms(t, open(t, member.dir), 20)
			})
		})
	}
}

func TestLastWriteIsKnownAfterARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startCluster(t, 3)
		createRooms(t, nodes[0].Node, 0, 1)
		time.Sleep(3 * commitStoreDelay)
		for _, s := range nodes {
			s.stop(t)
		}
		nodes[0].start(t, joining(nodes, 3))
		wantRooms(t, nodes[0].Node, 1)
	})
}

func TestFormerVoterAheadOfRestoredLeaderLeaves(t *testing.T) {
	for _, laterWrites := range []int{0, 40} {
		t.Run(fmt.Sprint(laterWrites, " later writes"), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				member, nodes := startFormerVoter(t)
				leader := nodes[0]
				older := leader.copyDir(t)
				createRooms(t, leader.Node, 5, 20)
				testwait.Eventually(t, "the rooms to arrive", func() bool { return len(member.Rooms("", 0)) == 20 })
				member.stop(t)
				leader.stop(t)
				leader.dir = older
				restartAll(t, nodes[:1], nodes)
				createRooms(t, leader.Node, 100, 100+laterWrites)
				wantDiverged(t, member, nodes)
				wantRoomsInBackup(t, member.dir, 20)
				member.stop(t)
				if err := Recover(member.dir); err != nil {
					t.Fatal(err)
				}
				if _, ok := open(t, member.dir).Room("room-019"); !ok {
					t.Error("the node has lost the changes that only it had")
				}
			})
		})
	}
}

func TestRunningMemberAheadOfRestoredLeaderLeaves(t *testing.T) {
	for _, laterWrites := range []int{0, 40} {
		t.Run(fmt.Sprint(laterWrites, " later writes"), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				member, nodes := startFormerVoter(t)
				leader := nodes[0]
				older := leader.copyDir(t)
				createRooms(t, leader.Node, 5, 20)
				time.Sleep(2 * time.Second)
				leader.stop(t)
				leader.dir = older
				restartAll(t, nodes[:1], nodes)
				createRooms(t, leader.Node, 100, 100+laterWrites)
				testwait.Eventually(t, "the node to leave", func() bool { return errors.Is(member.Outdated(), errDiverged) })
				wantRoomsInBackup(t, member.dir, 20)
			})
		})
	}
}

// The restored voters use a term a second time, so raft would append their entries to the third's.
func TestVoterThatWasCutOffDuringARestoreLeaves(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes, copies := startCluster(t, 3), map[*testNode]string{}
		for _, s := range nodes {
			s.stop(t)
			copies[s] = s.copyDir(t)
		}
		restartAll(t, nodes, nodes)
		leader, others := leaderOf(t, nodes)
		ahead, restored, term := others[0], []*testNode{leader, others[1]}, leader.Status().Term
		createRooms(t, leader.Node, 0, 5)
		time.Sleep(2 * time.Second)
		ahead.layer.setIsolated(true)
		for _, s := range restored {
			s.stop(t)
			s.dir = copies[s]
			setTerm(t, s.dir, term-1)
		}
		restartAll(t, restored, nodes)
		createRooms(t, leader.Node, 100, 140)
		ahead.layer.setIsolated(false)
		testwait.Eventually(t, "the node to leave", func() bool { return errors.Is(ahead.Outdated(), errDiverged) })
		wantRoomsInBackup(t, ahead.dir, 5)
	})
}

func setTerm(t *testing.T, dir string, term uint64) {
	t.Helper()
	store, err := openLogStore(dir+"/"+logFile, nil)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := store.GetUint64(termKey)
	if err := errors.Join(err, store.SetUint64(termKey, max(stored, term)), store.Close()); err != nil {
		t.Fatal(err)
	}
}

// Raft's commit index is zero after a restart.
func TestStoredCommitIndexNeverFalls(t *testing.T) {
	store, err := openLogStore(t.TempDir()+"/"+logFile, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	for i, commit := range []uint64{0, 1, 0} {
		store.commit.Store(new(func() uint64 { return commit }))
		if err := store.StoreLog(&raft.Log{Index: uint64(i + 1), Term: 1}); err != nil {
			t.Fatal(err)
		}
	}
	if got := store.committed(); got != 1 {
		t.Errorf("got %d, want 1", got)
	}
}

func TestFollowerWithFullLogStaysCurrent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		logs, states := map[string]*disk{}, map[string]*disk{}
		leader, others := leaderOf(t, startCluster(t, 3, func(c *Config) {
			logs[c.Node], states[c.Node] = &disk{}, &disk{}
			c.logFault, c.stateFault = logs[c.Node].fault, states[c.Node].fault
		}))
		full := others[0]
		hasRoom := func(name string) func() bool {
			return func() bool { _, ok := full.Room(name); return ok && full.Outdated() == nil }
		}
		logs[full.name].full.Store(true)
		createRooms(t, leader.Node, 0, 1)
		testwait.Eventually(t, "the change to arrive without the log", hasRoom("room-000"))

		states[full.name].full.Store(true)
		createRooms(t, leader.Node, 1, 2)
		testwait.Eventually(t, "the node to report that it is outdated", func() bool { return full.Outdated() != nil })
		leader.stop(t)
		testwait.Eventually(t, "the leader to be lost", func() bool { return full.Status().Leader == "" })
		if full.Outdated() == nil {
			t.Error("the node is no longer outdated without a leader")
		}

		logs[full.name].full.Store(false)
		states[full.name].full.Store(false)
		testwait.Eventually(t, "the node to catch up", hasRoom("room-001"))
	})
}
