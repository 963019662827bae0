package relay

import (
	"maps"
	"slices"
	"time"
)

// The nodes of a room form a tree whose root is the owner. Each node knows only its
// children and how many descendants each has. A node at its fan-out limit redirects a
// new node to the child with the fewest descendants, which may redirect it again.
// Nodes of other regions are treated differently; see region.go.

// sources returns the nodes from which this node receives a room.
func (r *Relay) sources(room string) (nodes []string) {
	for _, p := range r.pullsOf(room) {
		nodes = append(nodes, p.nodes()...)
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
	r.serial++
	l.serial = r.serial
	if !slices.Contains(sources, l.node) {
		if reason := r.findParent(l, h, r.children(l.room, sources)); reason != nil {
			return reason
		}
	}
	if links == nil {
		links = make(map[*link]struct{})
		r.links[l.room] = links
	}
	links[l] = struct{}{}
	return nil
}

// children returns the nodes that pull a room from here and are not among its sources,
// each with the link that was heard last. The caller must hold mu.
func (r *Relay) children(room string, sources []string) map[string]*link {
	children := make(map[string]*link)
	for l := range r.links[room] {
		if o := children[l.node]; !slices.Contains(sources, l.node) && (o == nil || l.heard.After(o.heard)) {
			children[l.node] = l
		}
	}
	return children
}

// findParent returns a redirect to the child that should feed a new link's node, or nil
// if this node should. It modifies children. The caller must hold mu.
func (r *Relay) findParent(l *link, h *hello, children map[string]*link) *refusal {
	now := l.began
	old, reconnect := children[l.node] // its old connection has not timed out yet
	if reconnect {
		l.began, l.serial = old.began, old.serial
	}
	if r.isForeign(l) {
		delete(children, h.Unreachable)
		children[l.node] = l
		if head := headOf(children, l.region, now); head != l {
			return &refusal{Reason: reasonFull, Parent: head.node}
		}
		return nil
	}
	maps.DeleteFunc(children, func(_ string, o *link) bool { return o.draining || r.isForeign(o) })
	limit := r.cfg.Fanout
	if l.urgent {
		limit *= 2 // it stays only briefly
	}
	if reconnect || len(children) < limit {
		return nil
	}
	prefer(children, func(o *link) bool { return o.region == l.region })
	return redirect(children)
}

// prefer removes the children that do not match, unless none does.
func prefer(children map[string]*link, matches func(*link) bool) {
	if slices.ContainsFunc(slices.Collect(maps.Values(children)), matches) {
		maps.DeleteFunc(children, func(_ string, l *link) bool { return !matches(l) })
	}
}

// redirect names the child with the fewest descendants as parent, and the next as
// standby.
func redirect(children map[string]*link) *refusal {
	now := time.Now()
	least := func() (name string) {
		for node, l := range children {
			if o := children[name]; o == nil || l.load(now) < o.load(now) || l.load(now) == o.load(now) && l.serial < o.serial {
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

// hear records that a link's node is alive, and what m says about its place in the tree.
func (r *Relay) hear(l *link, m *message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.heard = time.Now()
	if m.Below != nil {
		l.descendants = max(0, *m.Below)
	}
	if m.Draining != nil {
		l.draining = *m.Draining
	}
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
