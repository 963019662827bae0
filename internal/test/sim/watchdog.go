package sim

import (
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"
)

// stallLimit is how long a second of virtual time may take.
const stallLimit = 2 * time.Minute

// watchdog ends the process if a bubble's clock stands still. That happens when a goroutine
// waits on a real socket, or for a sync.Mutex whose holder waits for time to pass.
type watchdog struct {
	advanced atomic.Bool
	stopped  chan struct{}
}

// startWatchdog must be called outside the bubble.
func startWatchdog(test string) *watchdog {
	w := &watchdog{stopped: make(chan struct{})}
	go every(stallLimit, w.stopped, func() {
		if !w.advanced.Swap(false) {
			debug.SetTraceback("all")
			panic(fmt.Sprintf("%s: virtual time stands still; look for a goroutine in a bubble that is not durably blocked", test))
		}
	})
	return w
}

// followClock must be called inside the bubble.
func (w *watchdog) followClock(t *testing.T) {
	t.Helper()
	ended := make(chan struct{})
	t.Cleanup(func() { close(ended) })
	go every(time.Second, ended, func() { w.advanced.Store(true) })
}

func (w *watchdog) stop() { close(w.stopped) }

func every(interval time.Duration, until <-chan struct{}, f func()) {
	for tick := time.Tick(interval); ; f() {
		select {
		case <-tick:
		case <-until:
			return
		}
	}
}
