package load_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/internal/node/load"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeNode provides measurements that the test controls.
type fakeNode struct {
	cpu       atomic.Int64
	connected atomic.Int64
	packets   atomic.Uint64
}

func (n *fakeNode) source() load.Source {
	return load.Source{
		Media: func() load.Media { return load.Media{PacketsOut: n.packets.Load()} },
		Census: func() (c load.Census) {
			c.Connected[load.Viewer] = int(n.connected.Load())
			return c
		},
		Process: func() load.Process { return load.Process{CPU: time.Duration(n.cpu.Load()), Cores: 1} },
	}
}

// work simulates running for d at the given share of one core.
func (n *fakeNode) work(m *load.Monitor, at *time.Time, d time.Duration, share float64) {
	const step = 100 * time.Millisecond
	for range d / step {
		*at = at.Add(step)
		n.cpu.Add(int64(share * float64(step)))
		n.packets.Add(uint64(share * 40_000)) // 2.5 µs each
		m.Sample(*at)
	}
}

// Each of 600 concurrent offers must see the earlier ones.
func TestMonitorCountsConcurrentOffers(t *testing.T) {
	n := &fakeNode{}
	n.connected.Store(1000)
	changes := make(chan load.Change, 10)
	m := load.NewMonitor(n.source(), func(c load.Change) { changes <- c })
	at := time.Now().Add(-time.Minute)
	n.work(m, &at, 20*time.Second, 0.6)
	var offers sync.WaitGroup
	var admitted atomic.Int64
	leave := make(chan struct{})
	var decided sync.WaitGroup
	decided.Add(600)
	for range 600 {
		offers.Go(func() {
			done, reason := m.Admit(load.Viewer)
			if reason != load.ReasonNone {
				decided.Done()
				return
			}
			admitted.Add(1)
			decided.Done()
			<-leave
			done()
		})
	}
	decided.Wait()
	// A viewer takes 0.6 / 1000 of the core: there is room for 400, and for the
	// joins of 400 in the second.
	if got := admitted.Load(); got < 350 || got > 420 {
		t.Errorf("%d of 600 were admitted, want about 400", got)
	}
	c := <-changes
	if !c.Closed || c.Role != load.Viewer || c.Why == load.ReasonNone {
		t.Errorf("got %+v, want viewers to be refused", c)
	}
	st := m.Status()
	if !st.Closed[load.Viewer] || st.Closed[load.Publisher] || st.Admitted[load.Viewer] != uint64(admitted.Load()) {
		t.Errorf("got %+v", st)
	}
	var refused uint64
	for _, k := range st.Refused[load.Viewer] {
		refused += k
	}
	if refused != 600-uint64(admitted.Load()) {
		t.Errorf("%d refusals were counted", refused)
	}
	close(leave)
	offers.Wait()
	at = time.Now()
	n.work(m, &at, 20*time.Second, 0.3)
	if len(changes) != 1 {
		t.Fatalf("got %d changes, want one", len(changes))
	}
	if c := <-changes; c.Closed || c.Role != load.Viewer {
		t.Errorf("got %+v, want viewers to be admitted again", c)
	}
}

// All sessions are admitted before the first sample.
func TestMonitorBeforeItRuns(t *testing.T) {
	m := load.NewMonitor((&fakeNode{}).source(), func(load.Change) {})
	if got := m.Status(); got.Room != 0 || got.ViewerCost != 0 {
		t.Errorf("got %+v, want no estimates", got)
	}
	done, reason := m.Admit(load.Publisher)
	if reason != load.ReasonNone {
		t.Fatal(reason)
	}
	done()
}

// Run measures the CPU usage of the real process.
func TestMonitorRuns(t *testing.T) {
	source := (&fakeNode{}).source()
	source.Process = nil
	m := load.NewMonitor(source, func(load.Change) {})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx) })
	defer running.Wait()
	defer cancel()
	limit := time.Now().Add(30 * time.Second)
	for m.Status().CPU < 0.01 || m.Status().Sched == 0 {
		if time.Now().After(limit) {
			t.Fatalf("got %+v", m.Status())
		}
	}
	if got := m.Status().CPU; got > 1 {
		t.Errorf("got %.2f of the processors", got)
	}
}

func TestMonitorSamplesAnIdleNodeRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{}
		source := n.source()
		var samples, rate atomic.Uint64
		source.Media = func() load.Media {
			samples.Add(1)
			return load.Media{PacketsOut: n.packets.Add(rate.Load())}
		}
		m := load.NewMonitor(source, func(load.Change) {})
		go m.Run(t.Context())
		expect := func(when string, d time.Duration, want uint64) {
			t.Helper()
			samples.Store(0)
			time.Sleep(d)
			if got := samples.Load(); got != want {
				t.Errorf("%s: got %d samples in %v, want %d", when, got, d, want)
			}
		}
		time.Sleep(250 * time.Millisecond)
		expect("idle", 10*time.Second, 10)
		rate.Store(1)
		done, _ := m.Admit(load.Viewer)
		done()
		expect("after an offer", 550*time.Millisecond, 5)
		rate.Store(0)
		time.Sleep(time.Second)
		expect("idle again", 10*time.Second, 10)
		rate.Store(1)
		time.Sleep(time.Second)
		expect("packets without an offer", time.Second, 10)
	})
}
