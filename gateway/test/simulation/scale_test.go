//go:build e2e && !race

package simulation

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const (
	// costWindow is a multiple of the intervals of the periodic calls between nodes.
	costWindow = 10 * time.Second
	// maxRecovery allows for an election that needs several rounds.
	maxRecovery = 6 * time.Second
	// maxRatio limits each figure of the large cluster, relative to that of the small one.
	maxRatio = 2
	// losses is how often a cluster loses a node, and again its leader.
	losses = 3
)

// TestScale is a small TestScaleFull. Neither is parallel, because they count the
// allocations of the process.
func TestScale(t *testing.T) {
	scale{small: 8, large: 20, roomsPerNode: 4, idleRatio: 1.5}.compare(t)
}

// scale is a comparison of two sizes of a cluster.
type scale struct {
	small, large int // nodes
	roomsPerNode int
	idleRatio    float64 // replaces maxRatio for an idle cluster
}

// figure is one measurement of a cluster.
type figure struct {
	name  string
	value float64
	limit float64 // of its ratio between two sizes
}

func (s scale) compare(t *testing.T) {
	t.Helper()
	measure := func(nodes int) (figures []figure) {
		sim.Run(t, func(t *testing.T) { figures = s.measure(startFleet(t, nodes, s.roomsPerNode)) })
		return figures
	}
	before, after := measure(s.small), measure(s.large)
	t.Logf("%-52s %10d %10d", "nodes", s.small, s.large)
	for i, f := range after {
		ratio := f.value / before[i].value
		t.Logf("%-52s %10.2f %10.2f %6.2f", f.name, before[i].value, f.value, ratio)
		if ratio > f.limit {
			t.Errorf("%s: got a ratio of %.2f, want at most %.2f", f.name, ratio, f.limit)
		}
	}
}

func (s scale) measure(f *fleet) []figure {
	time.Sleep(costWindow / 2)
	idle := f.cost("idle")
	stop := f.reportPlayers()
	time.Sleep(costWindow + time.Second)
	reporting := f.cost("with players")
	stop()
	// With players, a node gets calls from none or many of the others, by chance and whatever its
	// role. The few ordinary nodes of a small cluster are a poor sample, so all nodes share that traffic.
	reporting.ordinary = traffic{
		bytes:    idle.ordinary.bytes + reporting.mean.bytes - idle.mean.bytes,
		messages: idle.ordinary.messages + reporting.mean.messages - idle.mean.messages,
	}
	return slices.Concat(idle.figures(len(f.all), s.idleRatio), reporting.figures(len(f.all), maxRatio),
		f.recovery("lost node", func() *machine { return f.ordinary()[0] }),
		f.recovery("lost leader", f.leader))
}

// counters are totals that do not depend on the load of the machine that runs the test.
type counters struct {
	traffic map[*machine]memnet.Traffic
	memory  runtime.MemStats
	applied uint64
}

func (f *fleet) count() counters {
	synctest.Wait()
	c := counters{traffic: map[*machine]memnet.Traffic{}, applied: f.leader().Registry().Stats().Applied}
	for _, m := range f.all {
		c.traffic[m] = m.Host().Traffic()
	}
	runtime.ReadMemStats(&c.memory)
	return c
}

// traffic is what a node sends and receives in a second.
type traffic struct{ bytes, messages float64 }

// cost has the rates of one node in a phase. Allocations stand for work, registry reads among it.
// They are the mean of all nodes, so they include a share of the leader's.
type cost struct {
	phase                       string
	ordinary, leader, mean      traffic
	allocations, allocatedBytes float64
}

// cost measures for costWindow.
func (f *fleet) cost(phase string) cost {
	a := f.count()
	time.Sleep(costWindow)
	b := f.count()
	if b.applied != a.applied {
		f.t.Errorf("%s: got %d registry writes, want 0", phase, b.applied-a.applied)
	}
	rate := func(count, nodes int) float64 { return float64(count) / float64(nodes) / costWindow.Seconds() }
	meanOf := func(nodes ...*machine) (mean traffic) {
		for _, m := range nodes {
			mean.bytes += rate(b.traffic[m].Bytes-a.traffic[m].Bytes, len(nodes))
			mean.messages += rate(b.traffic[m].Writes-a.traffic[m].Writes, len(nodes))
		}
		return mean
	}
	return cost{
		phase: phase, ordinary: meanOf(f.ordinary()...), leader: meanOf(f.leader()), mean: meanOf(f.all...),
		allocations:    rate(int(b.memory.Mallocs-a.memory.Mallocs), len(f.all)),
		allocatedBytes: rate(int(b.memory.TotalAlloc-a.memory.TotalAlloc), len(f.all)),
	}
}

func (c cost) figures(nodes int, limit float64) []figure {
	return []figure{
		{c.phase + ": bytes/s of an ordinary node", c.ordinary.bytes, limit},
		{c.phase + ": messages/s of an ordinary node", c.ordinary.messages, limit},
		{c.phase + ": allocations/s per node", c.allocations, limit},
		{c.phase + ": allocated bytes/s per node", c.allocatedBytes, limit},
		{c.phase + ": bytes/s of the leader, per node", c.leader.bytes / float64(nodes), limit},
		{c.phase + ": messages/s of the leader, per node", c.leader.messages / float64(nodes), limit},
	}
}

// recovery returns the medians of several losses, because Raft's timeouts are random.
func (f *fleet) recovery(name string, choose func() *machine) []figure {
	var seconds, writes []float64
	for range losses {
		took, writesPerRoom := f.lose(choose())
		if took > maxRecovery {
			f.t.Errorf("%s: got %v, want at most %v", name, took, maxRecovery)
		}
		seconds, writes = append(seconds, took.Seconds()), append(writes, writesPerRoom)
	}
	slices.Sort(seconds)
	slices.Sort(writes)
	fmt.Fprintf(f.t.Output(), "%d nodes, %s: %.2f s\n", len(f.all), name, seconds)
	return []figure{
		{name + ": seconds to recover", seconds[losses/2], maxRatio},
		{name + ": registry writes per room", writes[losses/2], maxRatio},
	}
}
