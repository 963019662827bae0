package sfu

import (
	"runtime"
	"sync"
	"time"
)

// mainPublication is the default publication name for publishers, and the default
// program for viewers.
const mainPublication = "main"

// room holds the publications and subscriptions of one room. Bindings are derived from
// its state: code that changes the state calls refresh to update them.
type room struct {
	rooms   *Rooms
	name    string
	created time.Time

	mu            sync.Mutex // guards the fields below and the marked fields of Claim and Subscription
	occupied      bool       // the room is in Rooms.occupied
	removed       bool       // no longer in Rooms; look the name up again
	deleted       bool       // removed by Rooms.Delete
	explicit      bool
	settings      Settings
	publications  map[string]*publication // publications with at least one claim
	subscriptions subscriptionSet
	pending       subscriptionSet // see Subscription.pending
	waiting, idle int             // as in Stats
	program       string
	programAudio  string // the publication that supplies the program's audio
	failover      failover
	muted         map[string]Muted // by publication name; no entry if nothing is muted
	localViewers  viewerCounts
	previews      viewerCounts // the part of localViewers with SubscriptionConfig.Preview; created on first use
	followers     map[*Follower]struct{}
	remoteViewers map[string]viewerCounts // by node; see recount
	hlsViewers    int
	timer         *time.Timer // calls tick at the next deadline; created on first use
	deadlines     deadlines
	levelCounts   [numLevels]int     // subscriptions by allocation level; the levelFull entry is unused
	budgets       map[string]*budget // by SubscriptionConfig.Budget; created on first use
	speakers      speakerState
	programRates  [kinds]int64 // see assumedRate
}

func newRoom(rs *Rooms, name string) *room {
	return &room{
		rooms:         rs,
		name:          name,
		created:       time.Now(),
		publications:  make(map[string]*publication),
		localViewers:  make(viewerCounts),
		followers:     make(map[*Follower]struct{}),
		remoteViewers: make(map[string]viewerCounts),
		muted:         make(map[string]Muted),
	}
}

// unlockAndNotify unlocks the room and runs the queued callbacks.
func (r *room) unlockAndNotify() {
	r.unlock()
	r.rooms.events.Drain()
}

// unlockAndNotifyAsync is like unlockAndNotify but runs the callbacks on another
// goroutine. The packet path and feedbackLoop use it, because notifying thousands of
// viewers is slow.
func (r *room) unlockAndNotifyAsync() {
	r.unlock()
	if q := &r.rooms.events; q.Idle() || r.rooms.spawn(q.Drain) {
		return
	}
	r.rooms.events.Drain()
}

// unlock unlocks the room, first removing it if it is implicit and empty.
func (r *room) unlock() {
	if !r.removed && !r.explicit && len(r.publications) == 0 && r.subscriptions.len() == 0 && len(r.followers) == 0 {
		r.emit(Event{Type: RoomLeft})
		r.unregister()
	}
	r.updateOccupied()
	r.mu.Unlock()
}

func (r *room) unregister() {
	r.removed = true
	if r.timer != nil {
		r.timer.Stop()
	}
	if r.speakers.timer != nil {
		r.speakers.timer.Stop()
	}
	r.rooms.remove(r)
	r.updateOccupied()
	r.notifyFollowers()
}

// end ends all claims and subscriptions and removes the room. deleted distinguishes a
// deletion from a node shutdown, after which the room may exist again.
func (r *room) end(deleted bool) {
	if r.removed {
		return
	}
	for _, p := range r.publications {
		for c := range p.claims {
			r.evict(c, EndRoomEnded)
		}
	}
	now := time.Now()
	r.refresh(now)
	for s := range r.subscriptions.all {
		s.end()
	}
	r.deleted = deleted
	if deleted {
		r.emit(Event{Type: RoomEnded})
	}
	r.unregister()
}

// evict ends a claim and notifies its owner.
func (r *room) evict(c *Claim, reason EndReason) {
	c.end()
	if c.cfg.Ended != nil {
		r.rooms.spawn(func() { c.cfg.Ended(reason) })
	}
}

