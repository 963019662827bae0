package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// openTimeout limits opening the registry, which reads a million rooms in a few seconds.
const openTimeout = time.Minute

// Config configures a Node.
type Config struct {
	ID  string
	Dir string // the data directory
	URL string // where clients reach this particular node; "" if they cannot

	Region string // where the node runs; "" if that is not configured

	Listen   string // HOST:PORT for other nodes; "" for a single node
	Join     []string
	Expect   int
	Voters   []string
	Identity link.IdentityConfig

	Memory *memory.Ledger // may be nil
	Log    *slog.Logger
	Env    *env.Env
}

// Node is the local node. It is safe for concurrent use.
type Node struct {
	ID       string
	Region   string // "" if the node has none
	Registry *cluster.Node

	port      *link.Port // nil for a single node
	rounds    *syncRounds
	accepting atomic.Bool
	handler   atomic.Pointer[http.Handler]
	load      atomic.Pointer[func() cluster.Load]

	mu          sync.Mutex // guards the fields below and orders calls of subscribers
	subscribers []func(cluster.Change)
	backlog     []cluster.Change // changes before Attach
}

// Open opens the cluster port and the registry. A single node has caught up when
// Open returns; a cluster member has once Started reports true.
func Open(ctx context.Context, cfg Config) (_ *Node, err error) {
	n := &Node{ID: cfg.ID, Region: cfg.Region, rounds: newSyncRounds()}
	registry := cluster.Config{Node: cfg.ID, Dir: filepath.Join(cfg.Dir, "registry"), URL: cfg.URL, Region: cfg.Region, Log: cfg.Log, OnChange: n.notify}
	if cfg.Listen != "" {
		n.port, err = listen(cfg)
		if err != nil {
			return nil, err
		}
		n.port.Charge(cfg.Memory)
		registry.Port, registry.Join, registry.Expect, registry.Voters = n.port, cfg.Join, cfg.Expect, cfg.Voters
		registry.Load, registry.Handler = n.Load, http.HandlerFunc(n.servePeer)
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	n.Registry, err = cluster.Open(ctx, registry)
	if errors.Is(err, cluster.ErrInUse) {
		err = fmt.Errorf("%w; give each node its own: --data DIR", err)
	}
	if err != nil {
		return nil, errors.Join(err, n.closePort())
	}
	return n, nil
}

func listen(cfg Config) (*link.Port, error) {
	cfg.Identity.Node, cfg.Identity.Log = cfg.ID, cfg.Log
	identity, err := link.LoadIdentity(cfg.Identity)
	if err != nil {
		return nil, err
	}
	if cfg.Env.IsSimulated() {
		return link.ListenOn(cfg.Env.Network, cfg.Listen, identity, cfg.Log)
	}
	port, err := link.Listen(cfg.Listen, identity, cfg.Log)
	if errors.Is(err, link.ErrPlain) {
		return nil, fmt.Errorf("%w: give the nodes certificates with --cluster-ca or --cluster-token-file", err)
	}
	return port, err
}

// Close closes the registry and the cluster port.
func (n *Node) Close() error {
	n.rounds.close()
	return errors.Join(n.Registry.Close(), n.closePort())
}

func (n *Node) closePort() error {
	if n.port == nil {
		return nil
	}
	return n.port.Close()
}

// Attach passes all registry changes since Open to the subscribers, in order, and
// then lets peers serve the requests of other nodes. Call it once. Subscribers must
// not block and must not write to the registry.
func (n *Node) Attach(peers http.Handler, subscribers ...func(cluster.Change)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.subscribers = append(n.subscribers, subscribers...)
	for _, c := range n.backlog {
		n.deliver(c)
	}
	n.backlog = nil
	n.handler.Store(&peers)
}

// Subscribe adds a subscriber, as of Attach, for later changes.
func (n *Node) Subscribe(subscriber func(cluster.Change)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.subscribers = append(n.subscribers, subscriber)
}

func (n *Node) notify(c cluster.Change) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.handler.Load() == nil {
		n.backlog = append(n.backlog, c)
		return
	}
	n.deliver(c)
}

func (n *Node) deliver(c cluster.Change) {
	for _, subscriber := range n.subscribers {
		subscriber(c)
	}
}

func (n *Node) servePeer(w http.ResponseWriter, r *http.Request) {
	h := n.handler.Load()
	if h == nil {
		http.Error(w, "the node is starting", http.StatusServiceUnavailable)
		return
	}
	(*h).ServeHTTP(w, r)
}

// ReportLoad sets the source of Load.
func (n *Node) ReportLoad(source func() cluster.Load) { n.load.Store(&source) }

