package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// netSwitch simulates a partition: while it is cut, the node has no traffic in either
// direction.
type netSwitch struct {
	isCut   atomic.Bool
	refused atomic.Int64
}

var errCut = errors.New("no route to host")

func (w *netSwitch) fault() error {
	if w.isCut.Load() {
		w.refused.Add(1)
		return errCut
	}
	return nil
}

func (w *netSwitch) cut(s *testNode, cut bool) {
	w.isCut.Store(cut)
	s.layer.setIsolated(cut)
}

// claimWithRetry claims a room, retrying on ErrNoLeader like a client. It returns the
// owner and the time taken.
func claimWithRetry(t testing.TB, s *testNode, room string) (Owner, time.Duration) {
	t.Helper()
	start := time.Now()
	for {
		self := s.Self()
		o, err := s.Claim(t.Context(), Request{}, room, self.Node, self.Incarnation)
		if err == nil {
			return o, time.Since(start)
		}
		if !errors.Is(err, ErrNoLeader) {
			t.Fatal(err)
		}
		if time.Since(start) > 20*time.Second {
			t.Fatalf("%s: never claimed: %v", s.name, err)
		}
		time.Sleep(minRetryDelay)
	}
}

func TestNodeFailure(t *testing.T) {
	t.Parallel()
	for _, victim := range []string{"leader", "follower"} {
		t.Run(victim, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := startCluster(t, 3)
				gone, rest := leaderOf(t, nodes)
				if victim == "follower" {
					gone, rest = rest[0], []*testNode{gone, rest[1]}
				}
				before, _ := claimWithRetry(t, gone, "room")
				gone.stop(t)
				_, first := claimWithRetry(t, rest[0], "new")
				var after Owner
				start := time.Now()
				testwait.Eventually(t, "another node to own the room", func() bool {
					after, _ = claimWithRetry(t, rest[1], "room")
					return after.Node == rest[1].name
				})
				t.Logf("first new claim after %s, its room after %s", first, first+time.Since(start))
				if after.Epoch <= before.Epoch || after.Previous != gone.name {
					t.Errorf("got %+v after %+v", after, before)
				}
				gone.start(t, joining(nodes, 3))
				gone.awaitReady(t)
				if o, ok := gone.Owner("room"); !ok || o != after {
					t.Errorf("after the restart: got owner %+v %t, want %+v", o, ok, after)
				}
				if self := gone.Self(); self.Incarnation <= before.Incarnation {
					t.Errorf("got incarnation %d after %d", self.Incarnation, before.Incarnation)
				}
			})
		})
	}
}

// A partitioned node is marked dead. It can claim nothing, and rejoins when the
// partition heals.
func TestPartition(t *testing.T) {
	t.Parallel()
	for _, victim := range []string{"leader", "follower"} {
		t.Run(victim, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				switches := map[string]*netSwitch{}
				var mu sync.Mutex
				notified := map[string]uint64{} // each node's own incarnation, as its OnChange saw it
				nodes := startCluster(t, 3, func(c *Config) {
					w := &netSwitch{}
					switches[c.Node], c.netFault = w, w.fault
					c.OnChange = func(change Change) {
						if m := change.Member; m != nil && m.Node == c.Node && m.State == Up {
							mu.Lock()
							defer mu.Unlock()
							notified[m.Node] = m.Incarnation
						}
					}
				})
				out, rest := leaderOf(t, nodes)
				if victim == "follower" {
					out, rest = rest[0], []*testNode{out, rest[1]}
				}
				before, _ := claimWithRetry(t, out, "room")
				switches[out.name].cut(out, true)
				if o, err := out.Claim(t.Context(), Request{}, "minority", out.name, before.Incarnation); !errors.Is(err, ErrNoLeader) {
					t.Errorf("claimed by the minority: %+v, %v", o, err)
				}
				testwait.Eventually(t, "another node to own the room", func() bool {
					o, _ := claimWithRetry(t, rest[0], "room")
					return o.Node == rest[0].name
				})
				switches[out.name].cut(out, false)
				testwait.Eventually(t, "the node to rejoin", func() bool { return out.Self().Incarnation > before.Incarnation })
				testwait.Eventually(t, "the change notification", func() bool {
					mu.Lock()
					defer mu.Unlock()
					return notified[out.name] == out.Self().Incarnation
				})
				if o, ok := out.Owner("room"); !ok || o.Node != rest[0].name {
					t.Errorf("got %+v %t, want owner %s", o, ok, rest[0].name)
				}
				if o, _ := claimWithRetry(t, out, "minority"); o.Node != out.name {
					t.Errorf("got %+v, want it to claim again", o)
				}
			})
		})
	}
}

