package cluster

import (
	"slices"
	"sync"
	"time"
)

// Every node sends the leader heartbeats that carry its load. The leader keeps them in
// memory and writes to the log only to mark a node dead.
const (
	heartbeatInterval = 200 * time.Millisecond
	deadAfter         = time.Second
	// newLeaderGrace replaces deadAfter until a node's first heartbeat to a new leader. A
	// distant node needs about ten round trips to find that leader and connect to it.
	newLeaderGrace = 5 * time.Second
	// loadLifetime is how long loads stay valid without a response from a leader. Among distant
	// voters, an election takes about 3 s, and each split vote adds as much.
	loadLifetime = 10 * time.Second
)

// heartbeat is the request that a node sends to the leader every heartbeatInterval.
type heartbeat struct {
	Node        string
	Incarnation uint64
	Load        *Load  `json:",omitempty"`
	Region      string `json:",omitempty"`
	Logged      uint64 // last index in the sender's log
	Applied     uint64 // last index that the sender has applied
	Version     uint64 `json:",omitempty"` // of the sender's loadTable

	Space *spaceReport `json:",omitempty"` // nil if the sender has ample space
}

// heartbeatResponse is the leader's response to a heartbeat.
type heartbeatResponse struct {
	Dead    bool // the incarnation is unknown or dead, and the node must rejoin
	Loads   map[string]Load
	Voters  []string          // node names
	Regions map[uint64]string `json:",omitempty"` // by incarnation; see regionsOf
	Version uint64            `json:",omitempty"` // see loadTable
	Partial bool              `json:",omitempty"` // it has only the loads that changed since the heartbeat's version

	ChecksSpace bool `json:",omitempty"` // the leader applies the spaceCharge of a forwarded write; older ones do not
}

// heartbeatRecord holds a node's last heartbeat and its arrival time.
type heartbeatRecord struct {
	heartbeat
	at       time.Time
	graceEnd time.Time // the node does not time out before; zero after its first heartbeat
}

// heartbeatTracker tracks the liveness and load of other nodes. The leader fills it
// from heartbeats, and the other nodes from the leader's responses.
type heartbeatTracker struct {
	mu         sync.Mutex // guards the rest
	heartbeats map[string]heartbeatRecord
	current    loadTable            // the last response received or, on the leader, the one to send
	updatedAt  time.Time            // when current was set
	deadSince  map[uint64]time.Time // when each incarnation was first seen dead
	handedOver bool                 // the former leader has responded since reset
}

// deadFor returns how long this leader has known that m is dead, or 0 if it is not.
func (t *heartbeatTracker) deadFor(m Member) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m.State != Dead {
		delete(t.deadSince, m.Incarnation)
		return 0
	}
	if t.deadSince == nil {
		t.deadSince = map[uint64]time.Time{}
	}
	at, ok := t.deadSince[m.Incarnation]
	if !ok {
		at = time.Now()
		t.deadSince[m.Incarnation] = at
	}
	return time.Since(at)
}

func (t *heartbeatTracker) record(hb heartbeat) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.heartbeats == nil {
		t.heartbeats = map[string]heartbeatRecord{}
	}
	t.heartbeats[hb.Node] = heartbeatRecord{heartbeat: hb, at: time.Now()}
}

// respond records another node's heartbeat and returns the response to it.
func (t *heartbeatTracker) respond(hb heartbeat) heartbeatResponse {
	t.record(hb)
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current.since(hb.Version)
}

// reset gives every member newLeaderGrace when this node becomes the leader. The former
// leader gets only half of deadAfter, because it was silent for that long before an
// election could start. If it responded more recently, its timeout runs from
// lastResponse. See also probeFormerLeader.
//
// The known loads stand in for the first heartbeats. Without them, all nodes would take the
// new leader for the only one that accepts rooms and viewers.
func (t *heartbeatTracker) reset(members []Member, former string, lastResponse time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.heartbeats, t.deadSince, t.handedOver = map[string]heartbeatRecord{}, nil, false
	t.current.Version = 0 // the former leader may continue its versions
	now := time.Now()
	for _, m := range members {
		hb := heartbeat{Node: m.Node, Incarnation: m.Incarnation}
		if load, known := t.loadLocked(m.Node); known {
			hb.Load = &load
		}
		at, graceEnd := now, now.Add(newLeaderGrace)
		if m.Voter == former {
			graceEnd = now
			at = now.Add(-deadAfter / 2)
			if lastResponse.After(at) {
				at = lastResponse
			}
		}
		t.heartbeats[m.Node] = heartbeatRecord{heartbeat: hb, at: at, graceEnd: graceEnd}
	}
}

// extendGrace records that the former leader is alive, and gives it newLeaderGrace unless it
// has sent a heartbeat since reset.
func (t *heartbeatTracker) extendGrace(node string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.handedOver = true
	if h := t.heartbeats[node]; !h.graceEnd.IsZero() {
		h.graceEnd = time.Now().Add(newLeaderGrace)
		t.heartbeats[node] = h
	}
}

// timedOut returns the members whose last heartbeat is older than deadAfter. The
// timeout restarts for a member that has rejoined.
func (t *heartbeatTracker) timedOut(members []Member, self string) []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	var list []Member
	for _, m := range members {
		if m.State == Dead || m.Node == self {
			continue
		}
		last, ok := t.heartbeats[m.Node]
		if !ok || last.Incarnation < m.Incarnation {
			t.heartbeats[m.Node] = heartbeatRecord{Node: m.Node, Incarnation: m.Incarnation, at: time.Now()}
		} else if time.Since(last.at) > deadAfter && time.Now().After(last.graceEnd) {
			list = append(list, m)
		}
	}
	return list
}

// latest returns a node's last heartbeat and reports whether it is newer than
// deadAfter.
func (t *heartbeatTracker) latest(node string) (heartbeat, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, ok := t.heartbeats[node]
	return h.heartbeat, ok && time.Since(h.at) < deadAfter
}

// update takes a response of the leader.
func (t *heartbeatTracker) update(res heartbeatResponse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.current.apply(res)
	t.updatedAt = time.Now()
}

// publish takes the whole response that this node would send as the leader.
func (t *heartbeatTracker) publish(res heartbeatResponse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.current.publish(res)
	t.updatedAt = time.Now()
}

func (t *heartbeatTracker) version() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current.Version
}

func (t *heartbeatTracker) leaderChecksSpace() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current.ChecksSpace
}

func (t *heartbeatTracker) voters() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.current.Voters)
}

func (t *heartbeatTracker) load(node string) (Load, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.loadLocked(node)
}

func (t *heartbeatTracker) loadLocked(node string) (Load, bool) {
	l, ok := t.current.Loads[node]
	return l, ok && time.Since(t.updatedAt) < loadLifetime
}

// loads returns the load of every node with a recent heartbeat. After a handover it includes
// the nodes that are still connecting. After a failure, those may have failed too.
func (t *heartbeatTracker) loads() map[string]Load {
	t.mu.Lock()
	defer t.mu.Unlock()
	loads := map[string]Load{}
	for node, h := range t.heartbeats {
		if h.Load != nil && (time.Since(h.at) < deadAfter || t.handedOver && time.Now().Before(h.graceEnd)) {
			loads[node] = *h.Load
		}
	}
	return loads
}