// Load returns the load that this node reports to the others.
func (n *Node) Load() cluster.Load {
	if source := n.load.Load(); source != nil {
		load := (*source)()
		load.Full = load.Full || n.Registry.Outdated() != nil || n.HasDiskFault()
		return load
	}
	return cluster.Load{Full: true}
}

// Started reports whether the registry has caught up with the cluster since the
// node started. It stays true if the quorum is lost later.
func (n *Node) Started() bool {
	select {
	case <-n.Registry.Ready():
		return true
	default:
		return false
	}
}

// startWait is how long an offer waits for a node that is starting. After a quick restart, that takes
// over a second, and a load balancer may not have noticed.
const startWait = 3 * time.Second

// AwaitStart waits briefly until Started is true, and returns a problem if it is not. It is for offers,
// because OBS gives up for good after an error.
func (n *Node) AwaitStart(ctx context.Context) error {
	if n.Started() {
		return nil
	}
	select {
	case <-n.Registry.Ready():
		return nil
	case <-ctx.Done():
	case <-time.After(startWait):
	}
	return problem.New("starting")
}

// CheckRegistry returns a problem if this node's copy of the registry may lack revocations that
// the other nodes enforce. A node that is cut off from them cannot know that.
func (n *Node) CheckRegistry() error {
	if n.Registry.Outdated() != nil {
		return problem.Newf("registry-unavailable", "The registry of node %s no longer follows the cluster, and its log has the cause. Use another node, and drain this one if it has rooms.", n.ID)
	}
	if !n.Started() {
		return problem.New("starting")
	}
	return nil
}

// IsCutOff reports whether this member of a cluster reaches no leader, and hence no majority.
func (n *Node) IsCutOff() bool { return n.Clustered() && n.Registry.Status().Leader == "" }

// HasDiskFault reports whether this member of a cluster has a leader, but its disk is full or hangs.
func (n *Node) HasDiskFault() bool {
	s := n.Registry.Status()
	return n.Clustered() && s.Leader != "" && s.Leader != n.ID && !s.Quorum
}

// Accepting reports whether the node is running, and neither draining nor stopping.
func (n *Node) Accepting() bool { return n.accepting.Load() }

// SetAccepting sets the result of Accepting, which is false at first.
func (n *Node) SetAccepting(accepting bool) { n.accepting.Store(accepting) }

// Clustered reports whether the node has a port for other nodes.
func (n *Node) Clustered() bool { return n.port != nil }

// ClusterAddress returns the HOST:PORT at which other nodes reach this one, or ""
// for a single node.
func (n *Node) ClusterAddress() string {
	if n.port == nil {
		return ""
	}
	return n.port.Address()
}

// Member returns the cluster member with the given ID.
func (n *Node) Member(id string) (m cluster.Member, known bool) { return n.Registry.Member(id) }

// RegionOf returns the region of a member, or "" if it has none or is unknown.
func (n *Node) RegionOf(id string) string {
	if id == n.ID {
		return n.Region
	}
	m, _ := n.Member(id)
	return m.Region
}

// Alive reports whether id names a member that has not been declared dead.
func (n *Node) Alive(id string) bool {
	m, known := n.Member(id)
	return known && m.State != cluster.Dead
}

// Peers returns the other members that are up. They may be full or unreachable.
func (n *Node) Peers() (peers []cluster.Member) {
	for _, m := range n.Registry.Members() {
		if m.Node != n.ID && m.State == cluster.Up {
			peers = append(peers, m)
		}
	}
	return peers
}

// Owns reports whether this node owns the room. A single node owns every room.
func (n *Node) Owns(room string) bool {
	if !n.Clustered() {
		return true
	}
	owner, owned := n.Registry.Owner(room)
	return owned && owner.Node == n.ID
}

// RemoteOwner returns the owner of the room, and true if that is another node.
func (n *Node) RemoteOwner(room string) (id string, remote bool) {
	if !n.Clustered() {
		return "", false
	}
	owner, owned := n.Registry.Owner(room)
	return owner.Node, owned && owner.Node != n.ID
}

// IsLocalSession reports whether this node created the session with the given ID.
func (n *Node) IsLocalSession(id string) bool { return strings.HasPrefix(id, n.ID+".") }

// Collect is a metrics.Source.
func (n *Node) Collect(out metrics.Sink) {
	metrics.Bool(out, "sluice_ready", "1 while the node accepts new sessions.", n.Accepting())
}

// Leads reports whether this node is the leader, or is not in a cluster.
func (n *Node) Leads() bool { return !n.Clustered() || n.Registry.Status().Leader == n.ID }
