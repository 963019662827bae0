package summary

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	copies = 2 // of each origin, on other nodes

	// copyInterval is the pause between two rounds of copying that events cause. Each round
	// sends the rows of the current day again.
	copyInterval = 10 * time.Second
	// settleDelay precedes each round, so that related events and changes share one.
	settleDelay     = time.Second
	maxRetryDelay   = 5 * time.Minute
	handOverTimeout = 10 * time.Second
	leaderlessWait  = 250 * time.Millisecond // see Replicator.survey
	maxPage         = 64 << 20               // bytes; most pages have half a megabyte
)

var (
	errNoPeer     = errors.New("all other nodes are stopped or draining")
	errNoResponse = errors.New("it did not respond, is an older version or keeps no roll-ups")
)

// Replicator keeps copies of this node's roll-ups on other nodes. It does the same for the
// copies that this node holds of nodes that are gone.
type Replicator struct {
	cfg             Config
	events, members chan struct{}                      // signal a reason for a round
	turn            semaphore                          // held during a round
	stop            atomic.Pointer[context.CancelFunc] // ends Run; nil before it has started
	failing         atomic.Bool                        // the last round failed
}

// NewReplicator returns a Replicator, and registers its calls with cfg.RPC.
func NewReplicator(cfg Config) *Replicator {
	cfg.RPC.HandlePost(pathImport, func(w http.ResponseWriter, r *http.Request) error {
		page, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxPage))
		if err != nil {
			return fmt.Errorf("read a page of roll-ups: %w", err)
		}
		return cfg.Store.Import(page)
	})
	return &Replicator{cfg: cfg, events: make(chan struct{}, 1), members: make(chan struct{}, 1), turn: make(semaphore, 1)}
}

// Notify reports that the store has received an event. It does not block.
func (r *Replicator) Notify() { signal(r.events) }

