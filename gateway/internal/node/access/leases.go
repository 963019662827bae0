package access

import (
	"container/heap"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// clockInterval is the longest wait while a lease is due: a timer alone would miss a
// change of the system clock.
const clockInterval = 500 * time.Millisecond

// lease ends a session or an event stream when its token expires, is revoked or is withdrawn.
type lease struct {
	room   string
	opened time.Time
	end    func(diagnosis.Cause) // called once at most, with no lock held

	// Guarded by the lock of leases.
	id     string // public session ID; "" for an event stream
	bearer bearer
	before []bearer // tokens that a refresh replaced
	index  int      // position in due, or -1
}

// maxBefore limits the earlier tokens that a session remembers.
const maxBefore = 16

// leases indexes leases by token, identity and room, and orders them by expiry.
type leases struct {
	revoked *revocations
	wake    chan struct{} // signals a new earliest expiry

	mu       sync.Mutex // guards the fields below
	sessions map[string]*lease
	by       multimap[leaseKey, *lease]
	due      dueHeap
}

// leaseKey is an index key of leases and revocations.
type leaseKey struct {
	of    keyKind
	value string
}

type keyKind uint8

const (
	byToken keyKind = iota
	byIdentity
	byRoom
)

// everyLease is the key of a revocation that names no token, identity or room.
var everyLease = leaseKey{of: byRoom}

// keys returns the keys under which revocations can match the bearer in a room.
func (b bearer) keys(room string) []leaseKey {
	keys := []leaseKey{{byRoom, room}, {byToken, b.revocableID()}, {byIdentity, b.identity}}
	if b.Parent != nil {
		keys = append(keys, leaseKey{byToken, b.Parent.TokenID}, leaseKey{byIdentity, b.Parent.Identity})
	}
	return slices.DeleteFunc(keys, func(k leaseKey) bool { return k.value == "" })
}

func newLeases(revoked *revocations) *leases {
	return &leases{
		revoked: revoked, wake: make(chan struct{}, 1),
		sessions: make(map[string]*lease), by: make(multimap[leaseKey, *lease]),
	}
}

// open starts a lease; session is the public ID, or "" for an event stream. The lease
// ends at once if its token has expired or been revoked since it was verified.
func (l *leases) open(session, room string, b bearer, end func(diagnosis.Cause)) *lease {
	x := &lease{id: session, room: room, opened: time.Now(), bearer: b, end: end, index: -1}
	l.mu.Lock()
	if session != "" {
		l.sessions[session] = x
	}
	l.link(x)
	l.mu.Unlock()
	l.recheck(x, b)
	return x
}

// recheck runs after a lease is linked: a later revocation finds the lease, and an
// earlier one is found here.
func (l *leases) recheck(x *lease, b bearer) {
	if l.revoked.covers(b, x.room, time.Now()) {
		l.end(x)
	}
}

// end ends a lease as revoked, unless it is already gone.
func (l *leases) end(x *lease) {
	l.mu.Lock()
	present := l.remove(x)
	l.mu.Unlock()
	if present {
		x.end(diagnosis.CauseRevoked)
	}
}

// revoke ends the leases that a revocation matches, and returns how many were of sessions.
func (l *leases) revoke(r cluster.Revocation) int {
	return l.endIf(keyOf(r), func(b bearer, room string) bool { return matches(r, b, room) })
}

// endIf ends those leases under a key for which revoked returns true. It returns how many were of sessions.
func (l *leases) endIf(key leaseKey, revoked func(b bearer, room string) bool) (sessions int) {
	candidates := map[*lease]bearer{}
	l.mu.Lock()
	sets := []map[*lease]struct{}{l.by[key]}
	if key == everyLease {
		sets = slices.Collect(maps.Values(l.by))
	}
	for _, set := range sets {
		for x := range set {
			candidates[x] = x.bearer
		}
	}
	l.mu.Unlock()
	for x, b := range candidates {
		if !revoked(b, x.room) {
			continue
		}
		l.end(x)
		if x.id != "" {
			sessions++
		}
	}
	return sessions
}

// present reports whether the bearer's participant has a session in the room.
func (l *leases) present(b bearer, room string) bool {
	return l.presentAfter(time.Time{}, b, room)
}

// presentAfter is like present for the sessions that were opened after t.
func (l *leases) presentAfter(t time.Time, b bearer, room string) bool {
	return l.holds(b, room, func(x *lease) bool { return x.id != "" && x.opened.After(t) })
}

func (l *leases) holds(b bearer, room string, counts func(*lease) bool) bool {
	key, participant := leaseKey{byIdentity, b.identity}, b.participant()
	if b.identity == "" {
		key = leaseKey{byToken, b.tokenID}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for x := range l.by[key] {
		if x.room == room && counts(x) && x.bearer.participant() == participant {
			return true
		}
	}
	return false
}

// sessionsByUser counts the sessions in a room.
func (l *leases) sessionsByUser(room string) map[Participant]int {
	counts := map[Participant]int{}
	l.mu.Lock()
	defer l.mu.Unlock()
	for x := range l.by[leaseKey{byRoom, room}] {
		if x.id != "" {
			counts[x.bearer.participant()]++
		}
	}
	return counts
}

// close removes a lease without ending it.
func (l *leases) close(x *lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remove(x)
}

// closeSession is close by the public id of a session.
func (l *leases) closeSession(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.sessions[id]; x != nil {
		l.remove(x)
	}
}

// of returns a session's current token.
func (l *leases) of(session string) (b bearer, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.sessions[session]
	if x == nil {
		return bearer{}, false
	}
	return x.bearer, true
}

// tokens returns a session's unexpired earlier tokens and its current one.
func (l *leases) tokens(session string, now time.Time) []bearer {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.sessions[session]
	if x == nil {
		return nil
	}
	return append(x.earlier(now), x.bearer)
}

// earlier returns the most recent unexpired tokens that a refresh has replaced.
func (x *lease) earlier(now time.Time) []bearer {
	left := slices.DeleteFunc(slices.Clone(x.before), func(b bearer) bool { return !b.expires.After(now) || b.tokenID == x.bearer.tokenID })
	return left[max(0, len(left)-maxBefore):]
}

// renew replaces a session's token unless validate, which receives the current one,
// returns an error. known is false if the session has ended.
func (l *leases) renew(session string, to bearer, validate func(old bearer) error) (known bool, err error) {
	l.mu.Lock()
	x := l.sessions[session]
	if x == nil {
		l.mu.Unlock()
		return false, nil
	}
	if err := validate(x.bearer); err != nil {
		l.mu.Unlock()
		return true, err
	}
	l.unlink(x)
	if to.tokenID != x.bearer.tokenID {
		x.before = append(x.before, x.bearer)
	}
	to.needs = x.bearer.needs
	x.bearer = to
	x.before = x.earlier(time.Now())
	l.link(x)
	l.mu.Unlock()
	l.recheck(x, to)
	return true, nil
}

// link adds a lease to the indexes. l.mu is held.
func (l *leases) link(x *lease) {
	for _, key := range x.bearer.keys(x.room) {
		l.by.add(key, x)
	}
	if x.bearer.expires.IsZero() {
		return
	}
	heap.Push(&l.due, x)
	if x.index == 0 {
		select {
		case l.wake <- struct{}{}:
		default: // a wake-up is already pending
		}
	}
}

// unlink reverses link. l.mu is held.
func (l *leases) unlink(x *lease) {
	for _, key := range x.bearer.keys(x.room) {
		l.by.remove(key, x)
	}
	if x.index >= 0 {
		heap.Remove(&l.due, x.index)
	}
}

// remove deletes a lease and reports whether it was present. l.mu is held.
func (l *leases) remove(x *lease) bool {
	if _, there := l.by[leaseKey{byRoom, x.room}][x]; !there {
		return false
	}
	l.unlink(x)
	if l.sessions[x.id] == x {
		delete(l.sessions, x.id)
	}
	return true
}

// run ends leases as they expire, until ctx ends.
func (l *leases) run(ctx context.Context) {
	timer := time.NewTimer(clockInterval)
	defer timer.Stop()
	for {
		over, next := l.expired(time.Now())
		for _, x := range over {
			x.end(diagnosis.CauseExpired)
		}
		var tick <-chan time.Time // nil if no lease has an expiry
		if next > 0 {
			timer.Reset(min(next, clockInterval))
			tick = timer.C
		}
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-tick:
		}
	}
}

// expired removes the expired leases and returns the time until the next expiry, or 0.
func (l *leases) expired(now time.Time) (over []*lease, next time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.due) > 0 {
		x := l.due[0]
		if left := x.bearer.expires.Sub(now); left > 0 {
			return over, left
		}
		l.remove(x)
		over = append(over, x)
	}
	return over, 0
}

// dueHeap has the lease that ends first at its top (container/heap).
type dueHeap []*lease

func (h dueHeap) Len() int           { return len(h) }
func (h dueHeap) Less(i, j int) bool { return h[i].bearer.expires.Before(h[j].bearer.expires) }
func (h dueHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

// Push implements heap.Interface.
func (h *dueHeap) Push(x any) {
	l := x.(*lease) //nolint:forcetypeassert // nothing else is pushed
	l.index = len(*h)
	*h = append(*h, l)
}

// Pop implements heap.Interface.
func (h *dueHeap) Pop() any {
	last := len(*h) - 1
	x := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	x.index = -1
	return x
}
