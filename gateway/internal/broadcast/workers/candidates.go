package workers

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

const (
	// avoidTime is how long a node is tried last after a job has failed on it.
	avoidTime = 30 * time.Second
	// maxPerRank limits the nodes of one rank that are asked for one job.
	maxPerRank = 4
)

// candidate is a node that might run a job.
type candidate struct {
	id      string
	self    bool
	foreign bool // in another region
	avoided bool
	load    cluster.Load // zero if unknown
}

// rank orders candidates: this node, its region, other regions, and then the same for
// nodes that have failed. Nodes that report no capacity follow the others of their
// group, because there are no reports without a quorum.
func (c candidate) rank() (rank int) {
	for _, worse := range []bool{c.avoided, c.foreign, !c.self && c.load.TranscodeCores <= 0, !c.self} {
		rank *= 2
		if worse {
			rank++
		}
	}
	return rank
}

// isFreer compares encoder speeds if both nodes have measured theirs, and otherwise CPU.
func (c candidate) isFreer(o candidate) bool {
	if c.load.TranscodeSpeed > 0 && o.load.TranscodeSpeed > 0 {
		return c.load.TranscodeSpeed > o.load.TranscodeSpeed
	}
	return c.load.TranscodeCores > o.load.TranscodeCores
}

// candidates returns the nodes to ask for a job, in order. It includes this one.
func (p *Pool) candidates() []string {
	n := p.cfg.Node
	// One crash of ffmpeg says little about this node, and a job is cheapest here.
	list := []candidate{{id: n.ID, self: true, avoided: p.failures.count(n.ID) > 1}}
	for _, m := range n.Peers() {
		load, _ := n.Registry.Load(m.Node)
		list = append(list, candidate{id: m.Node, foreign: m.Region != n.Region, avoided: p.failures.count(m.Node) > 0, load: load})
	}
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return order(list)
}

// order sorts a shuffled list by rank. Within a rank it takes the freer of each two:
// reports are late, so owners that all took the freest node would overrun it.
func order(list []candidate) (ids []string) {
	slices.SortStableFunc(list, func(a, b candidate) int { return cmp.Compare(a.rank(), b.rank()) })
	taken := map[int]int{}
	for i := range list {
		rank := list[i].rank()
		if i+1 < len(list) && list[i+1].rank() == rank && list[i+1].isFreer(list[i]) {
			list[i], list[i+1] = list[i+1], list[i]
		}
		taken[rank]++
		if taken[rank] <= maxPerRank {
			ids = append(ids, list[i].id)
		}
	}
	return ids
}

// failureLog counts each node's failures, until it has had none for avoidTime.
type failureLog struct {
	mu    sync.Mutex // guards nodes
	nodes map[string]failureCount
}

type failureCount struct {
	n    int
	last time.Time
}

func (f *failureLog) add(node string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.nodes == nil {
		f.nodes = map[string]failureCount{}
	}
	maps.DeleteFunc(f.nodes, func(_ string, c failureCount) bool { return time.Since(c.last) >= avoidTime })
	f.nodes[node] = failureCount{f.nodes[node].n + 1, time.Now()}
}

func (f *failureLog) count(node string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if c := f.nodes[node]; time.Since(c.last) < avoidTime {
		return c.n
	}
	return 0
}
