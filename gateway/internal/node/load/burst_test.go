package load_test

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/internal/base/fairqueue"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// slowNode models one 2 GHz core in virtual time. 200 viewers take 0.27 of it, and a join costs
// several times what the controller assumes.
type slowNode struct {
	*load.Monitor
	joinCost time.Duration
	disturb  func(m *load.Media, joins int) // adds the side effects of one sample's joins; may be nil

	mu     sync.Mutex // guards the fields below
	census load.Census
	media  load.Media
	cpu    time.Duration
	joins  int // since the last sample
	at     time.Time
}

func startSlowNode(t *testing.T, joinCost time.Duration, disturb func(*load.Media, int)) *slowNode {
	t.Helper()
	n := &slowNode{joinCost: joinCost, disturb: disturb, at: time.Now()}
	n.Monitor = load.NewMonitor(load.Source{
		Process: n.work,
		Media:   func() load.Media { return n.media }, // only work writes it, on the same goroutine
		Census: func() load.Census {
			n.mu.Lock()
			defer n.mu.Unlock()
			return n.census
		},
	}, func(load.Change) {})
	go n.Run(t.Context())
	time.Sleep(3*time.Second + time.Millisecond) // offers do not coincide with samples
	return n
}

// work accounts for the time since the last sample.
func (n *slowNode) work() load.Process {
	const publisherCost, viewerCost, packetRate = 0.02, 0.00125, 320
	n.mu.Lock()
	defer n.mu.Unlock()
	dt, viewers := time.Since(n.at), float64(n.census.Connected[load.Viewer])
	n.cpu += min(dt, time.Duration((publisherCost+viewers*viewerCost)*float64(dt))+time.Duration(n.joins)*n.joinCost)
	n.media.Busy = min(1, viewers*viewerCost)
	n.media.PacketsIn += uint64(packetRate * dt.Seconds())
	n.media.PacketsOut += uint64(packetRate * (viewers*dt.Seconds() + float64(n.joins))) // a join gets a backlog of 1 s
	n.media.Joins += uint64(n.joins)
	if n.disturb != nil {
		n.disturb(&n.media, n.joins)
	}
	n.at, n.joins = time.Now(), 0
	return load.Process{CPU: n.cpu, Cores: 1}
}

type admitFunc func(context.Context, load.Role) (func(), load.Reason)

// join offers one viewer, which connects 20 ms after its admission, and returns how long the decision took.
func (n *slowNode) join(ctx context.Context, admit admitFunc) (time.Duration, load.Reason) {
	start := time.Now()
	done, reason := admit(ctx, load.Viewer)
	waited := time.Since(start)
	if reason == load.ReasonNone {
		time.Sleep(20 * time.Millisecond)
		n.mu.Lock()
		n.census.Connected[load.Viewer]++
		n.joins++
		n.mu.Unlock()
		done()
	}
	return waited, reason
}

// ramp offers viewers at an interval, and returns how many were refused.
func (n *slowNode) ramp(ctx context.Context, viewers int, interval time.Duration, admit admitFunc) int {
	var offers sync.WaitGroup
	var refused atomic.Int64
	for range viewers {
		offers.Go(func() {
			if _, reason := n.join(ctx, admit); reason != load.ReasonNone {
				refused.Add(1)
			}
		})
		time.Sleep(interval)
	}
	offers.Wait()
	return int(refused.Load())
}