// A node catches up soon after a long outage, although raft alone would retry it only
// every 10 s.
func TestReturnAfterLongOutage(t *testing.T) { simulate(t, testReturnAfterLongOutage) }

func testReturnAfterLongOutage(t *testing.T) {
	nodes := startCluster(t, 3)
	_, rest := leaderOf(t, nodes)
	out, other := rest[0], rest[1]
	out.stop(t)
	const away = 12 * time.Second // long enough for raft's backoff to reach its maximum
	for back := time.Now().Add(away); time.Now().Before(back); {
		claimWithRetry(t, other, "room")
		time.Sleep(100 * time.Millisecond)
	}
	want, _ := claimWithRetry(t, other, "last")
	start := time.Now()
	out.start(t, joining(nodes, 3))
	testwait.Eventually(t, "the node to catch up", func() bool {
		o, ok := out.Owner("last")
		return ok && o == want
	})
	if took := time.Since(start); took > 4*time.Second {
		t.Errorf("took %s, want less", took)
	} else {
		t.Logf("after %s", took)
	}
}

// A leader whose disk hangs must not block the other nodes' writes.
func TestLeaderDiskHangs(t *testing.T) { simulate(t, testLeaderDiskHangs) }

func testLeaderDiskHangs(t *testing.T) {
	hang := map[string]*atomic.Bool{}
	hung := make(chan struct{})
	release := sync.OnceFunc(func() { close(hung) })
	defer release()
	nodes := startCluster(t, 3, func(c *Config) {
		h := &atomic.Bool{}
		hang[c.Node] = h
		c.logFault = func() error {
			if h.Load() {
				<-hung
			}
			return nil
		}
	})
	leader, rest := leaderOf(t, nodes)
	before, _ := claimWithRetry(t, leader, "its own")
	hang[leader.name].Store(true)
	start := time.Now()
	// No call waits for the disk beyond its deadline.
	short := func(call func(context.Context) error) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := call(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want DeadlineExceeded", err)
		}
	}
	short(func(ctx context.Context) error {
		_, err := leader.CreateRoom(ctx, Request{}, Room{Name: "late"})
		return err
	})
	short(leader.Sync)
	claimWithRetry(t, rest[0], "room")
	t.Logf("claimed after %s", time.Since(start))
	if took := time.Since(start); took > 8*time.Second {
		t.Errorf("took %s, want less", took)
	}
	if !leader.Stats().Failed {
		t.Error("got Failed false, want true")
	}
	// Its media is unaffected, so it keeps its rooms and can claim more.
	claimWithRetry(t, leader, "while it hangs")
	for _, s := range rest {
		if m, ok := s.machine.member(leader.name); !ok || m.State != Up || m.Incarnation != before.Incarnation {
			t.Errorf("%s: got %+v %t, want it up as incarnation %d", s.name, m, ok, before.Incarnation)
		}
	}
	hang[leader.name].Store(false)
	release()
	testwait.Eventually(t, "the node to recover", func() bool {
		_, ok := leader.Owner("room")
		return ok && leader.Status().Leader != leader.name
	})
	claimWithRetry(t, leader, "other")
	if o, ok := rest[0].Owner("its own"); !ok || o != before {
		t.Errorf("got %+v %t, want %+v", o, ok, before)
	}
}

func TestHandOver(t *testing.T) { simulate(t, testHandOver) }

func testHandOver(t *testing.T) {
	nodes := startCluster(t, 3)
	leader, others := leaderOf(t, nodes)
	if err := others[0].HandOver(t.Context(), ""); err != nil {
		t.Errorf("on a follower: %v", err)
	}
	if err := leader.HandOver(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		_, took := claimWithRetry(t, others[0], fmt.Sprint("room", i))
		if took > time.Second {
			t.Errorf("a claim took %s", took)
		}
	}
	if leader.view.isLeader() {
		t.Error("the old leader is still the leader")
	}
	leader, _ = leaderOf(t, nodes)
	if err := leader.HandOver(t.Context(), "unknown"); !errors.Is(err, ErrInvalid) {
		t.Errorf("to an unknown node: got %v, want ErrInvalid", err)
	}
	for _, s := range nodes {
		leader, _ = leaderOf(t, nodes)
		if leader == s {
			continue
		}
		if err := leader.HandOver(t.Context(), s.name); err != nil {
			t.Fatal(err)
		}
		if now, _ := leaderOf(t, nodes); now != s {
			t.Errorf("%s leads, want %s", now.name, s.name)
		}
	}
}

// A single node keeps its data when other nodes join it.
func TestSingleNodeGrows(t *testing.T) { simulate(t, testSingleNodeGrows) }

