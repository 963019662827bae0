package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/base/boltfile"
)

// Config configures a Node.
type Config struct {
	Node string // name of this node
	Dir  string // directory for the registry's exclusive use; created if missing
	URL  string // where clients reach this node; may be empty
	Log  *slog.Logger
	// Region names where this node runs, and may be empty. A majority of the voters
	// is chosen from one region if possible.
	Region string
	// OnChange, if not nil, is called for every change after it is applied and before
	// the write returns. Calls are sequential and in log order. They delay all other
	// writes, so OnChange must not block or write to the registry. With a Port, the
	// first call may come before Open returns.
	OnChange func(Change)

	Port    *link.Port   // cluster port; nil for a single node. The caller closes it after the Node
	Join    []string     // HOST:PORT of other nodes; a host name may resolve to several
	Expect  int          // number of new nodes that bootstrap a cluster; 0 only joins an existing one
	Voters  []string     // names of the nodes that may vote while this one leads; empty: any
	Load    func() Load  // returns this node's load; called several times a second; may be nil
	Handler http.Handler // serves requests from other nodes, except paths under /registry/

	// Tests use these fields to inject disk and network faults and to change settings.
	logFault, stateFault func() error
	netFault             func() error
	forgetAfter          time.Duration // 0 selects the default
	warnAfter            time.Duration // 0 selects the default
	version              int           // command version announced to peers; 0: commandVersion
	tune                 func(*raft.Config)
}

// Node is one replica of the registry.
type Node struct {
	log       *slog.Logger
	name      string
	url       string
	region    string
	voter     string // ID of the data directory
	version   int    // the highest supported command version
	store     *logStore
	machine   *machine
	transport raft.Transport
	raft      *raft.Raft
	self      atomic.Pointer[Member]
	load      func() Load
	ready     chan struct{}
	writes    writeStats
	proposals chan proposal // see collect
	barrier   atomic.Uint64 // last term in which this node committed a barrier as the leader
	disk      *diskWatchdog
	space     spaceShares
	view      clusterView

	// These fields are used only with a cluster port.
	port             *link.Port
	layer            *streamLayer
	netFault         func() error // injects network errors in tests
	client           peerClient
	discovery        *discovery
	liveness         *liveness
	feed             *feedServer
	heartbeatTracker heartbeatTracker
	ties             tieBreaker
	unstored         unstoredOwners
	changing         atomic.Pointer[raft.Server] // the server that the leader is adding or updating; may be nil
	history          historyState
	wasBehind        atomic.Bool  // see Outdated
	pendingJoins     atomic.Int32 // calls of tryJoin

	forgetAfter time.Duration
	voterList   voterList

	ctx     context.Context //nolint:containedctx // the node's lifetime
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex // guards closed
	closed  bool
	pending sync.WaitGroup // pending raft calls and requests from other nodes

	collecting sync.WaitGroup
}

const (
	logFile = "log.db"
	// singleNodeTimeout is the base of the raft timeouts without a cluster port. It
	// only affects how soon the node re-elects itself after a failed write, and how
	// often it wakes when idle.
	singleNodeTimeout = time.Second

	snapshotsKept     = 2
	snapshotThreshold = 4096             // entries since the last snapshot
	snapshotInterval  = 20 * time.Second // between checks of the threshold
	trailingLogs      = 8192             // entries kept after a snapshot, so that the previous snapshot remains usable
	maxBatch          = 512
)