func TestBurstThatFitsWaits(t *testing.T) {
	for name, tc := range map[string]struct {
		joinCost time.Duration
		disturb  func(*load.Media, int)
	}{
		"slow joins":               {6 * time.Millisecond, nil},
		"joins that fill the core": {10 * time.Millisecond, nil},
		"joins that delay packets": {10 * time.Millisecond, func(m *load.Media, joins int) { m.Delay = time.Duration(joins) * 10 * time.Millisecond }},
		"joins that cause drops":   {time.Millisecond, func(m *load.Media, joins int) { m.RecvDrops += uint64(joins / 8) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				control := startSlowNode(t, tc.joinCost, tc.disturb)
				atOnce := func(_ context.Context, role load.Role) (func(), load.Reason) { return control.Admit(role) }
				refused := control.ramp(t.Context(), 200, 10*time.Millisecond, atOnce)
				t.Logf("Admit refused %d of 200: %v", refused, control.Status().Refused[load.Viewer])
				if refused == 0 {
					t.Error("got no refusal without waiting, want a burst that needs it")
				}

				n := startSlowNode(t, tc.joinCost, tc.disturb)
				refused = n.ramp(t.Context(), 200, 10*time.Millisecond, n.Wait)
				if s := n.Status(); refused > 0 || s.Closed[load.Viewer] || s.Admitted[load.Viewer] != 200 || s.Limit != 0.85 {
					t.Errorf("got %d of 200 refused and %+v, want all admitted and the limit unchanged", refused, s)
				}
			})
		})
	}
}

// Waiting does not overfill a node, and a full node refuses at once.
func TestBurstThatDoesNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSlowNode(t, 4*time.Millisecond, nil)
		n.ramp(t.Context(), 1500, 10*time.Millisecond, n.Wait)
		time.Sleep(10 * time.Second)
		if got := n.Status().CPU; got < 0.7 || got > 0.85 {
			t.Errorf("got a load of %.2f, want 0.7 to 0.85", got)
		}
		n.ramp(t.Context(), 100, 100*time.Millisecond, n.Wait)
		if waited, reason := n.join(t.Context(), n.Wait); waited > 0 || reason != load.ReasonCPU {
			t.Errorf("got %q after %v, want a refusal at once", reason, waited)
		}
	})
}

// An overload that outlasts the joins is not theirs.
func TestLastingOverloadInBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSlowNode(t, time.Millisecond, func(m *load.Media, _ int) {
			if m.Joins > 200 {
				m.RecvDrops += 100
			}
		})
		n.ramp(t.Context(), 230, 10*time.Millisecond, n.Wait)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		before := n.Status().Refused[load.Viewer][load.ReasonRecvDrops]
		if waited, reason := n.join(ctx, n.Wait); waited != 100*time.Millisecond || reason != load.ReasonJoins {
			t.Errorf("got %q after %v, want the wait to end with the context", reason, waited)
		}
		if waited, reason := n.join(t.Context(), n.Wait); waited != 2*time.Second || reason != load.ReasonRecvDrops {
			t.Errorf("got %q after %v, want a refusal for the drops after 2 s", reason, waited)
		}
		if got := n.Status().Refused[load.Viewer][load.ReasonRecvDrops] - before; got != 1 {
			t.Errorf("got %d refusals, want 1", got)
		}
		time.Sleep(time.Second)
		if waited, reason := n.join(t.Context(), n.Wait); waited > 0 || reason != load.ReasonRecvDrops || n.Status().Limit > 0.4 {
			t.Errorf("got %q after %v and a limit of %.2f, want a refusal at once and a lower limit", reason, waited, n.Status().Limit)
		}
	})
}

func TestOneCallerCannotFillTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSlowNode(t, 4*time.Millisecond, nil)
		var offers sync.WaitGroup
		defer offers.Wait()
		n.ramp(t.Context(), 170, 10*time.Millisecond, n.Wait)
		for range 1000 {
			offers.Go(func() { n.join(t.Context(), n.Wait) })
		}
		synctest.Wait()
		if waited, reason := n.join(t.Context(), n.Wait); waited > 0 || reason == load.ReasonNone {
			t.Fatalf("the same caller: got %q after %v, want a refusal at once", reason, waited)
		}
		other := fairqueue.WithHolder(t.Context(), fairshare.Holder{Subnet: netip.MustParseAddr("192.0.2.1")})
		if waited, reason := n.join(other, n.Wait); waited == 0 || reason != load.ReasonNone {
			t.Errorf("another caller: got %q after %v, want an admission after a wait", reason, waited)
		}
	})
}
