// Package waiting keeps the lists of people in waiting rooms.
//
// The lists are soft state in the memory of one node. A person is listed while the client
// repeats its request, so a list rebuilds itself when a room moves. Package access decides
// who has to wait, and records an admission in the room token.
package waiting

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

const (
	// hold is the longest time for which Wait and Watch block. It is below the read
	// timeout of the HTTP server and the idle timeouts of proxies.
	hold = 8 * time.Second
	// grace is how long a person stays listed between two calls of Wait.
	grace = 10 * time.Second

	maxPerRoom   = 200
	maxPerSubnet = 50 // in one room; loopback is exempt
	maxTotal     = 10_000
	maxRequests  = 2 // concurrent ones of one person: a retry may overlap a lost request
)

// Decision is a moderator's answer to a person.
type Decision int

// The decisions.
const (
	Undecided Decision = iota
	Admitted
	Denied
)

// Person is a caller that waits.
type Person struct {
	ID             string
	Identity, Name string
	Claimed        bool // no token proves the identity
	Since          time.Time
	Holder         fairshare.Holder // decides who stays when a list is full
}

type entry struct {
	Person
	subnet    netip.Addr
	decision  Decision // kept for the grace period, in case the response is lost
	requests  int
	displaced bool          // it has lost its place and is in no list
	expiry    *time.Timer   // runs while there is no request, or once there is a decision
	wake      chan struct{} // closed and replaced to end the requests
}

type list struct {
	entries  []*entry // by Since
	watchers int
	changed  chan struct{} // closed and replaced to wake the watchers
	wakes    int           // calls of Wake
}

// Lists holds the lists of all rooms. The zero value is ready, and safe for concurrent use.
type Lists struct {
	mu     sync.Mutex // guards the fields below, and all lists and entries
	rooms  map[string]*list
	total  int
	closed bool
}

func broadcast(c *chan struct{}) {
	close(*c)
	*c = make(chan struct{})
}

// open returns a room's list. The caller holds ls.mu, and calls prune when it is done.
func (ls *Lists) open(room string) (*list, error) {
	if ls.closed {
		return nil, problem.New("stopping")
	}
	if ls.rooms == nil {
		ls.rooms = map[string]*list{}
	}
	if ls.rooms[room] == nil {
		ls.rooms[room] = &list{changed: make(chan struct{})}
	}
	return ls.rooms[room], nil
}

func (ls *Lists) prune(room string) {
	if l := ls.rooms[room]; len(l.entries) == 0 && l.watchers == 0 {
		delete(ls.rooms, room)
	}
}

// Wait lists a person and blocks for a few seconds, or until there is a decision. If ctx
// ends first, the client has gone, and an undecided person leaves the list at once.
func (ls *Lists) Wait(ctx context.Context, room string, p Person, subnet netip.Addr) (Decision, error) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	e, err := ls.enter(room, p, subnet)
	if err != nil {
		return Undecided, err
	}
	if e.decision == Undecided {
		ls.block(ctx, e.wake, time.After(hold))
	}
	e.requests--
	switch {
	case e.displaced:
		return Undecided, problem.New("waiting-room-full")
	case e.requests > 0, e.expiry != nil:
	case ls.closed || ctx.Err() != nil && e.decision == Undecided:
		ls.remove(room, e)
	default:
		ls.expireLater(room, e)
	}
	return e.decision, nil
}

// block releases ls.mu until one of its arguments is ready, and reports whether that was wake.
func (ls *Lists) block(ctx context.Context, wake <-chan struct{}, timeout <-chan time.Time) bool {
	ls.mu.Unlock()
	defer ls.mu.Lock()
	select {
	case <-wake:
		return true
	case <-timeout:
	case <-ctx.Done():
	}
	return false
}

