package record

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
)

const (
	// autoRetryInterval is the time between attempts to record a room.
	autoRetryInterval = 10 * time.Second
	// autoStopTimeout limits how long a check waits for a recording to stop.
	autoStopTimeout = 100 * time.Millisecond
	// maxChecks limits the rooms that are checked at once. Each start waits for the disk, so one
	// after another, encoders that connect together would lose their beginnings.
	maxChecks = 64
)

// autoRecorder records the rooms whose setting record is auto, and resumes
// interrupted manual recordings.
type autoRecorder struct {
	node     *node.Node
	archive  *recording.Archive
	requests *Requests
	publish  func(room string, t events.Type, data any)
	shares   func() bool // reports whether a new recording is shared
	log      *slog.Logger

	due   *workset.Set // rooms to check now
	retry *workset.Set // rooms to check after autoRetryInterval

	waiters chan waiter
	stopped StoppedRooms

	mu      sync.Mutex           // guards started
	started map[string]time.Time // by room: the first start of a publication since its last check
}

// waiter asks for the automatic recording of a room to be started.
type waiter struct {
	room  string
	reply chan chan struct{} // receives checkRequest.done
}

// checkRequest is the next check of a room.
type checkRequest struct {
	isDue bool          // otherwise a failure is not reported again
	done  chan struct{} // closed after the check
}

func newAutoRecorder(cfg Config, requests *Requests, shares func() bool) *autoRecorder {
	return &autoRecorder{
		node: cfg.Node, requests: requests, publish: cfg.Publish, shares: shares, log: cfg.Archive.Log,
		due: workset.New(), retry: workset.New(), waiters: make(chan waiter), started: make(map[string]time.Time),
	}
}

func (a *autoRecorder) apply(c cluster.Change) {
	switch {
	case c.Room != nil && c.Room.Record != (c.Before != nil && c.Before.Record):
		a.stopped.remove(c.Room.Name)
		a.due.Add(c.Room.Name)
	case c.Kind == cluster.OwnerChanged && c.Owner.Node == a.node.ID:
		a.due.Add(c.Owner.Room)
	case c.Room == nil && c.Before != nil:
		a.stopped.remove(c.Before.Name)
	}
}

func (a *autoRecorder) publicationStarted(room string) {
	a.mu.Lock()
	if a.started[room].IsZero() {
		a.started[room] = time.Now()
	}
	a.mu.Unlock()
	a.due.Add(room)
}

// takeDelay returns how long a new publication of a room has waited for this check, or 0 without one.
func (a *autoRecorder) takeDelay(room string) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	started, ok := a.started[room]
	if !ok {
		return 0
	}
	delete(a.started, room)
	return time.Since(started)
}

// recordingEnded schedules the room's next recording. After a client has stopped one,
// the room is not recorded until its next publisher starts.
func (a *autoRecorder) recordingEnded(m recording.Manifest) {
	switch m.Cause {
	case recorder.OffAir, recorder.RoomEnded: // a publisher may have started at the same time
		a.due.Add(m.Room)
	case recorder.Disk:
		a.retry.Add(m.Room)
	case recorder.Stopped:
		if settings, _ := a.node.Registry.Room(m.Room); settings.Record {
			a.stopped.add(m.Room, false)
		}
	default:
	}
}

// run checks rooms until ctx is done. The checks of one room do not overlap.
func (a *autoRecorder) run(ctx context.Context) {
	var checks sync.WaitGroup
	defer checks.Wait()
	ticker := time.NewTicker(autoRetryInterval)
	defer ticker.Stop()
	pending, running, finished := map[string]*checkRequest{}, map[string]bool{}, make(chan string, maxChecks)
	request := func(room string) *checkRequest {
		if pending[room] == nil {
			pending[room] = &checkRequest{done: make(chan struct{})}
		}
		return pending[room]
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.due.Wake():
			for room := range a.due.Take() {
				request(room).isDue = true
			}
		case w := <-a.waiters:
			w.reply <- request(w.room).done
		case <-ticker.C:
			for room := range a.retry.Take() {
				request(room)
			}
		case room := <-finished:
			delete(running, room)
		}
		for room, r := range pending {
			if len(running) == maxChecks {
				break
			}
			if !running[room] {
				running[room] = true
				delete(pending, room)
				checks.Go(func() {
					a.check(ctx, room, r)
					finished <- room
				})
			}
		}
	}
}

// check resumes a room's manual recordings, and starts or stops its automatic one.
func (a *autoRecorder) check(ctx context.Context, room string, r *checkRequest) {
	err := errors.Join(startFailure(a.requests.Resume(room)), a.reconcile(ctx, room))
	close(r.done)
	if err == nil || ctx.Err() != nil {
		return
	}
	a.retry.Add(room)
	if r.isDue {
		a.log.Error("a room is not recorded", "room", room, "err", err)
		a.publish(room, events.RecordingFailed, events.Recording{State: string(recording.Failed), Error: err.Error()})
	}
}

// await returns after an attempt to start a room's automatic recording, or when ctx is done.
// The attempt runs on another goroutine, because the disk may stall.
func (a *autoRecorder) await(ctx context.Context, room string) {
	w := waiter{room, make(chan chan struct{})}
	select {
	case a.waiters <- w:
	case <-ctx.Done():
		return
	}
	done := <-w.reply
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// reconcile starts or stops a room's automatic recording to match its settings.
func (a *autoRecorder) reconcile(ctx context.Context, room string) error {
	delay := a.takeDelay(room)
	settings, registered := a.node.Registry.Room(room)
	if registered && !settings.Record {
		ctx, cancel := context.WithTimeout(ctx, autoStopTimeout)
		defer cancel()
		if a.archive.StopAuto(ctx, room) != nil { // still stopping
			a.retry.Add(room)
		}
		return nil
	}
	if !settings.Record || !a.node.Owns(room) || a.stopped.hasRestored(room) {
		return nil
	}
	_, err := a.archive.StartLate(recording.Options{Room: room, Auto: true, Share: a.shares()}, delay)
	return startFailure(err)
}

// startFailure returns err unless it only means that there was nothing to start.
func startFailure(err error) error {
	for _, harmless := range []error{recording.ErrRunning, recording.ErrNotLive, recording.ErrClosed, sfu.ErrClosed} {
		if errors.Is(err, harmless) {
			return nil
		}
	}
	return err
}
