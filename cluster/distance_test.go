package cluster

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// farRTT is the round-trip time between sites, just below the documented limit.
const farRTT = 240 * time.Millisecond

// distantNodes returns one node with a certificate for each of the sites.
func distantNodes(t *testing.T, sites ...string) []*testNode {
	t.Helper()
	text, err := link.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	nodes := newTestNodes(t, len(sites))
	for i, s := range nodes {
		s.network = sim.Network(t).Host(sites[i], farRTT)
		s.identity, err = link.LoadIdentity(link.IdentityConfig{Node: s.name, CA: ca})
		if err != nil {
			t.Fatal(err)
		}
	}
	return nodes
}

// The simulation must charge what a real connection costs: a round trip each for TCP, TLS 1.3
// and the acknowledgement.
func TestSimulatedDistance(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := distantNodes(t, "a", "b")
		for _, s := range nodes {
			s.start(t)
		}
		defer nodes[1].Media().Close()
		go func() {
			if c, err := nodes[1].Media().Accept(); err == nil {
				c.Close()
			}
		}()
		start := time.Now()
		c, err := nodes[0].port.Dial(t.Context(), nodes[1].address, nodes[1].name, link.Media)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if took := time.Since(start); took != 3*farRTT {
			t.Errorf("got %s, want %s", took, 3*farRTT)
		}
	})
}

// distantCluster fails its test if a node is marked dead that was neither stopped nor frozen.
type distantCluster struct {
	t     *testing.T
	nodes []*testNode

	mu     sync.Mutex      // guards failed
	failed map[uint64]bool // incarnations that may be marked dead
}

// startDistantCluster starts a node at each site. The first three vote.
func startDistantCluster(t *testing.T, sites ...string) *distantCluster {
	t.Helper()
	c := &distantCluster{t: t, nodes: distantNodes(t, sites...), failed: map[uint64]bool{}}
	for _, s := range c.nodes[:3] {
		s.start(t, c.configure)
	}
	awaitVoters(t, c.nodes[:3], 3)
	for _, s := range c.nodes[3:] {
		s.start(t, c.configure)
	}
	c.settle()
	return c
}

func (c *distantCluster) configure(cfg *Config) {
	joining(c.nodes[:3], 3)(cfg)
	cfg.Load = func() Load { return Load{CPU: 0.5} }
	cfg.Log = slog.New(slog.NewTextHandler(testlog.Output(c.t), nil)).With("at", cfg.Node)
	cfg.OnChange = func(change Change) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if m := change.Member; m != nil && m.State == Dead && !c.failed[m.Incarnation] {
			c.failed[m.Incarnation] = true
			c.t.Errorf("the healthy node %s was marked dead", m.Node)
		}
	}
}

// settle waits until all nodes are up, and then for longer than any node may be silent.
func (c *distantCluster) settle() {
	for _, s := range c.nodes {
		s.awaitReady(c.t)
		testwait.Eventually(c.t, s.name+" is up", func() bool {
			return !slices.ContainsFunc(c.nodes, func(at *testNode) bool {
				m, _ := at.machine.member(s.name)
				return m.State != Up || m.Incarnation != s.Self().Incarnation
			})
		})
	}
	time.Sleep(newLeaderGrace + deadAfter)
}

func (c *distantCluster) expectDeath(s *testNode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failed[s.Self().Incarnation] = true
}

func (c *distantCluster) stop(s *testNode) {
	c.expectDeath(s)
	s.stop(c.t)
}

func (c *distantCluster) restart(s *testNode) {
	c.stop(s)
	time.Sleep(3 * time.Second)
	s.start(c.t, c.configure)
	s.awaitReady(c.t)
}

