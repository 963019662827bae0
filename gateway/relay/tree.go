package relay

import (
	"maps"
	"slices"
	"time"
)

// The nodes of a room form a tree whose root is the owner. Each node knows only its
// children and how many descendants each has. A node at its fan-out limit redirects a
// new node to the child with the fewest descendants, which may redirect it again.

// sources returns the nodes from which this node receives a room.
func (r *Relay) sources(room string) (nodes []string) {
	r.mu.Lock()
	pulls := maps.Clone(r.pulls)
	r.mu.Unlock()
	for p := range pulls {
		if p.room == room {
			nodes = append(nodes, p.nodes()...)
		}
	}
	return nodes
}

// admit registers a link with its room, or returns a refusal. The room's sources are
// always admitted and are never the target of a redirect. Placing a source below a
// child would form a cycle, in which viewers would be counted over and over.
func (r *Relay) admit(l *link, h *hello, sources []string) *refusal {
	r.mu.Lock()
	defer r.mu.Unlock()
	links := r.links[l.room]
	switch {
	case h.Version != version:
		return &refusal{Reason: reasonVersion}
	case l.node == r.cfg.Node:
		return &refusal{Reason: reasonLoop}
	case r.closed:
		return &refusal{Reason: reasonStop}
	}
	children, reconnect := make(map[string]*link), false
	for o := range links {
		if o.node == l.node { // it reconnected before its old connection timed out
			reconnect = true
		} else if !slices.Contains(sources, o.node) {
			children[o.node] = o
		}
	}
	limit := r.cfg.Fanout
	if l.urgent {
		limit *= 2 // it stays only briefly
	}
	if len(children) >= limit && !reconnect && !slices.Contains(sources, l.node) {
		return redirect(children)
	}
	if links == nil {
		links = make(map[*link]struct{})
		r.links[l.room] = links
	}
	links[l] = struct{}{}
	return nil
}

// redirect names the child with the fewest descendants as parent, and the next as
// standby.
func redirect(children map[string]*link) *refusal {
	now := time.Now()
	least := func() (name string) {
		for node, l := range children {
			if o := children[name]; o == nil || l.load(now) < o.load(now) || l.load(now) == o.load(now) && l.began.Before(o.began) {
				name = node
			}
		}
		return name
	}
	reason := &refusal{Reason: reasonFull, Parent: least()}
	parent := children[reason.Parent]
	parent.expected, parent.expectedUntil = parent.load(now)+1, now.Add(redirectTimeout)
	children = maps.Clone(children)
	delete(children, reason.Parent)
	reason.Standby = least()
	return reason
}

// redirectTimeout is how long a redirected node is expected to take to reach its
// parent.
const redirectTimeout = 3 * time.Second

func (l *link) load(now time.Time) int {
	if now.Before(l.expectedUntil) {
		return max(l.descendants, l.expected)
	}
	return l.descendants
}

func (r *Relay) forget(l *link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.links[l.room], l)
	if len(r.links[l.room]) == 0 {
		delete(r.links, l.room)
	}
}

// setDescendants records the number of descendants that a link's node reported.
func (r *Relay) setDescendants(l *link, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.descendants = max(0, n)
}

// descendants returns how many nodes receive a room through this one, excluding the
// subtree of except. That is the node the count is sent to, which may itself be a
// child.
func (r *Relay) descendants(room, except string) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for l := range r.links[room] {
		if l.node != except {
			n += 1 + l.descendants
		}
	}
	return n
}
