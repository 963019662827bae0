package workers

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

// A job that is closed after this much input without output has failed: its caller has
// given up on it.
const (
	stallTime   = 3 * time.Second
	stallFrames = 5 // more than a decoder holds back when the source pauses
)

// trackedJob adds the pool's accounting to a job.
type trackedJob struct {
	encoder.Job
	canceled func() error // the cause of the end of the job's context
	fail     func()       // counts a failure, once
	release  func()       // ends the job and frees its capacity, once
	closed   atomic.Bool

	mu         sync.Mutex // guards the fields below
	unanswered int        // frames written since the last output
	since      time.Time  // when the first of them was
}

func (p *Pool) track(ctx context.Context, job encoder.Job, k kind, release func()) encoder.Job {
	p.stats.running[k].Add(1)
	return &trackedJob{
		Job: job, canceled: func() error { return context.Cause(ctx) },
		fail: sync.OnceFunc(func() {
			p.stats.failed[k].Add(1)
			if k != served {
				p.failures.add(job.Node())
			}
		}),
		release: sync.OnceFunc(func() {
			_ = job.Close() // neither kind of job reports an error
			release()
			p.stats.running[k].Add(-1)
		}),
	}
}

func (j *trackedJob) Write(ms int64, key bool, data []byte) error {
	j.mu.Lock()
	j.unanswered++
	if j.unanswered == 1 {
		j.since = time.Now()
	}
	j.mu.Unlock()
	return j.Job.Write(ms, key, data)
}

func (j *trackedJob) Read() (int, frameio.Packet, error) {
	rung, packet, err := j.Job.Read()
	switch {
	case err == nil:
		j.mu.Lock()
		j.unanswered = 0
		j.mu.Unlock()
	case errors.Is(j.canceled(), errDisplaced):
		err = errDisplaced
	case !j.closed.Load() && j.canceled() == nil && !errors.Is(err, ErrNoCapacity): // it was not drained or displaced
		j.fail()
	}
	return rung, packet, err
}

func (j *trackedJob) Close() error {
	j.mu.Lock()
	stalled := j.unanswered >= stallFrames && time.Since(j.since) >= stallTime
	j.mu.Unlock()
	if !j.closed.Swap(true) && stalled {
		j.fail()
	}
	j.release()
	return nil
}
