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
)

// TestScale is a small TestScaleFull. Neither is parallel, because they count the
// allocations of the process.
func TestScale(t *testing.T) {
	scale{small: 8, large: 20, roomsPerNode: 4, losses: 1, idleRatio: 1.5}.compare(t)
}

// scale is a comparison of two sizes of a cluster.
type scale struct {
	small, large int // nodes
	roomsPerNode int
	losses       int     // of a node, and again of the leader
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
	idle := f.cost("idle", s.idleRatio)
	stop := f.reportPlayers()
	time.Sleep(costWindow + time.Second)
	reporting := f.cost("with players", maxRatio)
	stop()
	return slices.Concat(idle, reporting,
		f.recovery("lost node", s.losses, func() *machine { return f.ordinary()[0] }),
		f.recovery("lost leader", s.losses, f.leader))
}

// counters are totals that do not depend on the load of the machine that runs the test.
type counters struct {
	ordinary, leader memnet.Traffic
	memory           runtime.MemStats
	applied          uint64
}

func (f *fleet) count() (c counters) {
	synctest.Wait()
	for _, m := range f.ordinary() {
		traffic := m.Host().Traffic()
		c.ordinary.Bytes += traffic.Bytes
		c.ordinary.Writes += traffic.Writes
	}
	c.leader, c.applied = f.leader().Host().Traffic(), f.leader().Registry().Stats().Applied
	runtime.ReadMemStats(&c.memory)
	return c
}

// cost returns the rates over costWindow. Allocations stand for work, registry reads among it.
// They are the mean of all nodes, so they include a share of the leader's.
func (f *fleet) cost(phase string, limit float64) []figure {
	a := f.count()
	time.Sleep(costWindow)
	b := f.count()
	if b.applied != a.applied {
		f.t.Errorf("%s: got %d registry writes, want 0", phase, b.applied-a.applied)
	}
	rate := func(name string, count, nodes int) figure {
		return figure{name: phase + ": " + name, value: float64(count) / float64(nodes) / costWindow.Seconds(), limit: limit}
	}
	return []figure{
		rate("bytes/s of an ordinary node", b.ordinary.Bytes-a.ordinary.Bytes, len(f.ordinary())),
		rate("messages/s of an ordinary node", b.ordinary.Writes-a.ordinary.Writes, len(f.ordinary())),
		rate("allocations/s per node", int(b.memory.Mallocs-a.memory.Mallocs), len(f.all)),
		rate("allocated bytes/s per node", int(b.memory.TotalAlloc-a.memory.TotalAlloc), len(f.all)),
		rate("bytes/s of the leader, per node", b.leader.Bytes-a.leader.Bytes, len(f.all)),
		rate("messages/s of the leader, per node", b.leader.Writes-a.leader.Writes, len(f.all)),
	}
}

// recovery returns the medians of several losses, because Raft's timeouts are random.
func (f *fleet) recovery(name string, losses int, choose func() *machine) []figure {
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
