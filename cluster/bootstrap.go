package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/cluster/link"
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

// discovery finds other nodes by exchanging greetings, and bootstraps a cluster with them.
type discovery struct {
	log         *slog.Logger
	view        *clusterView
	store       *logStore
	port        *link.Port
	layer       *streamLayer
	raftAddress raft.ServerAddress // of this node
	version     int
	join        []string
	expect      int
	warnAfter   time.Duration

	bootstrapState *bootstrapState
	inJoinList     atomic.Bool // Config.Join includes this node
	mu             sync.Mutex  // guards the maps of logged problems; see checkCompatible
}

// discoverCluster blocks until this node belongs to a cluster: an existing one, or one
// that it bootstraps with other new nodes.
func (d *discovery) discoverCluster(ctx context.Context) error {
	logged := map[string]bool{} // problems that were already logged
	warnings := d.newWarnTimer()
	for {
		r := d.greetAll(ctx, logged)
		seen := r.seen
		if held, ok := d.bootstrapState.holder(); ok {
			cluster, err := d.queryHolder(ctx, held, &r)
			if err == nil && cluster != "" {
				err = d.store.setCluster(cluster)
			}
			if cluster != "" || err != nil {
				return err
			}
		} else {
			if i := slices.IndexFunc(seen, func(g greeting) bool { return g.Cluster != "" }); i >= 0 {
				return d.store.setCluster(seen[i].Cluster)
			}
			if created, err := d.tryBootstrap(ctx, seen); created || err != nil {
				return err
			}
		}
		if warnings.isDue() {
			d.warnWaiting(ctx, d.describeClusterWait(ctx, seen), r)
		}
		if err := retry.Sleep(ctx, discoveryInterval); err != nil {
			return err
		}
	}
}

// greetAll exchanges greetings with every candidate address in parallel. The result
// omits this node and incompatible nodes. Once a voter of this node's cluster has named a
// leader, it does not wait for silent nodes.
func (d *discovery) greetAll(ctx context.Context, logged map[string]bool) discoveryResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	finishSoon := sync.OnceFunc(func() { time.AfterFunc(stragglerWait, cancel) })
	candidateAddresses, problems := d.candidateAddresses(ctx)
	responses := make([]*greeting, len(candidateAddresses))
	reasons := make([]string, len(candidateAddresses))
	var running sync.WaitGroup
	for i, address := range candidateAddresses {
		running.Go(func() {
			sentAt := time.Now()
			g, err := d.layer.exchange(ctx, address, "", d.greeting())
			if err == nil && g.Voter == d.view.voter {
				d.inJoinList.Store(true)
			}
			switch {
			case err != nil && ctx.Err() != nil: // says nothing about the address
			case err != nil:
				reasons[i] = describeDialError(address, err)
			case g.Voter != d.view.voter:
				if reason := d.checkCompatible(g, skew(g.Time, sentAt, time.Now()), logged); reason != "" {
					reasons[i] = fmt.Sprintf("node %s at %s: %s", g.Node, address, reason)
				} else {
					responses[i] = &g
					if g.Votes && g.Leader.Voter != "" && g.Cluster == d.store.cluster() {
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
func (d *discovery) checkCompatible(g greeting, skew time.Duration, logged map[string]bool) (reason string) {
	local := d.store.cluster()
	switch {
	case skew > maxSkew:
		reason = "its clock differs by more than 10 s: set the clocks of both"
	case local != "" && g.Cluster != "" && local != g.Cluster:
		reason = "it belongs to another cluster: start one of them with an empty directory"
	case g.Node == d.view.name:
		reason = "it has the same name: rename one of them with --node"
	default:
		d.view.addressBook.add(g)
		return ""
	}
	d.mu.Lock()
	repeated := logged[g.Voter+reason]
	logged[g.Voter+reason] = true
	d.mu.Unlock()
	if !repeated {
		d.log.Error("found an incompatible node", "node", g.Node, "address", g.Address, "reason", reason)
	}
	return reason
}

// queryHolder returns the ID of the cluster that the holder of a promise has
// bootstrapped, or "" if there is none yet. It withdraws the promise if the holder's
// round is over.
func (d *discovery) queryHolder(ctx context.Context, held promise, r *discoveryResult) (cluster string, err error) {
	g, err := d.layer.exchange(ctx, held.Address, "", d.greeting())
	if err != nil { // keep the promise: the holder may be bootstrapping right now
		if reason := describeDialError(held.Address, err); !slices.Contains(r.problems, reason) { // the holder may not be in Config.Join
			r.problems = append(r.problems, reason)
		}
		return "", nil
	}
	if g.Voter != held.Voter || g.Cluster == "" && g.Round != held.Round {
		return "", d.bootstrapState.release(held)
	}
	return g.Cluster, nil
}

// tryBootstrap bootstraps a cluster if this node has the lowest voter ID and collects
// enough promises. It reports whether it did.
func (d *discovery) tryBootstrap(ctx context.Context, seen []greeting) (bool, error) {
	if d.expect == 0 {
		return false, nil
	}
	need := d.bootstrapQuorum(ctx)
	if len(seen)+1 < need || slices.ContainsFunc(seen, func(g greeting) bool { return g.Voter < d.view.voter }) {
		return false, nil
	}
	round, ok := d.bootstrapState.startRound()
	if !ok {
		return false, nil
	}
	defer d.bootstrapState.endRound()
	granted := 1
	for _, g := range seen {
		request := d.greeting()
		request.Asks = round
		if response, err := d.layer.exchange(ctx, g.Address, g.Node, request); err == nil && response.Voter == g.Voter && response.Granted {
			granted++
		}
	}
	if granted < need {
		return false, nil
	}
	if err := d.bootstrap(); err != nil {
		return false, err
	}
	d.log.Info("bootstrapped a cluster", "cluster", d.view.voter, "nodes", granted)
	return true, d.store.setCluster(d.view.voter)
}

// bootstrapQuorum returns the number of new nodes needed to bootstrap a cluster: at
// least Config.Expect, and a majority of Config.Join plus this node. The majority
// prevents a second cluster from forming.
func (d *discovery) bootstrapQuorum(ctx context.Context) int {
	all := d.joinCount(ctx)
	if !d.inJoinList.Load() {
		all++
	}
	return max(d.expect, all/2+1)
}

// bootstrap makes this node the only voter of a new cluster.
func (d *discovery) bootstrap() error {
	self := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(d.view.voter), Address: d.raftAddress}
	return d.view.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{self}}).Error()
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
