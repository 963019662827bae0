package accidents

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/simstore"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

const day = 24 * time.Hour

// world is the machines, the store and the clock of one seed. Only the test's goroutine uses it.
type world struct {
	*testing.T // that of the bubble, during an uptime
	setup
	random   *rand.Rand
	dir      string
	store    *simstore.Server // nil without one
	machines []*machine
	sent     []time.Time // of each frame, by the machines' clock

	nextStart  time.Time     // the true time of the next uptime
	clockError time.Duration // how far the machines' clock is ahead
}

func newWorld(t *testing.T, seed uint64, s setup) *world {
	t.Helper()
	w := &world{T: t, setup: s, random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir()}
	// Some seeds cross midnight, where DVR begins a new directory.
	w.nextStart = time.Now().Truncate(day).Add(2*day - w.between(0, time.Hour))
	if s.hasStore {
		testenv.Tool(t, "versitygw")
		w.store = simstore.Start(t)
	}
	return w
}

// uptime runs f in a bubble of its own, and then stops or kills all nodes. Between two uptimes, any
// time passes at no cost, and the clock can be set back.
func (w *world) uptime(f func()) {
	outer := w.T
	defer func() { w.T = outer }()
	sim.RunAt(outer, w.nextStart.Add(w.clockError), func(t *testing.T) {
		w.T = t
		w.note("an uptime begins, with a clock error of %v", w.clockError)
		f()
		pick(w, w.stop, w.kill)(w.running()...)
		w.nextStart = w.trueTime().Add(time.Second)
	})
}

func (w *world) trueTime() time.Time { return time.Now().Add(-w.clockError) }

// failStore makes a fraction of the store's requests fail until repair is called.
func (w *world) failStore(fraction float64) (repair func()) {
	w.note("the store fails %.0f %% of its requests", 100*fraction)
	faults := []storetest.Fault{storetest.Fail, storetest.Fail, storetest.LoseResponse, storetest.CutResponse}
	var mu sync.Mutex // guards random
	random := rand.New(rand.NewPCG(w.random.Uint64(), 0))
	w.store.Inject(func(storetest.Request) storetest.Fault {
		mu.Lock()
		defer mu.Unlock()
		if random.Float64() >= fraction {
			return storetest.Pass
		}
		return faults[random.IntN(len(faults))]
	})
	return func() {
		w.store.Inject(nil)
		w.note("the store works again")
	}
}

// action is something that can happen, with its weight. One that does not apply does nothing.
type action struct {
	weight int
	do     func()
}

// draw does one of the actions.
func (w *world) draw(actions []action) {
	var weighted []func()
	for _, a := range actions {
		weighted = append(weighted, slices.Repeat([]func(){a.do}, a.weight)...)
	}
	pick(w, weighted...)()
}

func pick[T any](w *world, choices ...T) T { return choices[w.random.IntN(len(choices))] }

func (w *world) oneIn(n int) bool { return w.random.IntN(n) == 0 }

func (w *world) between(least, most time.Duration) time.Duration {
	return (least + time.Duration(w.random.Int64N(int64(most-least)))).Truncate(time.Millisecond)
}

// within fails the test unless check returns nil before a time has passed.
func (w *world) within(limit time.Duration, check func() error) {
	w.Helper()
	start := time.Now()
	for interval := time.Second; ; interval = min(2*interval, 20*time.Second) {
		err := check()
		if err == nil {
			return
		}
		if time.Since(start) > limit {
			w.Fatalf("after %v: %v", limit, err)
		}
		time.Sleep(interval)
	}
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// newDir returns an empty directory that outlasts the uptime.
func (w *world) newDir(name string) string {
	dir, err := os.MkdirTemp(w.dir, name+"-")
	w.must(err)
	return dir
}

// note adds a line to the list of steps that a failure prints.
func (w *world) note(format string, args ...any) {
	fmt.Fprintln(w.Output(), formatTime(time.Now()), fmt.Sprintf(format, args...))
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.0") }
