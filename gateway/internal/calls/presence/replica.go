package presence

import (
	"context"
	"errors"
	"time"
)

// peerTimeout is how long a new stream waits for the other nodes to learn of it.
const peerTimeout = 250 * time.Millisecond

// errOutOfStep makes the sender of an update start again with its whole set.
var errOutOfStep = errors.New("presence: the update does not follow the previous one")

// update changes the set of identities that are online on a node. Nodes exchange it as JSON.
type update struct {
	Node        string   `json:"node"`
	Incarnation uint64   `json:"incarnation"`
	Seq         uint64   `json:"seq"`            // increases with every update of one incarnation to one node
	Full        bool     `json:"full,omitempty"` // Online is the whole set
	Online      []string `json:"online,omitempty"`
	Offline     []string `json:"offline,omitempty"`
}

// remoteSet is this node's copy of the set of another node.
type remoteSet struct {
	incarnation, seq uint64
	online           set[string]
}

// peer holds what another node has yet to learn. The hub's mutex guards its fields.
type peer struct {
	wake    chan struct{} // capacity 1
	changed set[string]
	full    bool          // it needs the whole set, and changed is not kept
	next    chan struct{} // closed once the next update was attempted; nil if no stream waits
	sending chan struct{} // the same for the update in progress; nil if there is none
	failing bool          // the last update failed
}

func (p *peer) mark(identity string) {
	if !p.full {
		p.changed[identity] = struct{}{}
	}
	if len(p.changed) > maxStreams {
		p.full, p.changed = true, set[string]{}
	}
	signal(p.wake)
}

// addPeer starts to collect changes for a node, beginning with the whole set.
func (h *Hub) addPeer(node string) *peer {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := &peer{wake: make(chan struct{}, 1), changed: set[string]{}, full: true}
	h.peers[node] = p
	if h.used { // otherwise the peer's copy is empty too, and no connection is needed
		signal(p.wake)
	}
	return p
}

func (h *Hub) removePeer(node string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.peers, node)
}

// beginUpdate returns the changes that a peer lacks. The caller must call endUpdate.
func (h *Hub) beginUpdate(p *peer) update {
	h.mu.Lock()
	defer h.mu.Unlock()
	u := update{Full: p.full}
	if p.full {
		for identity := range h.local {
			u.Online = append(u.Online, identity)
		}
	}
	for identity := range p.changed {
		if len(h.local[identity]) > 0 {
			u.Online = append(u.Online, identity)
		} else {
			u.Offline = append(u.Offline, identity)
		}
	}
	if p.next == nil {
		p.next = make(chan struct{})
	}
	p.full, p.changed, p.sending, p.next = false, set[string]{}, p.next, nil
	return u
}

// endUpdate records the result of an update. After a failure the peer's state is
// unknown, so it gets the whole set.
func (h *Hub) endUpdate(p *peer, failed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(p.sending)
	p.sending, p.failing = nil, failed
	if failed {
		p.full, p.changed = true, set[string]{}
		signal(p.wake)
	}
}

// awaitPeers waits until the reachable peers have the current set, for peerTimeout at most.
func (h *Hub) awaitPeers(ctx context.Context) {
	var updates []chan struct{}
	h.mu.Lock()
	for _, p := range h.peers {
		switch {
		case p.failing:
		case p.full || len(p.changed) > 0:
			if p.next == nil {
				p.next = make(chan struct{})
			}
			updates = append(updates, p.next)
		case p.sending != nil:
			updates = append(updates, p.sending)
		}
	}
	h.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	for _, done := range updates {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// receive applies another node's update. It refuses one from a node that is not known to
// be alive, and one that timed out and arrives after its successor.
func (h *Hub) receive(u update) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.remote[u.Node]
	if r == nil || u.Incarnation != r.incarnation || u.Seq <= r.seq || r.seq == 0 && !u.Full {
		return errOutOfStep
	}
	r.seq = u.Seq
	previous := r.online
	if u.Full {
		r.online = make(set[string], len(u.Online))
	}
	for _, identity := range u.Online {
		if _, known := r.online[identity]; !known {
			r.online[identity] = struct{}{}
			h.count(identity, +1)
		}
	}
	for _, identity := range u.Offline {
		if _, known := r.online[identity]; known {
			delete(r.online, identity)
			h.count(identity, -1)
		}
	}
	if u.Full { // last, so that watchers hear nothing of the identities in both sets
		h.subtract(previous)
	}
	return nil
}

// setMembers takes the incarnations of the live nodes. The identities of all other
// nodes and incarnations go offline.
func (h *Hub) setMembers(live map[string]uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for node, r := range h.remote {
		if live[node] != r.incarnation {
			delete(h.remote, node)
			h.subtract(r.online)
		}
	}
	for node, incarnation := range live {
		if h.remote[node] == nil {
			h.remote[node] = &remoteSet{incarnation: incarnation}
		}
	}
}

func (h *Hub) subtract(identities set[string]) {
	for identity := range identities {
		h.count(identity, -1)
	}
}
