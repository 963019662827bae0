package calls

import (
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/workset"
)

// timers schedules the checks of calls, and holds what those remember about each room.
type timers struct {
	due *workset.Set // IDs of the calls to check now

	mu    sync.Mutex // guards the fields below
	calls map[string]*watch
}

type watch struct {
	timer *time.Timer
	next  time.Time // when timer fires; zero once the check has begun

	absent    absences
	roomEnded bool
}

func newTimers() *timers { return &timers{due: workset.New(), calls: map[string]*watch{}} }

// set schedules a check after d, unless one is scheduled earlier.
func (t *timers) set(id string, d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.schedule(id, d)
}

func (t *timers) schedule(id string, d time.Duration) *watch {
	w, at := t.calls[id], time.Now().Add(d)
	switch {
	case w == nil:
		w = &watch{timer: time.AfterFunc(d, func() { t.due.Add(id) }), next: at}
		t.calls[id] = w
	case w.next.IsZero() || at.Before(w.next):
		w.next = at
		w.timer.Reset(d)
	}
	return w
}

func (t *timers) markRoomEnded(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.schedule(id, 0).roomEnded = true
}

// begin starts a check, and returns the state of the previous one.
func (t *timers) begin(id string) (absent absences, roomEnded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.calls[id]
	if w == nil {
		return nil, false
	}
	w.next = time.Time{}
	return w.absent, w.roomEnded
}

// repeat ends a check and schedules the next.
func (t *timers) repeat(id string, d time.Duration, absent absences) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.schedule(id, d).absent = absent
}

// release ends the last check, unless another was requested meanwhile.
func (t *timers) release(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if w := t.calls[id]; w != nil && w.next.IsZero() {
		w.timer.Stop()
		delete(t.calls, id)
	}
}

func (t *timers) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.calls {
		w.timer.Stop()
	}
}