// Open opens the registry. Without a Port, it blocks until the log is applied and
// writes are accepted, or until ctx is done. With a Port, it returns as soon as the
// local state is readable; see Ready.
func Open(ctx context.Context, cfg Config) (_ *Node, err error) {
	for _, address := range cfg.Join {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, fmt.Errorf("registry: %w: join address: %w", ErrInvalid, err)
		}
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("registry: %w", err)
	}
	n := &Node{
		log: cfg.Log, name: cfg.Node, url: cfg.URL, region: cfg.Region, load: cfg.Load, ready: make(chan struct{}), proposals: make(chan proposal, 4*maxBatch),
		netFault: cfg.netFault, port: cfg.Port, version: cmp.Or(cfg.version, commandVersion),
	}
	n.voterList.names = slices.Compact(slices.Sorted(slices.Values(cfg.Voters)))
	n.forgetAfter = cfg.forgetAfter
	if n.forgetAfter == 0 {
		n.forgetAfter = forgetAfter
	}
	n.ctx, n.stop = context.WithCancel(context.WithoutCancel(ctx))
	n.collecting.Go(n.collect)
	defer func() {
		if err != nil {
			err = fmt.Errorf("registry: %w", errors.Join(err, n.Close()))
		}
	}()
	n.store, err = openLogStore(filepath.Join(cfg.Dir, logFile), cfg.logFault)
	if err != nil {
		return nil, err
	}
	n.history.store = n.store
	if path := n.store.db.Path(); !boltfile.HasBothMetaPages(path) {
		n.log.Warn("a meta page of the registry log is unreadable: the last write may be lost", "file", path)
	}
	if cfg.Port != nil {
		cfg.OnChange = n.trackMembers(cfg.OnChange)
	}
	if cfg.Port != nil && n.keepsState() {
		if err := keepNewerState(cfg.Dir, n.store); err != nil {
			return nil, err
		}
	}
	n.machine, err = openMachine(cfg)
	if err != nil {
		return nil, err
	}
	if err := n.start(ctx, cfg); err != nil {
		return nil, err
	}
	n.refillReserve()
	n.running.Go(func() { n.keepReserve(n.ctx) })
	n.machine.notifying.Store(true)
	if n.port == nil {
		close(n.ready)
	} else {
		n.startClusterTasks(cfg.Handler)
	}
	return n, nil
}

// addPending adds an operation to n.pending. It returns false if the node is closed.
func (n *Node) addPending() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.pending.Add(1)
	}
	return !n.closed
}

// closeTimeout limits Close. Only a hung disk makes shutdown take longer.
const closeTimeout = 2 * time.Second

// Close waits for pending writes and shuts the node down. It returns an error if that
// takes more than two seconds.
func (n *Node) Close() error {
	n.mu.Lock()
	wasClosed := n.closed
	n.closed = true
	n.mu.Unlock()
	if wasClosed {
		return nil
	}
	errc := make(chan error, 1)
	go func() { errc <- n.shutdown() }() // waited for below, unless the disk hangs
	select {
	case err := <-errc:
		return err
	case <-time.After(closeTimeout):
		return errors.New("the registry could not be closed: its disk is unresponsive")
	}
}

func (n *Node) shutdown() error {
	n.stop()
	// Unblock raft first if it is waiting for the disk, or pending writes would never
	// finish.
	if n.store != nil {
		n.store.stop()
	}
	if n.machine != nil {
		n.machine.stop()
	}
	n.pending.Wait()
	close(n.proposals)
	n.collecting.Wait()
	n.running.Wait()
	var errs []error
	var raftStopped raft.Future
	if n.raft != nil {
		raftStopped = n.raft.Shutdown()
	}
	// Raft waits for its open requests. Closing the transport ends those to nodes that do
	// not respond, which would otherwise last until rpcTimeout.
	if t, ok := n.transport.(raft.WithClose); ok {
		errs = append(errs, t.Close())
	}
	if raftStopped != nil {
		errs = append(errs, raftStopped.Error())
	}
	if n.layer != nil {
		n.layer.running.Wait()
	}
	// Close the files last, because raft reads them until it has shut down.
	if n.machine != nil {
		errs = append(errs, n.closeState())
	}
	if n.store != nil {
		errs = append(errs, n.store.Close())
	}
	return errors.Join(errs...)
}

// Stats returns the node's current counters.
func (n *Node) Stats() Stats {
	s := Stats{
		Applied: n.machine.applied.Load(), Leader: n.raft.State() == raft.Leader, Failed: n.disk.err() != nil,
		Writes: n.writes.committed.Load(), WriteErrors: n.writes.errors.Load(), WriteTime: time.Duration(n.writes.totalTime.Load()),
	}
	var sum uint64
	for i := range n.writes.buckets {
		sum += n.writes.buckets[i].Load()
		s.WriteBuckets[i] = sum
	}
	return s
}