// deadlines holds the times of a room's next refreshes. A zero time means none is
// scheduled.
type deadlines struct {
	all     time.Time // for refresh
	pending time.Time // for refreshPending
	program time.Time // for chooseProgram
}

// due reports whether deadline has been reached. If not, it lowers *next to deadline.
func due(deadline, now time.Time, next *time.Time) bool {
	if !deadline.After(now) {
		return true
	}
	if next.IsZero() || deadline.Before(*next) {
		*next = deadline
	}
	return false
}

// refreshBatch is the number of subscriptions that are refreshed before yielding the
// processor to goroutines that send packets, which need no room lock.
const refreshBatch = 64

// refresh performs due takeovers, chooses the program, rebinds every subscription, ends
// those that have lingered too long, and arms the timer.
func (r *room) refresh(now time.Time) {
	r.deadlines = deadlines{}
	for _, p := range r.publications {
		if n := len(p.waiting); n > 0 && due(p.takeoverTime(), now, &r.deadlines.all) {
			p.waiting[n-1].activate(now)
		}
		if c := p.current; c != nil && !c.handover.IsZero() && due(c.handover, now, &r.deadlines.all) {
			c.handover = time.Time{}
		}
	}
	r.chooseProgram(now)
	r.clearAwaited()
	refreshAll(&r.subscriptions, now)
	r.scheduleSpeakers()
	r.armTimer(now)
	r.notifyFollowers()
}

func refreshAll(subscriptions *subscriptionSet, now time.Time) {
	n := 0
	for s := range subscriptions.all {
		s.refresh(now)
		n++
		if n%refreshBatch == 0 {
			runtime.Gosched()
		}
	}
}

// refreshPending refreshes only the pending subscriptions. It suffices when only time
// has passed or an awaited keyframe has arrived.
func (r *room) refreshPending(now time.Time) {
	r.deadlines.pending = time.Time{}
	r.clearAwaited()
	refreshAll(&r.pending, now)
	r.armTimer(now)
}

// clearAwaited clears the awaited flag of every layer. Pending subscriptions that are
// still waiting set it again when they are refreshed.
func (r *room) clearAwaited() {
	for _, p := range r.publications {
		if p.current == nil {
			continue
		}
		for _, t := range p.current.layers[video] {
			t.awaited.Store(false)
		}
	}
}

// armTimer sets the timer to the next deadline.
func (r *room) armTimer(now time.Time) {
	next := r.deadlines.all
	for _, other := range []time.Time{r.deadlines.pending, r.deadlines.program} {
		if next.IsZero() || !other.IsZero() && other.Before(next) {
			next = other
		}
	}
	switch {
	case next.IsZero():
		if r.timer != nil {
			r.timer.Stop()
		}
	case r.timer == nil:
		r.timer = time.AfterFunc(next.Sub(now), func() { r.rooms.spawn(r.tick) })
	default:
		r.timer.Reset(next.Sub(now))
	}
}

// tick refreshes the room when a deadline expires.
func (r *room) tick() {
	r.mu.Lock()
	defer r.unlockAndNotify()
	now := time.Now()
	switch all := r.deadlines.all; {
	case r.removed:
	case !all.IsZero() && !all.After(now), r.chooseProgram(now):
		r.refresh(now)
	default:
		r.refreshPending(now)
	}
}

// restartLinger restarts the linger timeout of all idle subscriptions.
func (r *room) restartLinger(now time.Time) {
	for s := range r.subscriptions.all {
		if !s.idleSince.IsZero() {
			s.idleSince = now
		}
	}
}

// emit queues an event for the room.
func (r *room) emit(e Event) {
	e.Time, e.Room = time.Now(), r.name
	if hook := r.rooms.cfg.OnEvent; hook != nil {
		r.rooms.events.Put(func() { hook(e) })
	}
}

// limit returns the room's limit if it has one, else the node's. 0 means no limit.
func limit(own, node int) int {
	if own > 0 {
		return own
	}
	return node
}

// atLimit reports whether n has reached limit. 0 means no limit.
func atLimit(n, limit int) bool { return limit > 0 && n >= limit }
