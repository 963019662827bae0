package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// startFormerVoter returns a member whose log ends before the five rooms that it has.
func startFormerVoter(t *testing.T) (member *testNode, nodes []*testNode) {
	t.Helper()
	nodes = startCluster(t, 3)
	leader, others := leaderOf(t, nodes)
	others[0].stop(t)
	if err := leader.Remove(t.Context(), others[0].name, true); err != nil {
		t.Fatal(err)
	}
	member = others[1]
	testwait.Eventually(t, "one raft server", func() bool { return len(leader.view.servers()) == 1 })
	createRooms(t, leader.Node, 0, 5)
	testwait.Eventually(t, "the rooms to arrive", func() bool { return len(member.Rooms("", 0)) == 5 })
	return member, []*testNode{leader, member}
}

func TestRecoverOnFormerVoter(t *testing.T) {
	for name, end := range map[string]func(t *testing.T, member *testNode, nodes []*testNode){
		"stopped": func(t *testing.T, member *testNode, _ []*testNode) { member.stop(t) },
		"killed": func(t *testing.T, member *testNode, _ []*testNode) {
			dir := member.copyDir(t)
			member.stop(t)
			member.dir = dir
		},
		"restarted without a leader": func(t *testing.T, member *testNode, nodes []*testNode) {
			member.stop(t)
			member.start(t, joining(nodes, 3))
			member.stop(t)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				member, nodes := startFormerVoter(t)
				nodes[0].stop(t)
				end(t, member, nodes)
				var backup bytes.Buffer
				if err := BackupDir(t.Context(), member.dir, t.TempDir(), &backup); err != nil {
					t.Fatal(err)
				}
				if restored, err := RestoreBackup(t.TempDir(), &backup); err != nil || restored.Rooms != 5 {
					t.Errorf("got a backup of %+v, %v, want 5 rooms", restored, err)
				}
				if err := Recover(member.dir); err != nil {
					t.Fatal(err)
				}
				wantRooms(t, open(t, member.dir), 5)
			})
		})
	}
}

func TestKeptStateStaysUntilTheLogHasPassedIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		member, nodes := startFormerVoter(t)
		kept := filepath.Join(member.dir, keptStateFile)
		member.stop(t)
		if _, err := os.Stat(kept); err != nil {
			t.Fatal(err)
		}
		if got := diskspace.Allocated(kept); got >= preallocated {
			t.Errorf("the file takes %d bytes, want it to hold no reserve", got)
		}
		restartAll(t, nodes[1:], nodes)
		if _, err := os.Stat(kept); err != nil {
			t.Errorf("got %v, want the only copy that survives a power failure", err)
		}
		restartAll(t, []*testNode{newTestNode(t, 4)}, nodes)
		testwait.Eventually(t, "the node to vote again", func() bool { return member.view.isVoter() && member.raft.LastIndex() > member.Self().Incarnation })
		member.stop(t)
		restartAll(t, nodes[1:], nodes)
		if _, err := os.Stat(kept); !os.IsNotExist(err) {
			t.Errorf("got %v, want no file", err)
		}
	})
}

func TestRecoverOnKilledNodeThatNeverVoted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startCluster(t, 1)
		member := newTestNode(t, 2)
		restartAll(t, []*testNode{member}, nodes)
		createRooms(t, member.Node, 0, 5)
		dir := member.copyDir(t)
		if err := Recover(dir); err != nil {
			t.Fatal(err)
		}
		wantRooms(t, open(t, dir), 5)

		member.stop(t)
		if _, err := Open(t.Context(), Config{Dir: member.dir, Node: member.name}); !errors.Is(err, ErrCompany) {
			t.Errorf("without a cluster port: got %v, want ErrCompany", err)
		}
	})
}
