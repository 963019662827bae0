// Package presence tracks which identities have an open event stream, on any node, and
// delivers events to the streams on this node.
//
// Presence is kept in memory. Each node sends the changes of its own set of identities
// to the others, so neither a connection nor a heartbeat writes to the registry.
package presence

import (
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	// MaxIdentities limits the identities of one query, and those that a stream watches.
	MaxIdentities = 100

	maxDevices = 16     // streams of one identity on one node
	maxStreams = 50_000 // on one node
)

// Status says whether an identity is online.
type Status struct {
	Identity string `json:"identity"`
	Online   bool   `json:"online"`
}

type set[T comparable] map[T]struct{}

// streamIndex finds streams by an identity.
type streamIndex map[string]set[*Stream]

func (x streamIndex) add(identity string, s *Stream) {
	if x[identity] == nil {
		x[identity] = set[*Stream]{}
	}
	x[identity][s] = struct{}{}
}

func (x streamIndex) remove(identity string, s *Stream) {
	delete(x[identity], s)
	if len(x[identity]) == 0 {
		delete(x, identity)
	}
}

// Hub holds this node's streams and the identities that are online in the cluster. It
// is safe for concurrent use.
type Hub struct {
	closing chan struct{}
	open    sync.WaitGroup // counts the streams

	mu       sync.Mutex // guards the fields below; it is taken before that of a Stream
	closed   bool
	used     bool // an identity has been online on this node
	streams  int
	local    streamIndex
	watchers streamIndex
	nodes    map[string]int        // by identity: the number of nodes on which it is online
	remote   map[string]*remoteSet // by node
	peers    map[string]*peer      // by node
	dropped  uint64
}

// NewHub returns an empty Hub. In a cluster, a Replicator connects it to the others.
func NewHub() *Hub {
	return &Hub{
		closing: make(chan struct{}), local: streamIndex{}, watchers: streamIndex{},
		nodes: map[string]int{}, remote: map[string]*remoteSet{}, peers: map[string]*peer{},
	}
}

// Open returns a stream, which keeps the identity online until the caller closes it.
// The stream reports every change of the watched identities after the returned statuses.
func (h *Hub) Open(identity string, watch []string) (*Stream, []Status, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.closed:
		return nil, nil, problem.New("stopping")
	case len(h.local[identity]) >= maxDevices:
		return nil, nil, problem.Newf("too-many-listeners", "An identity can have %d event streams on a node. Close one.", maxDevices)
	case h.streams >= maxStreams:
		return nil, nil, problem.Newf("overloaded", "This node has reached its limit of %d personal event streams.", maxStreams)
	}
	s := &Stream{hub: h, identity: identity, watch: watch, wake: make(chan struct{}, 1)}
	h.open.Add(1)
	h.streams++
	h.local.add(identity, s)
	if len(h.local[identity]) == 1 {
		h.localChanged(identity, +1)
	}
	for _, other := range watch {
		h.watchers.add(other, s)
	}
	return s, h.statuses(watch), nil
}

func (h *Hub) remove(s *Stream) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, open := h.local[s.identity][s]; !open {
		return
	}
	for _, other := range s.watch {
		h.watchers.remove(other, s)
	}
	h.local.remove(s.identity, s)
	if len(h.local[s.identity]) == 0 {
		h.localChanged(s.identity, -1)
	}
	h.streams--
	h.open.Done()
}

// localChanged records that an identity came to this node or left it. h.mu is held.
func (h *Hub) localChanged(identity string, delta int) {
	h.used = true
	h.count(identity, delta)
	for _, p := range h.peers {
		p.mark(identity)
	}
}

// count changes the number of nodes that have an identity, and tells its watchers about
// the first and the last one. h.mu is held.
func (h *Hub) count(identity string, delta int) {
	before := h.nodes[identity]
	after := before + delta
	h.nodes[identity] = after
	if after == 0 {
		delete(h.nodes, identity)
	}
	if watchers := h.watchers[identity]; len(watchers) > 0 && (before == 0 || after == 0) {
		h.send(watchers, NewEvent("presence.changed", Status{identity, after > 0}))
	}
}

// Offline returns those of the identities that have no stream on any node.
func (h *Hub) Offline(identities []string) []string {
	list := []string{}
	for _, status := range h.Statuses(identities) {
		if !status.Online {
			list = append(list, status.Identity)
		}
	}
	return list
}

// Statuses returns the status of each identity, in the same order.
func (h *Hub) Statuses(identities []string) []Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.statuses(identities)
}

func (h *Hub) statuses(identities []string) []Status {
	list := make([]Status, len(identities))
	for i, identity := range identities {
		list[i] = Status{identity, h.nodes[identity] > 0}
	}
	return list
}

// IsLocal reports whether the identity has a stream on this node.
func (h *Hub) IsLocal(identity string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.local[identity]) > 0
}

// Send queues an event for the identity's streams on this node. It does not block.
func (h *Hub) Send(identity string, e Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.send(h.local[identity], e)
}

func (h *Hub) send(streams set[*Stream], e Event) {
	for s := range streams {
		if s.push(e) {
			h.dropped++
		}
	}
}

// Close tells all streams to end, and refuses new ones.
func (h *Hub) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		h.closed = true
		close(h.closing)
	}
}

// Wait waits after Close until all streams are closed.
func (h *Hub) Wait() { h.open.Wait() }

// Collect is a metrics.Source.
func (h *Hub) Collect(out metrics.Sink) {
	h.mu.Lock()
	streams, local, online, dropped := h.streams, len(h.local), len(h.nodes), h.dropped
	h.mu.Unlock()
	metrics.Gauge(out, "sluice_presence_streams", "Personal event streams on this node.", streams)
	metrics.Gauge(out, "sluice_presence_local_identities", "Identities with a personal event stream on this node.", local)
	metrics.Gauge(out, "sluice_presence_identities", "Identities that are online on any node.", online)
	metrics.Counter(out, "sluice_presence_slow_streams_total", "Personal event streams that were closed because the client read too slowly.", dropped)
}
