package cluster

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func (l *logBuffer) capture(c *Config) { c.Log = slog.New(slog.NewTextHandler(l, nil)) }

// copyOf restarts s, and returns a stopped node with a copy of its directory.
func copyOf(t *testing.T, s *testNode, name string, nodes []*testNode) *testNode {
	t.Helper()
	copied := newTestNode(t, 0)
	copied.name = name
	s.stop(t)
	if err := os.CopyFS(copied.dir, os.DirFS(s.dir)); err != nil {
		t.Fatal(err)
	}
	s.start(t, joining(nodes, 0))
	s.awaitReady(t)
	return copied
}

func wantNotReady(t *testing.T, s *testNode) {
	t.Helper()
	select {
	case <-s.Ready():
		t.Fatalf("got %s ready as %+v, want it to wait", s.name, s.Self())
	default:
	}
}

// wantUndisturbed checks that the nodes know want as a member, and reach it at its address.
func wantUndisturbed(t *testing.T, nodes []*testNode, want Member) {
	t.Helper()
	for _, s := range nodes {
		if got, _ := s.Member(want.Node); got != want {
			t.Errorf("%s: got %+v, want %+v", s.name, got, want)
		}
		if got, _ := s.view.addressOf(want.Node); got != want.Address {
			t.Errorf("%s: got the address %s, want %s", s.name, got, want.Address)
		}
	}
}

// A copy must not use the vote of the original, even if the cluster has no leader to refuse it.
func TestCopyStartsNoElection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startCluster(t, 3)
		leader, others := leaderOf(t, nodes)
		original, other := others[0], others[1]
		time.Sleep(deadAfter)
		leader.stop(t)
		other.stop(t)
		original.stop(t)
		copied := newTestNode(t, 4)
		if err := os.CopyFS(copied.dir, os.DirFS(original.dir)); err != nil {
			t.Fatal(err)
		}
		for _, s := range []*testNode{original, other} {
			s.start(t, joining(nodes, 0), func(c *Config) {
				c.tune = func(c *raft.Config) { c.HeartbeatTimeout, c.ElectionTimeout = time.Hour, time.Hour }
			})
		}
		term := other.Status().Term
		time.Sleep(deadAfter)
		copied.start(t, joining(nodes, 0))
		time.Sleep(4 * warnAfter)
		if got := other.Status(); got.Term != term {
			t.Errorf("got %+v, want no election after term %d", got, term)
		}
	})
}

// A node whose previous process is gone waits no longer than it takes to notice that.
func TestSuccessorJoinsSoon(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(s, spare *testNode){
		"restart":     func(_, _ *testNode) {},
		"rename":      func(s, spare *testNode) { s.name = spare.name },
		"new address": func(s, spare *testNode) { s.address = spare.address },
		"new disk":    func(s, spare *testNode) { s.dir = spare.dir },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := startCluster(t, 3)
				_, others := leaderOf(t, nodes)
				s, spare := others[0], newTestNode(t, 4)
				s.stop(t)
				change(s, spare)
				start := time.Now()
				s.start(t, joining(nodes, 0))
				s.awaitReady(t)
				if took, limit := time.Since(start), deadAfter+2*heartbeatInterval; took > limit {
					t.Errorf("took %s, want at most %s", took, limit)
				}
				time.Sleep(newLeaderGrace)
				if !s.view.isVoter() || !s.view.raftHasLeader() {
					t.Errorf("got %+v, want the node to vote and to receive the log", s.Status())
				}
			})
		})
	}
}