// Apply takes a change of the registry. It does not block.
func (r *Replicator) Apply(c cluster.Change) {
	if c.Member != nil {
		signal(r.members)
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run copies after each event and each change of the members, until ctx is done or HandOver
// is called.
func (r *Replicator) Run(ctx context.Context) {
	if !r.cfg.Node.Clustered() {
		return
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	r.stop.Store(&stop)
	for failures := 0; retry.Sleep(ctx, settleDelay) == nil; {
		err := r.replicate(ctx, false)
		if ctx.Err() != nil {
			return
		}
		r.failing.Store(err != nil)
		var again <-chan time.Time
		if err == nil {
			failures = 0
		} else {
			failures++
			if failures == 3 { // the first ones are normal while a node starts or stops
				r.cfg.Log.Warn("failed to copy roll-ups to other nodes, will retry", "err", err)
			}
			again = time.After(retry.Backoff(time.Second, maxRetryDelay, failures))
		}
		r.wait(ctx, again)
	}
}

// wait returns when the next round is due or ctx is done.
func (r *Replicator) wait(ctx context.Context, again <-chan time.Time) {
	notBefore := time.Now().Add(copyInterval - settleDelay)
	if r.cfg.Node.Registry.Self().State == cluster.Dead {
		notBefore = time.Now() // it was removed while running, so queries read only its copies
	}
	var due <-chan time.Time
	for events := r.events; ; events = nil {
		select {
		case <-events:
			due = time.After(time.Until(notBefore))
			continue
		case <-due:
		case <-r.members:
		case <-again:
		case <-ctx.Done():
		}
		return
	}
}

// HandOver brings the copies of all that this node holds up to date, before it stops. It does
// nothing on a single node, or if Run was never called.
func (r *Replicator) HandOver(ctx context.Context) {
	stop := r.stop.Load()
	if stop == nil {
		return
	}
	(*stop)() // a running round may be waiting for a node that does not respond
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	if err := r.replicate(ctx, true); err != nil {
		r.cfg.Log.Warn("roll-ups may be missing on other nodes: start this node again before you remove it", "err", err)
	}
}

// Collect is a metrics.Source.
func (r *Replicator) Collect(out metrics.Sink) {
	metrics.Bool(out, "sluice_analytics_copy_failing", "1 while this node cannot copy its roll-ups to other nodes.", r.failing.Load())
}

// replicate copies the origins that this node is responsible for: its own, those that no
// reachable node writes, and all if it is leaving.
func (r *Replicator) replicate(ctx context.Context, leaving bool) error {
	if err := r.turn.acquire(ctx); err != nil {
		return err
	}
	defer r.turn.release()
	flushErr := r.cfg.Store.Checkpoint() // the older rows are worth copying even if this fails
	peers := slices.DeleteFunc(r.cfg.Node.Registry.Members(), func(m cluster.Member) bool { return m.Node == r.cfg.Node.ID })
	// If every round asked every node, all would stay connected to each other.
	if partners := r.partners(peers); !leaving && len(partners) < len(peers) && r.copyOrigins(ctx, peers, partners, false) == nil {
		return flushErr
	}
	return errors.Join(flushErr, r.copyOrigins(ctx, peers, peers, leaving))
}

// partners returns the peers that a round needs if none of them fails: the writers and the
// preferred holders of the origins that this node holds.
func (r *Replicator) partners(peers []cluster.Member) []cluster.Member {
	origins, _ := r.cfg.Store.Origins() // the survey reports the error
	needed := map[string]bool{}
	for _, o := range origins {
		needed[o.Node] = true
		ranked := rank(peers, o.ID)
		for _, m := range ranked[:min(len(ranked), copies)] {
			needed[m.Node] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(peers), func(m cluster.Member) bool { return !needed[m.Node] })
}

// copyOrigins is one attempt of replicate. Unless all peers are asked, it uses only the
// preferred holders.
func (r *Replicator) copyOrigins(ctx context.Context, peers, asked []cluster.Member, leaving bool) error {
	held, err := r.survey(ctx, asked, leaving)
	if err != nil {
		return err
	}
	var errs []error
	// A hand-over may run out of time, so it begins with what exists nowhere else.
	origins := slices.SortedStableFunc(slices.Values(held[r.cfg.Node.ID]), func(a, b rollup.Origin) int {
		return cmp.Compare(held.urgency(b), held.urgency(a))
	})
	for _, o := range origins {
		if o.Version == 0 || !o.Local && !leaving && held.hasWriter(o.ID) {
			continue
		}
		ranked := rank(peers, o.ID)
		if leaving {
			held.preferNewest(ranked, o.ID)
		} else if len(asked) < len(peers) {
			ranked = ranked[:min(len(ranked), copies)] // a substitute must be the next of all peers
		}
		switch isSafe, err := r.spread(ctx, o, ranked, held); {
		case !leaving:
			errs = append(errs, err)
		case !isSafe && len(peers) > 0: // the holder of one copy makes the other
			errs = append(errs, cmp.Or(err, errNoPeer))
		}
	}
	return errors.Join(errs...)
}

// hasWriter reports whether one of the nodes writes the origin.
func (h holdings) hasWriter(id string) bool {
	for node := range h {
		if h.find(node, id).Local {
			return true
		}
	}
	return false
}

// urgency is highest for an origin that this node writes, and lowest for one that another node writes.
func (h holdings) urgency(o rollup.Origin) int {
	switch {
	case o.Local:
		return 2
	case h.hasWriter(o.ID):
		return 0
	}
	return 1
}

// preferNewest moves the peers that lack the least of an origin before others in the same state.
func (h holdings) preferNewest(ranked []cluster.Member, id string) {
	slices.SortStableFunc(ranked, func(a, b cluster.Member) int {
		x := h.find(a.Node, id)
		y := h.find(b.Node, id)
		return cmp.Or(cmp.Compare(b.State, a.State), cmp.Compare(y.Version, x.Version))
	})
}

// rank returns the live peers in the order in which they should hold an origin. Draining
// ones come last. Rendezvous hashing keeps the order when other members come and go.
func rank(peers []cluster.Member, origin string) []cluster.Member {
	live := slices.DeleteFunc(slices.Clone(peers), func(m cluster.Member) bool { return m.State == cluster.Dead })
	hashes := make(map[string][sha256.Size]byte, len(live))
	var key []byte
	for _, m := range live {
		key = append(append(append(key[:0], origin...), ' '), m.Node...)
		hashes[m.Node] = sha256.Sum256(key)
	}
	slices.SortFunc(live, func(a, b cluster.Member) int {
		if a.State != b.State {
			return cmp.Compare(b.State, a.State) // "up" before "draining"
		}
		x, y := hashes[a.Node], hashes[b.Node]
		return bytes.Compare(x[:], y[:])
	})
	return live
}

// survey asks the nodes what they hold. A node that leaves a cluster without a leader has used
// up its drain deadline, and must expect that others do not respond.
func (r *Replicator) survey(ctx context.Context, peers []cluster.Member, leaving bool) (holdings, error) {
	if leaving && r.cfg.Node.Registry.Status().Leader == "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, leaderlessWait)
		defer cancel()
	}
	return r.cfg.survey(ctx, peers)
}

// spread brings an origin up to date on the first peers that accept it. isSafe reports that one of
// them is not draining: a draining one may be stopping, and past its own hand-over.
func (r *Replicator) spread(ctx context.Context, o rollup.Origin, peers []cluster.Member, held holdings) (isSafe bool, _ error) {
	var errs []error
	current := 0
	for _, peer := range peers {
		theirs := held.find(peer.Node, o.ID)
		var err error
		if _, responded := held[peer.Node]; !responded {
			err = errNoResponse
		} else if !theirs.Local && theirs.Version < o.Version {
			err = r.push(ctx, peer.Node, o.ID, theirs.Version)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("copy the roll-ups of %s to %s: %w", o.Node, peer.Node, err))
			continue
		}
		isSafe = isSafe || peer.State == cluster.Up
		current++
		if current == copies {
			return isSafe, nil
		}
	}
	return isSafe, errors.Join(errs...)
}

// push sends the rows of an origin that have changed after the version since.
func (r *Replicator) push(ctx context.Context, node, origin string, since uint64) error {
	for cursor := []byte(nil); ; {
		page, next, err := r.cfg.Store.Export(origin, since, cursor)
		if err != nil {
			return err
		}
		callCtx, cancel := context.WithTimeout(ctx, noderpc.CallTimeout)
		err = r.cfg.RPC.Post(callCtx, node, pathImport, "application/octet-stream", bytes.NewReader(page))
		cancel()
		if err != nil || next == nil {
			return err
		}
		cursor = next
	}
}
