package cluster

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Two of three voters store a write, and one of them loses its disk. It must not
// help to elect the third, which lacks the write.
func TestWipedVoterHasNoVote(t *testing.T) { simulate(t, testWipedVoterHasNoVote) }

func testWipedVoterHasNoVote(t *testing.T) {
	nodes := startCluster(t, 3)
	intact, others := leaderOf(t, nodes)
	wiped, stale := others[0], others[1]
	stale.stop(t)
	createRooms(t, intact.Node, 0, 1)
	revocation, err := intact.Revoke(t.Context(), Request{}, Revocation{Identity: "ann"})
	if err != nil {
		t.Fatal(err)
	}
	intact.stop(t)
	wiped.stop(t)
	wiped.dir = t.TempDir()
	wiped.start(t, joining(nodes, 3))
	stale.start(t, joining(nodes, 3))
	time.Sleep(10 * electionTimeout)
	if leader := stale.Status().Leader; leader != "" {
		t.Errorf("got leader %s, want none until %s is back", leader, intact.name)
	}
	intact.start(t, joining(nodes, 3))
	testwait.Eventually(t, "the wiped node votes again", wiped.view.isVoter)
	awaitVoters(t, nodes, 3)
	for _, s := range nodes {
		wantRooms(t, s.Node, 1)
		if _, ok := s.Revocation(revocation.ID); !ok {
			t.Errorf("%s lost the revocation", s.name)
		}
	}
}

func TestNothingIsExchangedWithAnOldNode(t *testing.T) {
	simulate(t, testNothingIsExchangedWithAnOldNode)
}

func testNothingIsExchangedWithAnOldNode(t *testing.T) {
	s := newTestNode(t, 1)
	s.start(t, joining([]*testNode{s}, 3))
	s.view.addressBook.add(greeting{Node: "old", Voter: "a", Version: oldestPeerVersion - 1, Time: time.Now()})
	s.view.addressBook.add(greeting{Node: "new", Voter: "b", Version: oldestPeerVersion, Time: time.Now()})
	for node, want := range map[string]bool{"old": false, "new": true} {
		if _, err := s.view.addressOf(node); s.acceptsRaftFrom(node) != want || (err == nil) != want {
			t.Errorf("%s: accepted %t, and dialed with %v, want %t", node, s.acceptsRaftFrom(node), err, want)
		}
	}
	s.view.addressBook.add(greeting{Node: "old", Voter: "a", Version: commandVersion, Process: "next", Waiting: true})
	if !s.acceptsRaftFrom("old") {
		t.Error("the node is still refused after its upgrade")
	}
}

// A follower refuses entries for a while, during concurrent writes. With raft's pipelining, the
// leader would stop replicating to it.
func TestFollowerCatchesUpAfterRefusing(t *testing.T) {
	simulate(t, testFollowerCatchesUpAfterRefusing)
}

func testFollowerCatchesUpAfterRefusing(t *testing.T) {
	disks := map[string]*disk{}
	nodes := startCluster(t, 3, func(c *Config) {
		disks[c.Node] = new(disk)
		c.logFault = disks[c.Node].fault
	})
	leader, others := leaderOf(t, nodes)
	follower, writers := others[0], 4
	for round := range 12 {
		disks[follower.name].full.Store(true)
		var writes sync.WaitGroup
		for i := range writers {
			writes.Go(func() {
				if _, err := leader.CreateRoom(t.Context(), Request{}, Room{Name: fmt.Sprint("room-", round, "-", i)}); err != nil {
					t.Error(err)
				}
			})
		}
		writes.Wait()
		disks[follower.name].full.Store(false)
		testwait.Eventually(t, "the follower has every room", func() bool { return len(follower.Rooms("", 0)) == (round+1)*writers })
	}
}

// Raft keeps idle connections between followers, and finds one closed only when it next sends a
// request. That must not cost a round of the election.
func TestVotesReachARestartedPeer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startCluster(t, 3)
		_, others := leaderOf(t, nodes)
		transport, peer := others[0].transport.(voterTransport), others[1]
		id, at := raft.ServerID(peer.voter), peer.transport.LocalAddr()
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
		for name, request := range map[string]func() error{
			"pre-vote": func() error {
				return transport.RequestPreVote(id, at, &raft.RequestPreVoteRequest{RPCHeader: header}, &raft.RequestPreVoteResponse{})
			},
			"vote": func() error {
				return transport.RequestVote(id, at, &raft.RequestVoteRequest{RPCHeader: header}, &raft.RequestVoteResponse{})
			},
		} {
			if err := request(); err != nil {
				t.Fatal(err)
			}
			peer.stop(t)
			peer.start(t, joining(nodes, 3))
			peer.awaitReady(t)
			if err := request(); err != nil {
				t.Errorf("%s after the restart: got %v, want a response", name, err)
			}
		}
	})
}