func testSingleNodeGrows(t *testing.T) {
	nodes := newTestNodes(t, 3)
	n := open(t, nodes[0].dir)
	createRooms(t, n, 0, 3)
	closeNode(t, n)
	nodes[0].start(t)
	nodes[0].awaitReady(t)
	for _, s := range nodes[1:] {
		s.start(t, joining(nodes, 0))
	}
	awaitVoters(t, nodes, 3)
	for _, s := range nodes {
		wantRooms(t, s.Node, 3)
	}
	// Restart all nodes at once, without Config.Join.
	for _, s := range nodes {
		s.stop(t)
	}
	for _, s := range nodes {
		s.start(t)
	}
	awaitVoters(t, nodes, 3)
	if _, err := Open(t.Context(), Config{Node: "n1", Dir: nodes[0].dir, Log: nodes[0].log}); !errors.Is(err, ErrInUse) {
		t.Errorf("got %v, want ErrInUse", err)
	}
	nodes[0].stop(t)
	if _, err := Open(t.Context(), Config{Node: "n1", Dir: nodes[0].dir, Log: nodes[0].log}); !errors.Is(err, ErrCompany) {
		t.Errorf("without its port: got %v, want ErrCompany", err)
	}
}

// Committed data is readable after a restart without a quorum.
func TestReadsWithoutQuorum(t *testing.T) { simulate(t, testReadsWithoutQuorum) }

func testReadsWithoutQuorum(t *testing.T) {
	nodes := startCluster(t, 3)
	replicate := func(from, to int) {
		createRooms(t, nodes[0].Node, from, to)
		for _, s := range nodes {
			if err := s.Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	replicate(0, 5)
	replicate(5, 6) // stores the commit index of the earlier writes
	for _, s := range nodes {
		s.stop(t)
	}
	for _, s := range nodes {
		s.start(t, joining(nodes, 3))
		if got := len(s.Rooms("", 0)); got < 5 {
			t.Errorf("%s: got %d rooms from what is on disk, want 5", s.name, got)
		}
		if st := s.Status(); st.Quorum {
			t.Errorf("%s: got %+v, want no quorum", s.name, st)
		}
		s.stop(t)
	}
}

// A removed node stays out until it is restarted.
func TestRemoveRunningNode(t *testing.T) { simulate(t, testRemoveRunningNode) }

func testRemoveRunningNode(t *testing.T) {
	nodes := startCluster(t, 3)
	leader, others := leaderOf(t, nodes)
	out := others[0]
	before := out.Self()
	if err := leader.Remove(t.Context(), out.name, true); err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "the node to see its removal", func() bool { return out.Self().State == Dead })
	testwait.Eventually(t, "a single voter", func() bool { return len(leader.Status().Voters) == 1 })
	if _, ok := leader.machine.member(out.name); ok {
		t.Error("the removed node rejoined")
	}
	out.stop(t)
	out.start(t, joining(nodes, 3))
	awaitVoters(t, nodes, 3)
	if self := out.Self(); self.Incarnation <= before.Incarnation || self.State != Up {
		t.Errorf("got %+v after %+v", self, before)
	}
}

func TestRemovedNodeStaysOutWhileItLags(t *testing.T) {
	simulate(t, func(t *testing.T) {
		disks := map[string]*disk{}
		leader, others := leaderOf(t, startCluster(t, 3, func(c *Config) {
			disks[c.Node] = &disk{}
			c.stateFault = disks[c.Node].fault
		}))
		out := others[0]
		disks[out.name].full.Store(true)
		if err := leader.Remove(t.Context(), out.name, true); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * leaderCallTimeout)
		disks[out.name].full.Store(false)
		if m, ok := leader.machine.member(out.name); ok {
			t.Fatalf("got the member %+v, want the node to stay removed", m)
		}
		testwait.Eventually(t, "the node to see its removal", func() bool { return out.Self().State == Dead })
	})
}

// A removed leader gives up its vote, so that it can be stopped. The last voter cannot be
// removed.
func TestRemoveLeader(t *testing.T) { simulate(t, testRemoveLeader) }

func testRemoveLeader(t *testing.T) {
	nodes := startCluster(t, 3)
	removed, rest := leaderOf(t, nodes)
	before := rest[0].Members()
	if err := rest[0].Remove(t.Context(), removed.name, true); err != nil {
		t.Fatal(err)
	}
	awaitVoters(t, rest, 1)
	removed.stop(t)
	leader, others := leaderOf(t, rest)
	for _, s := range rest {
		if err := s.Remove(t.Context(), leader.name, true); !errors.Is(err, ErrConflict) {
			t.Errorf("%s removes the only voter: got %v, want ErrConflict", s.name, err)
		}
		if self := s.Self(); !slices.Contains(before, self) {
			t.Errorf("got %+v, want it unchanged from %+v", self, before)
		}
	}
	claimWithRetry(t, others[0], "room")
}

