package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// bootstrapState ensures that new nodes that know each other form exactly one cluster,
// whatever their start order and timing.
//
// The node with the lowest voter ID among those it can see asks the others to promise
// to join it. With enough promises it bootstraps a single-voter cluster, which the
// others then join in the usual way. Two clusters could form only if a node gave two
// promises. That cannot happen: a promise survives restarts and lasts until its holder
// reports that the round is over.
type bootstrapState struct {
	voter string // this node's voter ID
	store *logStore

	mu       sync.Mutex // guards the rest
	rounds   uint64     // last round number; based on the time, so that none repeats after a restart
	round    uint64     // the round in which this node is collecting promises, or 0
	promised promise    // the promise this node gave; Voter is empty if none
}

// promise is a stored commitment to join the cluster that Voter bootstraps.
type promise struct {
	Voter   string
	Address string
	Round   uint64
}

var promiseKey = []byte("SluicePromise")

func loadBootstrapState(voter string, store *logStore) (*bootstrapState, error) {
	f := &bootstrapState{voter: voter, store: store}
	text, err := store.Get(promiseKey)
	if errors.Is(err, errNoKey) {
		return f, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &f.promised)
	}
	return f, err
}

// current returns the round in which this node is collecting promises, or 0.
func (b *bootstrapState) current() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.round
}

// grantPromise promises to join the sender of g, if that is allowed, and reports
// whether it did.
func (b *bootstrapState) grantPromise(g greeting) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.store.cluster() != "" || b.round != 0 || g.Voter >= b.voter || b.promised.Voter != "" && b.promised.Voter != g.Voter {
		return false
	}
	return b.savePromise(promise{g.Voter, g.Address, g.Asks}) == nil
}

// savePromise writes p to disk and then makes it the current promise. b.mu must be
// held.
func (b *bootstrapState) savePromise(p promise) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	err = b.store.update(func(tx *bbolt.Tx) error { return tx.Bucket(stableBucket).Put(promiseKey, text) })
	if err == nil {
		b.promised = p
	}
	return err
}

// startRound starts a round, unless this node has given a promise.
func (b *bootstrapState) startRound() (round uint64, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.promised.Voter != "" {
		return 0, false
	}
	b.rounds = max(b.rounds+1, uint64(time.Now().UnixNano()))
	b.round = b.rounds
	return b.round, true
}

func (b *bootstrapState) endRound() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.round = 0
}

// holder returns the promise that this node has given, if any.
func (b *bootstrapState) holder() (promise, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.promised, b.promised.Voter != ""
}

// release withdraws promise p, whose round is over.
func (b *bootstrapState) release(p promise) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.promised != p {
		return nil
	}
	return b.savePromise(promise{})
}

const (
	discoveryInterval = 150 * time.Millisecond // between discovery attempts
	// stragglerWait is how long greetAll waits for more responses once it knows a leader.
	stragglerWait = 100 * time.Millisecond
)

// discoverCluster blocks until this node belongs to a cluster: an existing one, or one
// that it bootstraps with other new nodes.
func (n *Node) discoverCluster(ctx context.Context) error {
	logged := map[string]bool{} // problems that were already logged
	warnings := n.newWarnTimer()
	for {
		r := n.greetAll(ctx, logged)
		seen := r.seen
		if held, ok := n.bootstrapState.holder(); ok {
			cluster, err := n.queryHolder(ctx, held, &r)
			if err == nil && cluster != "" {
				err = n.store.setCluster(cluster)
			}
			if cluster != "" || err != nil {
				return err
			}
		} else {
			if i := slices.IndexFunc(seen, func(g greeting) bool { return g.Cluster != "" }); i >= 0 {
				return n.store.setCluster(seen[i].Cluster)
			}
			if created, err := n.tryBootstrap(ctx, seen); created || err != nil {
				return err
			}
		}
		if warnings.isDue() {
			n.warnWaiting(n.describeClusterWait(ctx, seen), r)
		}
		if err := retry.Sleep(ctx, discoveryInterval); err != nil {
			return err
		}
	}
}

// greetAll exchanges greetings with every candidate address in parallel. The result
// omits this node and incompatible nodes. Once a voter of this node's cluster has named a
// leader, it does not wait for silent nodes.
func (n *Node) greetAll(ctx context.Context, logged map[string]bool) discoveryResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	finishSoon := sync.OnceFunc(func() { time.AfterFunc(stragglerWait, cancel) })
	candidateAddresses, problems := n.candidateAddresses(ctx)
	responses := make([]*greeting, len(candidateAddresses))
	reasons := make([]string, len(candidateAddresses))
	var running sync.WaitGroup
	for i, address := range candidateAddresses {
		running.Go(func() {
			sentAt := time.Now()
			g, err := n.layer.exchange(ctx, address, "", n.greeting())
			if err == nil && g.Voter == n.voter {
				n.inJoinList.Store(true)
			}
			switch {
			case err != nil && ctx.Err() != nil: // says nothing about the address
			case err != nil:
				reasons[i] = describeDialError(address, err)
			case g.Voter != n.voter:
				if reason := n.checkCompatible(g, skew(g.Time, sentAt, time.Now()), logged); reason != "" {
					reasons[i] = fmt.Sprintf("node %s at %s: %s", g.Node, address, reason)
				} else {
					responses[i] = &g
					if g.Votes && g.Leader.Voter != "" && g.Cluster == n.store.cluster() {
						finishSoon()
					}
				}
			}
		})
	}
	running.Wait()
	r := discoveryResult{problems: problems}
	for i, g := range responses {
		if reasons[i] != "" {
			r.problems = append(r.problems, reasons[i])
		}
		if g != nil && !slices.ContainsFunc(r.seen, func(other greeting) bool { return other.Voter == g.Voter }) {
			r.seen = append(r.seen, *g)
		}
	}
	return r
}

