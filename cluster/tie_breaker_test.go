package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// All followers notice the leader's loss at the same instant. One term must suffice.
func TestSimultaneousCandidatesDoNotSplitTheVote(t *testing.T) {
	t.Parallel()
	const rtt = 2 * time.Millisecond
	for _, voters := range []int{3, 5} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := newTestNodes(t, voters)
				for _, s := range nodes {
					s.network = sim.Network(t).Host(s.name, rtt)
					s.start(t, joining(nodes, voters))
				}
				awaitVoters(t, nodes, voters)
				time.Sleep(time.Second)
				leader, others := leaderOf(t, nodes)
				term := leader.Status().Term
				setHeartbeatTimeout(t, others, time.Minute)
				defer leader.network.(*memnet.Host).Freeze()()
				time.Sleep(2 * electionTimeout)
				setHeartbeatTimeout(t, others, electionTimeout) // see triggerElection
				start := time.Now()
				next, _ := leaderOf(t, others)
				if got, took := next.Status().Term, time.Since(start); got != term+1 || took >= electionTimeout {
					t.Errorf("got a leader in term %d after %v, want one in term %d within %v", got, took, term+1, electionTimeout)
				}
			})
		})
	}
}

func setHeartbeatTimeout(t *testing.T, nodes []*testNode, timeout time.Duration) {
	t.Helper()
	for _, s := range nodes {
		c := s.raft.ReloadableConfig()
		c.HeartbeatTimeout, c.ElectionTimeout = timeout, timeout
		if err := s.raft.ReloadConfig(c); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTieBreakerYields(t *testing.T) {
	t.Parallel()
	request := func(id string, term, logTerm, logIndex uint64) *raft.RequestPreVoteRequest {
		return &raft.RequestPreVoteRequest{ID: []byte(id), Term: term, LastLogTerm: logTerm, LastLogIndex: logIndex}
	}
	for name, tt := range map[string]struct {
		rival   *raft.RequestPreVoteRequest
		earlier bool // it arrives before this node's request starts
		want    bool
	}{
		"higher ID":       {request("c", 5, 4, 10), false, true},
		"lower ID":        {request("a", 5, 4, 10), false, false},
		"longer log":      {request("a", 5, 4, 11), false, true},
		"shorter log":     {request("c", 5, 4, 9), false, false},
		"older log":       {request("c", 5, 3, 11), false, false},
		"another term":    {request("c", 4, 4, 10), false, false},
		"earlier request": {request("c", 5, 4, 10), true, false},
	} {
		var ties tieBreaker
		if tt.earlier {
			ties.record(tt.rival)
		}
		finish := ties.start(request("b", 5, 4, 10))
		if !tt.earlier {
			ties.record(tt.rival)
		}
		if got := finish(); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
