package record

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/recording"
)

const (
	// holderTable has the nodes with recordings that exist only on their disk. The value is the
	// node's voter id. Entries outlast membership, which a dead node loses after some minutes.
	holderTable = "recording-holders"
	// rescanInterval is the minimum time between two scans of the store caused by silent members.
	rescanInterval = 30 * time.Second
)

// Roster knows which nodes may have recordings, including former members.
type Roster struct {
	registry *cluster.Node
	node     string

	mu          sync.Mutex // guards what follows
	silent      []string   // the members that did not answer the last query
	newlySilent bool       // a member has become silent since outdated
	outdated    time.Time  // when a silent member last outdated the catalog
}

func newRoster(cfg *recording.Config, registry *cluster.Node) *Roster {
	return &Roster{registry: registry, node: cfg.Node}
}

// Unreachable takes the members that did not answer a query and adds the nodes that could not be
// asked: dead members, and former ones that hold recordings. A newly silent member outdates the
// catalog, unless ctx, the context of the query, has ended.
func (r *Roster) Unreachable(ctx context.Context, silent []string) []string {
	if !isClustered(r.registry) {
		return nil
	}
	if ctx.Err() == nil {
		r.noteSilent(silent)
	}
	voters := make(map[string]string) // by node
	for _, e := range r.registry.Entries(holderTable, "", "", 0) {
		voters[e.Key] = string(e.Value)
	}
	alive := make(map[string]bool) // by voter, because a renamed node keeps its recordings
	for _, m := range r.registry.Members() {
		voters[m.Node] = m.Voter
		alive[m.Voter] = alive[m.Voter] || m.State != cluster.Dead || m.Node == r.node
	}
	nodes := slices.Clone(silent)
	for node, voter := range voters {
		if !alive[voter] {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Forget gives up the recordings on the disk of a node that an operator removes. It returns
// cluster.ErrNotFound if the node is not known to have any.
func (r *Roster) Forget(ctx context.Context, node string) error {
	if _, ok := r.registry.Entry(holderTable, node); !ok {
		return cluster.ErrNotFound
	}
	return r.registry.DeleteEntry(ctx, cluster.Request{}, holderTable, node)
}

func (r *Roster) noteSilent(silent []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, node := range silent {
		r.newlySilent = r.newlySilent || !slices.Contains(r.silent, node)
	}
	r.silent = silent
}

// membership implements recording.Config.Membership.
func (r *Roster) membership() string {
	members := r.registry.Members()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newlySilent && time.Since(r.outdated) >= rescanInterval {
		r.newlySilent, r.outdated = false, time.Now()
	}
	return fmt.Sprint(members, r.outdated)
}

// actsFor implements recording.Config.ActsFor. The leader acts for all but the live members.
func (r *Roster) actsFor(node string) bool {
	isAlive := func(m cluster.Member) bool { return m.Node == node && m.State != cluster.Dead }
	return r.registry.Stats().Leader && !slices.ContainsFunc(r.registry.Members(), isAlive)
}

// sync writes or deletes this node's entry in holderTable.
func (r *Roster) sync(ctx context.Context, stats recording.Stats) (err error) {
	self := r.registry.Self()
	if self.Incarnation == 0 {
		return nil
	}
	holds := false
	for state, count := range stats.Count {
		holds = holds || count > 0 && state != recording.Stored && (state != recording.Failed || stats.Bytes[state] > 0)
	}
	if e, ok := r.registry.Entry(holderTable, r.node); holds && string(e.Value) != self.Voter {
		_, err = r.registry.PutEntry(ctx, cluster.Request{}, cluster.Entry{Table: holderTable, Key: r.node, Value: []byte(self.Voter)})
	} else if !holds && ok {
		err = r.Forget(ctx, r.node)
	}
	return err
}
