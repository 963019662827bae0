package drain

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/session"
)

const (
	checkInterval = 250 * time.Millisecond
	// stuckTimeout is how long a drain waits for a node that accepts rooms. It is longer
	// than an election.
	stuckTimeout = 1500 * time.Millisecond
	// dependentsTimeout is how long a drain waits for the nodes that pull rooms through
	// this one to find another parent. They also survive its loss, with a short delay.
	dependentsTimeout = 5 * time.Second
)

// run is one drain.
type run struct {
	*Config
	settings     func() Settings
	request      Request
	deadline     time.Time
	cancel       context.CancelFunc
	done         chan struct{}
	sessionEnded chan struct{} // capacity 1
	status       atomic.Pointer[Status]

	// Only the goroutine of loop uses the fields below.

	// notified has the time at which each session was last asked to reconnect. The time
	// is zero if the client does not read its events.
	notified                   map[string]time.Time
	ended                      map[*session.Session]bool // the sessions that the drain has told to end
	lastViewer                 time.Time                 // when the closing period last had a viewer
	stuck, alone, onlyEncoders condition
	loggedWait                 bool // the wait for encoders has been logged
}

// condition tracks how long something has been true.
type condition struct{ since time.Time }

// heldFor records the current value, and reports whether it has been true for d.
func (c *condition) heldFor(d time.Duration, value bool, now time.Time) bool {
	switch {
	case !value:
		c.since = time.Time{}
	case c.since.IsZero():
		c.since = now
	default:
		return now.Sub(c.since) >= d
	}
	return false
}

func start(cfg *Config, settings func() Settings, request Request) *run {
	ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // a drain outlives the request that starts it
	r := &run{
		Config: cfg, settings: settings, request: request, deadline: time.Now().Add(request.Deadline), cancel: cancel,
		done: make(chan struct{}), sessionEnded: make(chan struct{}, 1), notified: make(map[string]time.Time),
		ended: make(map[*session.Session]bool),
	}
	r.status.Store(&Status{Phase: Moving})
	go r.loop(ctx)
	return r
}

// stop cancels the drain and waits for its goroutines.
func (r *run) stop() {
	r.cancel()
	<-r.done
}

func (r *run) loop(ctx context.Context) {
	defer close(r.done)
	// Rooms move in their own goroutine, so that a slow node does not delay the sessions.
	moveCtx, cancelMoves := context.WithDeadline(ctx, r.deadline)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancelMoves()
	defer r.cancel()
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	results := make(chan bool, 1) // of moveRooms
	// The end of a round of moves must not start the next, or the loop would spin while the
	// drain waits for TURN clients, uploads or other nodes.
	allMoved, moving, justMoved := false, false, false
	for {
		if !moving && !justMoved {
			moving = true
			wg.Go(func() { results <- r.moveRooms(moveCtx) })
		}
		if r.step(ctx, time.Now(), allMoved) {
			return
		}
		// Sessions are notified only at ticks, which spreads them over time. Other
		// events start a step only if that can finish the drain.
		for due := false; !due; {
			justMoved = false
			select {
			case <-ctx.Done():
				return
			case allMoved = <-results:
				moving, justMoved = false, true
				due = allMoved && len(r.Sessions.List()) == 0
			case <-r.sessionEnded:
				due = len(r.Sessions.List()) == 0
			case <-ticker.C:
				due = true
			}
		}
	}
}

// step advances the sessions and reports whether the drain has ended.
func (r *run) step(ctx context.Context, now time.Time, allMoved bool) (ended bool) {
	r.closeSessions(ctx, now)
	left := r.moveSessions(now, allMoved) + r.TURN.Guests()
	recordings := r.PendingRecordings()
	if r.request.Stop && (allMoved || r.isClosing(now)) {
		left -= r.leftForStop(now, left+recordings)
	}
	isEmpty := left+recordings <= 0 && (now.Sub(r.lastViewer) >= offerGrace || !now.Before(r.deadline))
	if now.Before(r.deadline.Add(dependentsTimeout - r.request.Deadline)) {
		isEmpty = isEmpty && r.Placer.Dependents() == 0
	}
	switch {
	// Rooms without sessions are not worth a wait for a node or a quorum.
	case isEmpty && (allMoved || r.stuck.heldFor(stuckTimeout, !r.canMoveRooms(), now)):
		r.status.Store(&Status{Phase: Done})
		r.Log.Info("node drained")
	// Unreachable nodes count as up until the registry says otherwise.
	case r.request.Stop && r.alone.heldFor(stuckTimeout/2, len(r.Node.Peers()) == 0, now):
		r.Log.Warn("node stops without draining: all other nodes are stopping too", "sessions", left, "recordings", recordings)
	case !now.Before(r.deadline):
		r.status.Store(&Status{Phase: Done, Rooms: len(r.Owner.Rooms())})
		r.Log.Warn("node not drained in time", "sessions", left, "recordings", recordings)
	default:
		return false
	}
	return true
}