// A full disk on the leader does not stop the other nodes.
func TestLeaderDiskFull(t *testing.T) { simulate(t, testLeaderDiskFull) }

func testLeaderDiskFull(t *testing.T) {
	disks := map[string]*disk{}
	nodes := startCluster(t, 3, func(c *Config) {
		d := &disk{}
		disks[c.Node], c.logFault, c.stateFault = d, d.fault, d.fault
	})
	leader, others := leaderOf(t, nodes)
	disks[leader.name].full.Store(true)
	_, took := claimWithRetry(t, others[0], "room")
	t.Logf("claimed after %s", took)
	if took > 5*time.Second {
		t.Errorf("took %s, want less", took)
	}
	disks[leader.name].full.Store(false)
	testwait.Eventually(t, "the node to catch up", func() bool { _, ok := leader.Owner("room"); return ok })
	claimWithRetry(t, leader, "other")
}

// A log that has free pages keeps accepting entries, so raft itself notices nothing.
func TestLeaderCannotWriteItsState(t *testing.T) { simulate(t, testLeaderCannotWriteItsState) }

func testLeaderCannotWriteItsState(t *testing.T) {
	disks := map[string]*disk{}
	nodes := startCluster(t, 3, func(c *Config) {
		d := &disk{}
		disks[c.Node], c.stateFault = d, d.fault
	})
	awaitVoters(t, nodes, 3)
	leader, others := leaderOf(t, nodes)
	disks[leader.name].full.Store(true)
	claimWithRetry(t, others[0], "room")
	if leader.Outdated() == nil {
		t.Error("the former leader does not know that it is outdated")
	}
}

// Nodes without a quorum report no leader, and do not tell each other about one that is
// gone.
func TestMinorityReportsNoLeader(t *testing.T) { simulate(t, testMinorityReportsNoLeader) }

func testMinorityReportsNoLeader(t *testing.T) {
	nodes := startCluster(t, 5)
	awaitVoters(t, nodes, 5)
	leader, rest := leaderOf(t, nodes)
	for _, s := range []*testNode{leader, rest[0], rest[1]} {
		s.stop(t)
	}
	var since time.Time
	testwait.Eventually(t, "both to report no leader for a second", func() bool {
		for _, s := range rest[2:] {
			if st := s.Status(); st.Quorum || st.Leader != "" {
				since = time.Time{}
				return false
			}
		}
		if since.IsZero() {
			since = time.Now()
		}
		return time.Since(since) >= time.Second
	})
}

// If the vote requests of past elections kept dialing, they would all connect at once when
// the partition heals, and delay the node's return.
func TestIsolatedVoterDialsAtASteadyRate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		switches := map[string]*netSwitch{}
		_, others := leaderOf(t, startCluster(t, 3, func(c *Config) {
			switches[c.Node] = &netSwitch{}
			c.netFault = switches[c.Node].fault
		}))
		w := switches[others[0].name]
		w.cut(others[0], true)
		time.Sleep(3 * time.Second)
		attempts := func() int64 {
			w.refused.Store(0)
			time.Sleep(5 * time.Second)
			return w.refused.Load()
		}
		early := attempts()
		time.Sleep(15 * time.Second)
		if late := attempts(); early == 0 || late > 2*early {
			t.Errorf("got %d attempts in 5 s at first and %d later, want about as many", early, late)
		}
	})
}

// A leader waits for a frozen node's responses to heartbeats, and a candidate for its vote.
func TestCloseDoesNotWaitForFrozenPeers(t *testing.T) {
	t.Parallel()
	for _, frozenFor := range []time.Duration{leaseTimeout / 2, 2 * electionTimeout} {
		t.Run(frozenFor.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := newTestNodes(t, 3)
				for _, s := range nodes {
					s.network = sim.Network(t).Host(s.name, time.Millisecond)
					s.start(t, joining(nodes, len(nodes)))
				}
				awaitVoters(t, nodes, len(nodes))
				time.Sleep(time.Second)
				leader, others := leaderOf(t, nodes)
				for _, s := range others {
					t.Cleanup(s.network.(*memnet.Host).Freeze())
				}
				time.Sleep(frozenFor)
				start := time.Now()
				err := leader.Close()
				if took := time.Since(start); err != nil || took > leaseTimeout {
					t.Errorf("got %v after %v, want no error within %v", err, took, leaseTimeout)
				}
			})
		})
	}
}
