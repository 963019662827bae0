package remote

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/restream"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	minBackoff, maxBackoff = time.Second, 30 * time.Second
	// stableTime is how long a connection has to be live to reset the backoff.
	stableTime = 10 * time.Second
)

// task keeps one revision of a source or destination connected, between start and stop.
type task struct {
	s         *Service
	record    record
	remote    bridge.Remote
	unusable  string       // the cause if there is no remote
	requested atomic.Int64 // time of the last Demand, in Unix nanoseconds
	waiting   atomic.Bool  // for a place; see reportWaiting
	logins    logins
	transport transportChoice   // only run uses it
	refusal   refusal           // the attempts set it, and run waits for it
	handover  restream.Handover // run uses it, and the supervisor while the task is stopped

	// Only the supervisor uses these.
	used    time.Time          // when supervisor.wanted last needed it
	cancel  context.CancelFunc // nil while it is stopped
	running sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	current Status
	since   time.Time // of current.State
}

// refusal is a fault with which the server said when to return. It outlasts a stop of the task.
type refusal struct {
	fault   Fault
	retryAt time.Time
}

func newTask(s *Service, r record) *task {
	t := &task{s: s, record: r, current: Status{State: idle}, logins: logins{proven: r.Proven != 0, resume: make(chan struct{}, 1)}}
	if e, err := s.cfg.Key.open(r); err != nil {
		t.unusable = causeKey
	} else if u, _, err := e.parse(r.id.Kind); err != nil {
		t.unusable = causeInvalidURL
	} else {
		t.remote = bridge.Remote{URL: u, Secret: e.Secret, Fingerprint: r.Fingerprint}
		t.logins.device = s.devices.of(t.remote)
	}
	return t
}

func (t *task) start(ctx context.Context) {
	if t.cancel == nil {
		ctx, t.cancel = context.WithCancel(ctx)
		t.running.Go(func() { t.run(ctx) })
	}
}

// stop returns when the connection is closed.
func (t *task) stop() {
	if t.cancel != nil {
		t.cancel()
		t.running.Wait()
		t.cancel = nil
	}
}

func (t *task) run(ctx context.Context) {
	for failures := 0; t.awaitRetry(ctx) == nil && t.logins.await(ctx, t.reportFault) == nil; {
		fault := t.attempt(ctx, failures)
		t.logins.record(errNoLogin)
		if ctx.Err() != nil {
			return
		}
		if fault.Cause == "" || t.isStable() {
			failures = 0
		}
		if fault.Cause == "" {
			t.report(idle, "")
		} else {
			failures++
			t.s.failures[t.record.id.Kind].Add(1)
			t.reportFault(retrying, fault)
		}
		if retry.Sleep(ctx, max(minBackoff, retry.Backoff(minBackoff, maxBackoff, failures))) != nil {
			return
		}
	}
}

// awaitRetry waits for the time that the server gave in Retry-After (WHEP section 4.3.9).
func (t *task) awaitRetry(ctx context.Context) error {
	wait := time.Until(t.refusal.retryAt)
	if wait <= 0 {
		return nil
	}
	t.reportFault(retrying, t.refusal.fault)
	return retry.Sleep(ctx, wait)
}

func (t *task) isStable() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current.State == live && time.Since(t.since) >= stableTime
}

func (t *task) status() Status {
	if t.waiting.Load() {
		return Status{retrying, Fault{Cause: causeOverloaded}}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current
}

// report is reportFault for a cause without an error.
func (t *task) report(state, cause string) { t.reportFault(state, Fault{Cause: cause}) }

// reportFault sets the status and announces a change. A task stays retrying during its further
// attempts, so that the cause remains visible and an outage is one event.
func (t *task) reportFault(state string, f Fault) {
	t.mu.Lock()
	before, next := t.current, Status{state, f}
	if next == before || next == (Status{State: connecting}) && before.State == retrying {
		t.mu.Unlock()
		return
	}
	if state != t.current.State {
		t.since = time.Now()
	}
	t.current = next
	t.mu.Unlock()

	cfg, id := &t.s.cfg, t.record.id
	if _, created := cfg.Node.Registry.Room(id.Room); !created || !cfg.Node.Owns(id.Room) {
		return // it would follow the end of the log, or the events of the next owner
	}
	kind, data, write := events.SourceChanged, events.Remote{Name: id.Name, State: state, Node: cfg.Node.ID}, (*slog.Logger).Info
	if id.Kind == Destination {
		kind = events.DestinationChanged
	}
	if f.Cause != "" {
		data.Cause, write = &f.Cause, (*slog.Logger).Warn
	}
	write(cfg.Log, string(id.Kind)+" changed", "room", id.Room, "name", id.Name, "target", t.record.Target, "state", state, "cause", f.Cause, "detail", f.Detail)
	if state != before.State || f.Cause != before.Cause { // viewers get the event, so it has no detail
		cfg.Publish(id.Room, kind, data)
	}
}
