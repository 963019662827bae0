package recording

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/recording/recorder"
)

// job is a kind of background work on a recording. A recording has at most one job at a
// time.
type job string

const (
	jobNone     job = ""
	jobRotate   job = "rotate"
	jobFinish   job = "finish"
	jobUpload   job = "upload"
	jobCompose  job = "compose"
	jobTransfer job = "give"
	jobDiscard  job = "discard"
	jobSettle   job = "settle"
)

const (
	// pollInterval is how often the scheduler checks active recordings when nothing
	// changes.
	pollInterval = 500 * time.Millisecond
	// maxFrames limits the size of the finisher's frame table at any frame rate. It is
	// about 17 hours of one camera.
	maxFrames = 5_000_000
	// announceDelay is the longest time that the receivers of OnChange take to persist
	// an event.
	announceDelay = 15 * time.Second
	// The delay before a failed job is retried doubles with each failure.
	minRetryDelay, maxRetryDelay = time.Second, 30 * time.Minute
)

// worker returns the function that runs a job, and how many such jobs may run
// concurrently.
func (a *Archive) worker(j job) (do func(context.Context, *entry) error, concurrency int) {
	switch j {
	case jobRotate:
		return a.rotate, 16
	case jobFinish:
		return a.finish, 1 // uses a whole CPU and extra disk space
	case jobUpload:
		return a.upload, 2
	case jobCompose:
		return a.compose, 1
	case jobTransfer:
		return a.transfer, 16
	case jobDiscard:
		return func(_ context.Context, e *entry) error { return a.remove(e) }, 4
	default:
		return a.settle, 4
	}
}

// nextJob returns the job to start for an entry now, or jobNone. It removes an entry
// that needs no more jobs from a.active. The caller must hold a.mu.
func (a *Archive) nextJob(e *entry, now time.Time) job {
	awaits := e.Awaits != "" && now.Sub(e.since) < transferTimeout
	switch {
	case e.job != jobNone || e.holds > 0 || now.Before(e.retryAt):
	case e.recorder != nil:
		atLimit := now.Sub(e.Started.Time) >= a.cfg.Rotate || e.recorder.Frames() >= maxFrames
		if atLimit && e.recorder.OnAir() && e.isVisible() && !e.stopping && !a.closed {
			return jobRotate
		}
	case e.Tentative:
		if now.Sub(e.since) >= tentativeTimeout {
			return jobDiscard
		}
	case awaits:
	case e.State == moving:
		return jobTransfer
	case e.State == Finishing, e.State == Failed && e.Bytes > 0:
		return jobFinish
	case (e.State == Uploading || e.Unsynced && a.inStore(&e.Manifest)) && a.cfg.Store != nil:
		return jobUpload
	case e.Composite.isPending():
		return jobCompose
	case !e.Unannounced && !e.Adopted:
		delete(a.active, e)
	case now.Sub(e.since) >= announceDelay:
		return jobSettle
	}
	return jobNone
}

// schedule starts jobs as they become due, until ctx is done.
func (a *Archive) schedule(ctx context.Context) {
	for {
		a.confirm()
		a.enforceLimits(time.Now())
		changed, busy := a.startJobs(ctx, time.Now())
		var poll <-chan time.Time
		if busy {
			poll = time.After(pollInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-poll:
		}
	}
}

// enforceLimits stops the recorders of rooms that have moved away or never arrived, and
// those for which the disk is too full.
func (a *Archive) enforceLimits(now time.Time) {
	for _, e := range a.filterActive(func(e *entry) bool {
		return e.State == moving && now.Sub(e.since) >= overlap || e.Tentative && now.Sub(e.since) >= tentativeTimeout
	}) {
		a.stopRecorder(e, recorder.Moved)
	}
	a.stopOversized()
}

// stopOversized stops each recording whose finishing would leave less than MinFree. The largest
// is the first, and the space that was kept for its copy then goes to the others.
func (a *Archive) stopOversized() {
	running := make(map[*entry]Manifest)
	var copied int64 // see freeWhileFinishing; read before the disk, because the job may end in between
	a.mu.Lock()
	for e := range a.active {
		if e.recorder != nil && !e.stopping {
			running[e] = e.info()
		} else if e.job == jobFinish {
			copied += e.Bytes
		}
	}
	if len(running) == 0 {
		clear(a.restartFree)
	}
	a.mu.Unlock()
	if len(running) == 0 {
		return
	}
	free, known := diskspace.Free(a.cfg.Dir)
	for e, m := range running {
		if known && free+copied-m.Bytes < a.cfg.MinFree {
			a.cfg.Log.Error("stopping a recording: the disk is too full", "recording", m.ID, "room", m.Room, "bytes", m.Bytes, "free", free)
			a.change(func() { a.restartFree[m.Room] = a.cfg.MinFree + m.Bytes*3/2 })
			a.stopRecorder(e, recorder.Disk)
		}
	}
}

// startJobs starts the jobs that are due, oldest recording first. It returns a channel
// that is closed at the next change, and reports whether any entry is active.
func (a *Archive) startJobs(ctx context.Context, now time.Time) (changed <-chan struct{}, busy bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	running := make(map[job]int)
	for e := range a.active {
		running[e.job]++
	}
	for _, e := range slices.SortedFunc(maps.Keys(a.active), func(x, y *entry) int { return x.Started.Compare(y.Started.Time) }) {
		j := a.nextJob(e, now)
		if do, concurrency := a.worker(j); j != jobNone && running[j] < concurrency && ctx.Err() == nil {
			running[j]++
			a.startJob(ctx, e, j, do)
		}
	}
	return a.changed, len(a.active) > 0
}

// startJob runs a job in a new goroutine. The caller must hold a.mu.
func (a *Archive) startJob(ctx context.Context, e *entry, j job, do func(context.Context, *entry) error) {
	ctx, abort := context.WithCancel(ctx)
	e.job, e.abort = j, abort
	log := a.cfg.Log.With("recording", e.ID, "room", e.Room, "job", string(j))
	a.wg.Go(func() {
		defer abort()
		err := do(ctx, e)
		failed := err != nil && ctx.Err() == nil // otherwise the node is stopping or the recording is being deleted
		if failed {
			log.Error("a recording job failed and will be retried", "err", err)
		}
		a.change(func() {
			if e.job = jobNone; !failed {
				e.failures = 0
				return
			}
			e.Error, e.retryAt = publicMessage(err), time.Now().Add(min(minRetryDelay<<min(e.failures, 16), maxRetryDelay))
			e.failures++
		})
	})
}