// checkCompatible returns the reason why the sender of g cannot share a cluster with
// this node, and logs each reason once per sender. For a compatible node it records the
// address and returns "".
func (n *Node) checkCompatible(g greeting, skew time.Duration, logged map[string]bool) (reason string) {
	local := n.store.cluster()
	switch {
	case skew > maxSkew:
		reason = "its clock differs by more than 10 s: set the clocks of both"
	case local != "" && g.Cluster != "" && local != g.Cluster:
		reason = "it belongs to another cluster: start one of them with an empty directory"
	case g.Node == n.name:
		reason = "it has the same name: rename one of them with --node"
	default:
		n.addressBook.add(g)
		return ""
	}
	n.mu.Lock()
	repeated := logged[g.Voter+reason]
	logged[g.Voter+reason] = true
	n.mu.Unlock()
	if !repeated {
		n.log.Error("found an incompatible node", "node", g.Node, "address", g.Address, "reason", reason)
	}
	return reason
}

// queryHolder returns the ID of the cluster that the holder of a promise has
// bootstrapped, or "" if there is none yet. It withdraws the promise if the holder's
// round is over.
func (n *Node) queryHolder(ctx context.Context, held promise, r *discoveryResult) (cluster string, err error) {
	g, err := n.layer.exchange(ctx, held.Address, "", n.greeting())
	if err != nil { // keep the promise: the holder may be bootstrapping right now
		if reason := describeDialError(held.Address, err); !slices.Contains(r.problems, reason) { // the holder may not be in Config.Join
			r.problems = append(r.problems, reason)
		}
		return "", nil
	}
	if g.Voter != held.Voter || g.Cluster == "" && g.Round != held.Round {
		return "", n.bootstrapState.release(held)
	}
	return g.Cluster, nil
}

// tryBootstrap bootstraps a cluster if this node has the lowest voter ID and collects
// enough promises. It reports whether it did.
func (n *Node) tryBootstrap(ctx context.Context, seen []greeting) (bool, error) {
	if n.expect == 0 {
		return false, nil
	}
	need := n.bootstrapQuorum(ctx)
	if len(seen)+1 < need || slices.ContainsFunc(seen, func(g greeting) bool { return g.Voter < n.voter }) {
		return false, nil
	}
	round, ok := n.bootstrapState.startRound()
	if !ok {
		return false, nil
	}
	defer n.bootstrapState.endRound()
	granted := 1
	for _, g := range seen {
		request := n.greeting()
		request.Asks = round
		if response, err := n.layer.exchange(ctx, g.Address, g.Node, request); err == nil && response.Voter == g.Voter && response.Granted {
			granted++
		}
	}
	if granted < need {
		return false, nil
	}
	if err := n.bootstrap(); err != nil {
		return false, err
	}
	n.log.Info("bootstrapped a cluster", "cluster", n.voter, "nodes", granted)
	return true, n.store.setCluster(n.voter)
}

// bootstrapQuorum returns the number of new nodes needed to bootstrap a cluster: at
// least Config.Expect, and a majority of Config.Join plus this node. The majority
// prevents a second cluster from forming.
func (n *Node) bootstrapQuorum(ctx context.Context) int {
	all := n.joinCount(ctx)
	if !n.inJoinList.Load() {
		all++
	}
	return max(n.expect, all/2+1)
}

// bootstrap makes this node the only voter of a new cluster.
func (n *Node) bootstrap() error {
	self := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(n.voter), Address: n.transport.LocalAddr()}
	return n.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{self}}).Error()
}

var clusterKey = []byte("SluiceCluster")

// cluster returns the ID of the cluster that this directory belongs to, which is the ID
// of the voter that bootstrapped it, or "" if there is none yet.
func (s *logStore) cluster() string {
	if id := s.clusterID.Load(); id != nil {
		return *id
	}
	return ""
}

func (s *logStore) setCluster(id string) error {
	if strings.TrimSpace(id) == "" {
		return ErrInvalid
	}
	err := s.update(func(tx *bbolt.Tx) error {
		stable := tx.Bucket(stableBucket)
		return errors.Join(stable.Put(clusterKey, []byte(id)), stable.Delete(promiseKey), stable.Delete(newKey))
	})
	if err == nil {
		s.clusterID.Store(&id)
	}
	return err
}
