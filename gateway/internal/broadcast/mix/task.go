package mix

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
)

const (
	// Delays before a task is tried again.
	firstRetry = 200 * time.Millisecond
	lastRetry  = 10 * time.Second
)

// task keeps a decoder or an encoder running until it is stopped.
type task struct {
	cancel context.CancelFunc
	done   chan struct{}
	state  atomic.Pointer[Condition]
}

// attempt runs until it fails or ctx is done. It calls running for each piece of output.
type attempt func(ctx context.Context, running func()) error

// startTask starts a task. Its name is only for the log.
func (m *mixer) startTask(ctx context.Context, name string, try attempt) *task {
	ctx, cancel := context.WithCancel(ctx)
	t := &task{cancel: cancel, done: make(chan struct{})}
	t.state.Store(&Condition{State: Starting})
	set := func(state State, reason Reason) bool {
		changed := t.condition() != Condition{state, reason}
		if changed {
			t.state.Store(&Condition{state, reason})
			m.wake()
		}
		return changed
	}
	supervisor := ffmpeg.Supervisor{
		MinBackoff: firstRetry, MaxBackoff: lastRetry,
		Attempt:    func(ctx context.Context) error { return try(ctx, func() { set(Running, "") }) },
		WasRunning: func() bool { return t.condition().State == Running },
		Failed: func(err error) {
			reason := reasonOf(err)
			if reason.isFault() {
				m.service.failures.Add(1)
			}
			if set(Unavailable, reason) {
				m.log.Warn("a part of the mix is unavailable", "part", name, "reason", reason, "err", err)
			}
		},
	}
	go func() {
		defer close(t.done)
		supervisor.Run(ctx)
	}()
	return t
}

func (t *task) condition() Condition { return *t.state.Load() }

// stop ends the task, which may be nil, and waits for it.
func (t *task) stop() {
	if t != nil {
		t.cancel()
		<-t.done
	}
}