// enter finds or adds a person's entry, and counts one request.
func (ls *Lists) enter(room string, p Person, subnet netip.Addr) (*entry, error) {
	l, err := ls.open(room)
	if err != nil {
		return nil, err
	}
	defer ls.prune(room)
	var neighbours []*entry
	for _, e := range l.entries {
		switch {
		case e.ID == p.ID && e.requests == maxRequests:
			return nil, problem.Newf("waiting-room-full", "This ticket already has %d open requests.", maxRequests)
		case e.ID == p.ID:
			e.requests++
			if e.decision == Undecided {
				e.stopExpiry()
			}
			return e, nil
		case e.subnet == subnet && !subnet.IsLoopback():
			neighbours = append(neighbours, e)
		}
	}
	if !ls.findPlace(room, p.Holder, neighbours) {
		return nil, problem.New("waiting-room-full")
	}
	ls.rooms[room] = l // findPlace may have emptied and pruned it
	e := &entry{Person: p, subnet: subnet, requests: 1, wake: make(chan struct{})}
	l.entries = append(l.entries, e)
	slices.SortStableFunc(l.entries, func(a, b *entry) int { return a.Since.Compare(b.Since) })
	ls.total++
	broadcast(&l.changed)
	return e, nil
}

func (e *entry) stopExpiry() {
	if e.expiry != nil {
		e.expiry.Stop()
		e.expiry = nil
	}
}

func (ls *Lists) expireLater(room string, e *entry) {
	var timer *time.Timer
	timer = time.AfterFunc(grace, func() {
		ls.mu.Lock()
		defer ls.mu.Unlock()
		if e.expiry == timer { // otherwise a request came while this waited for the lock
			ls.remove(room, e)
		}
	})
	e.expiry = timer
}

func (ls *Lists) remove(room string, e *entry) {
	l := ls.rooms[room]
	l.entries = slices.DeleteFunc(l.entries, func(other *entry) bool { return other == e })
	ls.total--
	broadcast(&l.changed)
	ls.prune(room)
}

// Watch returns the undecided people of a room, oldest first, and a version that depends
// only on who they are. While that equals known, it blocks for a few seconds.
func (ls *Lists) Watch(ctx context.Context, room, known string) (people []Person, version string, err error) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l, err := ls.open(room)
	if err != nil {
		return nil, "", err
	}
	defer ls.prune(room)
	l.watchers++
	timeout, wakes := time.After(hold), l.wakes
	people, version = l.undecided()
	for version == known && l.wakes == wakes && ls.block(ctx, l.changed, timeout) {
		people, version = l.undecided()
	}
	l.watchers--
	return people, version, nil
}

func (l *list) undecided() (people []Person, version string) {
	hash := sha256.New()
	for _, e := range l.entries {
		if e.decision == Undecided {
			people = append(people, e.Person)
			hash.Write([]byte(e.ID))
		}
	}
	return people, hex.EncodeToString(hash.Sum(nil)[:8])
}

// Decide gives a decision to the undecided people with these IDs, or to all for nil, and
// returns them.
func (ls *Lists) Decide(room string, d Decision, ids []string) (decided []Person) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.rooms[room]
	if l == nil {
		return nil
	}
	for _, e := range l.entries {
		if e.decision == Undecided && (ids == nil || slices.Contains(ids, e.ID)) {
			e.decision, decided = d, append(decided, e.Person)
			broadcast(&e.wake)
		}
	}
	broadcast(&l.changed)
	return decided
}

// Wake ends a room's blocked calls, so that their callers see its new settings or owner.
func (ls *Lists) Wake(room string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if l := ls.rooms[room]; l != nil {
		l.wake()
	}
}

func (l *list) wake() {
	l.wakes++
	broadcast(&l.changed)
	for _, e := range l.entries {
		broadcast(&e.wake)
	}
}

// Close ends all blocked calls and refuses later ones.
func (ls *Lists) Close() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.closed = true
	for _, l := range ls.rooms {
		l.wake()
		for _, e := range l.entries {
			e.stopExpiry()
		}
	}
}

// Collect is a metrics.Source.
func (ls *Lists) Collect(out metrics.Sink) {
	ls.mu.Lock()
	total := ls.total
	ls.mu.Unlock()
	metrics.Gauge(out, "sluice_waiting_people", "People in the waiting rooms of this node, including those just admitted or denied.", total)
}
