package remote

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// linger is how long an on-demand source runs after its last use.
	linger = 30 * time.Second
	// checkInterval is the time between checks of what sends no notification.
	checkInterval = time.Second
	// settleTime combines the notifications of a busy room.
	settleTime = 20 * time.Millisecond
)

// supervisor starts and stops the tasks of one room, while this node owns it.
type supervisor struct {
	s            *Service
	room         string
	cancel       context.CancelFunc
	reload, wake chan struct{} // see signal
	done         chan struct{} // closed when the tasks have stopped
	plan         atomic.Pointer[plan]
}

// plan is what the registry says about a room. It is not modified.
type plan struct {
	settings cluster.Room
	tasks    []*task // the sources by name, then the destinations
}

func newSupervisor(s *Service, room string, cancel context.CancelFunc) *supervisor {
	v := &supervisor{s: s, room: room, cancel: cancel, reload: make(chan struct{}, 1), wake: make(chan struct{}, 1), done: make(chan struct{})}
	v.plan.Store(&plan{})
	return v
}

// list returns the tasks. v may be nil.
func (v *supervisor) list() []*task {
	if v == nil {
		return nil
	}
	return v.plan.Load().tasks
}

// task returns one task, or nil. v may be nil.
func (v *supervisor) task(id ID) *task {
	for _, t := range v.list() {
		if t.record.id == id {
			return t
		}
	}
	return nil
}

// run returns when the room has ended or moved, or has nothing left to run.
func (v *supervisor) run(ctx context.Context) {
	defer close(v.done)
	handover := v.s.awaitRelease(ctx, v.room)
	v.s.cfg.Reconcile(v.room) // otherwise Follow might create an implicit room
	if !v.load() {
		return
	}
	for _, t := range v.list() {
		t.handover = handover[t.record.revision]
	}
	follower, err := v.s.cfg.Rooms.Follow(v.room)
	if err != nil {
		return
	}
	defer follower.Close()
	defer func() {
		v.cancel() // so that they close concurrently
		for _, t := range v.list() {
			t.stop()
		}
		if _, moved := v.s.cfg.Node.RemoteOwner(v.room); moved {
			v.s.handovers.keep(v.room, v.list())
		}
	}()
	for gone := false; !gone && ctx.Err() == nil; gone, _ = follower.Gone() {
		var tick <-chan time.Time
		if v.update(ctx, follower) {
			tick = time.After(checkInterval)
		}
		select {
		case <-ctx.Done():
		case <-tick:
		case <-v.wake:
		case <-follower.Changed():
			_ = retry.Sleep(ctx, settleTime) // the loop checks ctx
		case <-v.reload:
			if !v.load() {
				return
			}
		}
	}
}

// load reads the registry, and stops the tasks of replaced and deleted records. It reports
// whether the room still needs a supervisor here.
func (v *supervisor) load() bool {
	settings, created := v.s.cfg.Node.Registry.Room(v.room)
	if !created || !v.s.cfg.Node.Owns(v.room) {
		return false
	}
	before, next := v.list(), &plan{settings: settings}
	for _, r := range v.s.records(v.room, Source, Destination) {
		t := v.task(r.id)
		if t == nil {
			t = newTask(v.s, r)
		} else if t.record.savedRevision() != r.savedRevision() {
			t = newTask(v.s, r)
			signal(t.logins.resume)
		}
		next.tasks = append(next.tasks, t)
	}
	v.plan.Store(next)
	for _, t := range before {
		if !slices.Contains(next.tasks, t) {
			t.stop()
			t.report(idle, "")
		}
	}
	return len(next.tasks) > 0
}

// update starts and stops tasks. It reports whether time alone can change the result.
func (v *supervisor) update(ctx context.Context, follower *sfu.Follower) (poll bool) {
	p, now := v.plan.Load(), time.Now()
	restricted, _ := v.s.restricted.Load().(string)
	var used []*task
	if restricted != "" || slices.ContainsFunc(p.tasks, func(t *task) bool { return t.record.OnDemand }) {
		used = v.sourcesOf(v.wanted(follower, restricted == "")...)
	}
	for _, t := range p.tasks {
		r, inUse := t.record, slices.Contains(used, t)
		if inUse {
			t.used = now
		}
		inUse = inUse || now.Sub(time.Unix(0, t.requested.Load())) < linger
		run, cause := !r.Disabled, t.unusable
		switch {
		case p.settings.E2EE: // it was turned on during the PUT
			cause = causeEncrypted
		case r.OnDemand && !inUse && now.Sub(t.used) >= linger:
			run = false
		case r.id.Kind == Source && !inUse, r.id.Kind == Destination && restricted != "" && !v.hasOwnPublisher(r.Publication):
			cause = cmp.Or(cause, restricted)
		}
		if run && cause == "" {
			t.start(ctx)
			poll = poll || r.OnDemand || restricted != ""
		} else {
			t.stop()
			t.report(idle, cause)
		}
	}
	return poll
}

// hasOwnPublisher reports whether a publication, or the program, comes from a client of this
// node. A node that has taken over the room cannot push that as well.
func (v *supervisor) hasOwnPublisher(publication string) bool {
	info, _ := v.s.cfg.Rooms.Info(v.room) // zero if the room has ended
	publication = cmp.Or(publication, info.Program)
	return len(v.sourcesOf(publication)) == 0 &&
		slices.ContainsFunc(info.Publications, func(p sfu.PublicationInfo) bool { return p.Name == publication && p.Live && len(p.Path) == 0 })
}
