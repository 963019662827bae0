package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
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