// freezeLeader keeps the leader frozen until it is marked dead and all others can write.
func (c *distantCluster) freezeLeader(run int) {
	leader, others := leaderOf(c.t, c.nodes)
	c.expectDeath(leader)
	thaw := leader.network.(*memnet.Host).Freeze()
	defer thaw()
	start := time.Now()
	testwait.Eventually(c.t, "the frozen leader is marked dead", func() bool {
		m, _ := others[0].machine.member(leader.name)
		return m.State == Dead
	})
	c.t.Logf("frozen leader marked dead after %s", time.Since(start))
	for _, s := range others {
		claimWithRetry(c.t, s, fmt.Sprint(s.name, "-", run))
	}
}

// A far voter must count towards the majority soon after its restart.
func TestWriteAfterRestartOfFarVoter(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startDistantCluster(t, "a", "a", "b")
		near, far := c.nodes[:2], c.nodes[2]
		c.restart(far)
		time.Sleep(3 * time.Second)
		leader, others := leaderOf(t, near)
		c.stop(others[0])
		term := leader.Status().Term
		for i := range 20 {
			if _, took := claimWithRetry(t, leader, fmt.Sprint("room", i)); took > time.Second {
				t.Errorf("a claim took %s", took)
			}
			time.Sleep(time.Second)
		}
		if got := leader.Status().Term; got != term {
			t.Errorf("got term %d, want no election since %d", got, term)
		}
	})
}

// A candidate knows no leader. At a distance, the leader learns of the election only after
// deadAfter, and must hear from the candidate until then.
func TestCandidateIsNotMarkedDead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startDistantCluster(t, "a", "b", "c")
		_, others := leaderOf(t, c.nodes)
		candidate := others[0]
		if err := candidate.layer.Close(); err != nil { // its votes and greetings do not arrive
			t.Fatal(err)
		}
		testwait.Eventually(t, "the node knows no leader", func() bool {
			voter, _ := candidate.view.lead.get()
			return voter == ""
		})
		time.Sleep(3 * deadAfter)
		if m, _ := others[1].machine.member(candidate.name); m.State != Up {
			t.Errorf("got the state %v, want it up", m.State)
		}
	})
}

// A leader on a lossy link can mark the node dead that then succeeds it.
func TestLeaderThatIsMarkedDeadRejoins(t *testing.T) {
	simulate(t, func(t *testing.T) {
		leader, others := leaderOf(t, startCluster(t, 3))
		before := leader.Self().Incarnation
		if _, err := leader.SetState(t.Context(), Request{}, leader.name, before, Dead); err != nil {
			t.Fatal(err)
		}
		time.Sleep(deadAfter)
		if m, _ := others[0].machine.member(leader.name); m.State != Up || m.Incarnation <= before {
			t.Errorf("got %+v, want it up with an incarnation after %d", m, before)
		}
	})
}

// The grace after an election delays only the detection of a node that fails with the leader.
func TestFailureDetectionTimes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startCluster(t, 5)
		leader, rest := leaderOf(t, nodes)
		with, later, rest := rest[0], rest[1], rest[2:]
		timeUntilDead := func(s *testNode, since time.Time) time.Duration {
			testwait.Eventually(t, s.name+" is marked dead", func() bool {
				m, _ := rest[0].machine.member(s.name)
				return m.State == Dead
			})
			return time.Since(since)
		}
		leader.stop(t)
		with.stop(t)
		next, _ := leaderOf(t, append(rest, later))
		elected := time.Now()
		const slack = 3 * heartbeatInterval
		if got, want := timeUntilDead(leader, elected), deadAfter/2+slack; got > want {
			t.Errorf("the leader: got %s after the election, want at most %s", got, want)
		}
		if got, want := timeUntilDead(with, elected), newLeaderGrace+slack; got > want {
			t.Errorf("a follower: got %s after the election, want at most %s", got, want)
		}
		with.start(t, joining(nodes, 5))
		with.awaitReady(t)
		if next == later {
			later, rest = rest[0], rest[1:]
		}
		later.stop(t)
		if got, want := timeUntilDead(later, time.Now()), deadAfter+slack; got > want {
			t.Errorf("a follower of the new leader: got %s, want at most %s", got, want)
		}
	})
}
