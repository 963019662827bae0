package load

import (
	"testing"
	"time"
)

// simulation feeds a controller with the samples of a simulated node, whose viewers and
// joins cost CPU time and whose clock the test advances.
type simulation struct {
	t          *testing.T
	controller controller
	now        time.Time
	cores      int
	cost       float64 // cores of one viewer
	other      float64 // cores that the process uses besides
	stolen     float64 // cores that other processes take

	s                 Sample
	queue             []time.Time // when each admitted viewer will connect
	delay, sched      time.Duration
	idle              int
	drops, recv       uint64 // per second
	admitted, refused int
	changes           int
	reasons           map[Reason]int
	packetRate        uint64 // packets per viewer and second
}

func newSimulation(t *testing.T, cores int) *simulation {
	t.Helper()
	w := &simulation{
		t: t, cores: cores, cost: 0.0005, packetRate: 320, now: time.Unix(1_000_000, 0), reasons: map[Reason]int{},
	}
	w.advance(time.Second)
	return w
}

// advance moves the clock by d, with a sample every 100 ms.
func (w *simulation) advance(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); {
		w.tick()
	}
}

func (w *simulation) tick() {
	w.now = w.now.Add(sampleInterval)
	joined := 0
	for len(w.queue) > 0 && !w.queue[0].After(w.now) {
		w.queue, joined = w.queue[1:], joined+1
	}
	w.s.Connected[Viewer] += joined
	sent := float64(max(0, w.s.Connected[Viewer]-w.idle))
	used := sent*w.cost + w.other
	cpu := used*sampleInterval.Seconds() + float64(joined)*viewerJoinCost.Seconds()
	w.s.At, w.s.Cores = w.now, w.cores
	w.s.CPU += time.Duration(min(cpu, (float64(w.cores)-w.stolen)*sampleInterval.Seconds()) * float64(time.Second))
	w.s.Busy = min(1-w.stolen/float64(w.cores), sent*w.cost/float64(w.cores))
	w.s.Joins += uint64(joined)
	w.s.PacketsOut += uint64(sent * float64(w.packetRate) * sampleInterval.Seconds())
	w.s.SendDrops += w.drops / 10
	w.s.RecvDrops += w.recv / 10
	w.s.Delay, w.s.Sched, w.s.Idle = w.delay, w.sched, w.idle
	if w.controller.observe(w.s) {
		w.changes++
	}
}

// offer makes n simultaneous viewer offers, each of which takes the given time to
// connect.
func (w *simulation) offer(n int, takes time.Duration) (admitted int) {
	for range n {
		if reason, changed := w.controller.admit(Viewer, w.request()); reason != ReasonNone {
			w.refused++
			w.reasons[reason]++
			if changed {
				w.changes++
			}
			continue
		}
		admitted++
		w.queue = append(w.queue, w.now.Add(takes))
	}
	w.admitted += admitted
	return admitted
}

func (w *simulation) request() request {
	r := request{Census: w.s.Census, now: w.now}
	r.Connecting[Viewer] = len(w.queue)
	return r
}

// used returns the CPU share that the process needs.
func (w *simulation) used() float64 {
	return (float64(w.s.Connected[Viewer]-w.idle)*w.cost + w.other) / float64(w.cores)
}

func (w *simulation) wantUsed(least, most float64) {
	w.t.Helper()
	if got := w.used(); got < least || got > most {
		w.t.Errorf("the node uses %.2f with %d viewers, want %.2f to %.2f", got, w.s.Connected[Viewer], least, most)
	}
}

// A burst of viewers arrives within one sample, before any of them can be measured.
func TestBurst(t *testing.T) {
	for name, tc := range map[string]struct {
		cores       int
		cost        float64
		least, most float64
	}{
		"one core":             {1, 0.0005, 0.5, 0.9},
		"eight cores":          {8, 0.0005, 0.5, 0.9},
		"cheaper than assumed": {1, 0.00025, 0.25, 0.9},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSimulation(t, tc.cores)
			w.cost = tc.cost
			w.offer(5000*tc.cores, 500*time.Millisecond)
			w.advance(10 * time.Second)
			w.wantUsed(tc.least*0.9, tc.most)
			// With the measured cost, the node fills up to its limit.
			for range 100 {
				w.offer(50*tc.cores, 500*time.Millisecond)
				w.advance(time.Second)
			}
			w.wantUsed(viewerLimit-0.05, viewerLimit+0.02)
		})
	}
}

// A second burst reaches a node that has measured twice the assumed viewer cost. The
// new viewers must be counted at that cost before they are measured.
func TestBurstOnLoadedNode(t *testing.T) {
	w := newSimulation(t, 1)
	w.cost = 0.001
	w.offer(300, 0)
	w.advance(20 * time.Second)
	w.offer(2000, 300*time.Millisecond)
	w.advance(5 * time.Second)
	w.wantUsed(0.7, viewerLimit+0.03)
}

// Viewers arrive gradually, three times as many as fit.
func TestSlowGrowth(t *testing.T) {
	for _, cores := range []int{1, 8} {
		w := newSimulation(t, cores)
		for range 500 { // 20 cores' worth in 50 s
			w.offer(12*cores, 100*time.Millisecond)
			w.tick()
		}
		w.wantUsed(viewerLimit-0.03, viewerLimit+0.01)
		if w.refused < 2*w.admitted {
			t.Errorf("%d cores: %d were admitted and %d refused", cores, w.admitted, w.refused)
		}
		if w.changes > 3 {
			t.Errorf("%d cores: the gate changed %d times", cores, w.changes)
		}
		if len(w.reasons) > 2 || w.reasons[ReasonCPU]+w.reasons[ReasonShards] != w.refused {
			t.Errorf("%d cores: got reasons %v", cores, w.reasons)
		}
	}
}

// A full node reopens only after the load has fallen by the hysteresis.
func TestHysteresis(t *testing.T) {
	w := newSimulation(t, 1)
	for range 400 {
		w.offer(12, 0)
		w.tick()
	}
	if w.offer(1, 0) != 0 {
		t.Fatal("the node is not full")
	}
	before := w.changes
	w.s.Connected[Viewer] -= 20 // 1 % of the load
	w.advance(10 * time.Second)
	if w.offer(1, 0) != 0 || w.changes != before {
		t.Error("the gate reopened after only a few viewers left")
	}
	w.s.Connected[Viewer] -= 200
	w.advance(10 * time.Second)
	if w.offer(1, 0) != 1 || w.changes != before+1 {
		t.Errorf("the gate did not reopen once after many viewers left (%d changes)", w.changes-before)
	}
	// Viewers join and leave at the limit for ten minutes.
	before = w.changes
	for range 600 {
		w.s.Connected[Viewer] -= 5
		w.offer(15, 0)
		w.advance(time.Second)
	}
	if n := w.changes - before; n > 60 { // one in ten seconds
		t.Errorf("the gate changed %d times in ten minutes", n)
	}
	w.wantUsed(viewerLimit-hysteresis-0.03, viewerLimit+0.01)
}

// The CPU time of joins must not count as steady load.
func TestJoinCostIsTransient(t *testing.T) {
	w := newSimulation(t, 1)
	w.offer(700, 0) // 0.35 of the core
	w.advance(5 * time.Second)
	for range 100 {
		if got := w.offer(10, 50*time.Millisecond); got != 10 {
			t.Fatalf("%d of 10 a tick were admitted at %.2f: %v", got, w.used(), w.reasons)
		}
		w.tick()
		if w.s.Connected[Viewer] > 1500 {
			break
		}
	}
	if w.s.Connected[Viewer] < 1500 {
		t.Errorf("got %d viewers", w.s.Connected[Viewer])
	}
}

// When another program takes the CPUs, the process uses less CPU and delays packets.
// The lower usage must not count as headroom.
func TestStarved(t *testing.T) {
	w := newSimulation(t, 1)
	for range 8 {
		w.offer(200, 0)
		w.advance(3 * time.Second)
	}
	w.stolen, w.delay = 0.9, 700*time.Millisecond
	w.advance(2 * time.Second)
	if got := w.offer(1000, 0); got > 400 {
		t.Errorf("got %d admitted while starved, want at most 400", got)
	}
	w.advance(5 * time.Second)
	if w.offer(1, 0) != 0 {
		t.Error("a viewer was admitted while packets are delayed")
	}
	w.stolen, w.delay = 0, 0
	w.s.Connected[Viewer] = 1000
	w.advance(3 * time.Minute)
	if w.offer(100, 0) != 100 {
		t.Errorf("viewers are still refused after the starvation: %v", w.reasons)
	}
}

// Joins beyond one second of CPU time are refused.
func TestJoinBacklogIsLimited(t *testing.T) {
	w := newSimulation(t, 1)
	w.cost = 0.0001
	w.offer(900, 0)
	w.advance(10 * time.Second)
	w.other = 0.3
	w.advance(10 * time.Second)
	if got := w.offer(3000, time.Second); got < 500 || got > 650 {
		t.Errorf("%d of 3000 were admitted at once, want about 600", got)
	}
	if w.reasons[ReasonJoins] == 0 {
		t.Errorf("got reasons %v", w.reasons)
	}
}

// A lightly loaded node admits all viewers, however busy its machine is.
func TestLightLoadAdmitsAll(t *testing.T) {
	for name, disturb := range map[string]func(*simulation){
		"tests in this process":  func(w *simulation) { w.other = 1 },
		"others on this machine": func(w *simulation) { w.delay, w.sched = time.Second, time.Second },
		"receive drops":          func(w *simulation) { w.recv = 100 },
	} {
		t.Run(name, func(t *testing.T) {
			w := newSimulation(t, 1)
			disturb(w)
			for range 100 {
				w.offer(1, 300*time.Millisecond)
				w.advance(300 * time.Millisecond)
			}
			if w.refused > 0 {
				t.Errorf("%d of 100 were refused: %v", w.refused, w.reasons)
			}
		})
	}
}

// Overload lowers the limit to the current load, and the limit recovers slowly.
func TestOverloadLowersLimit(t *testing.T) {
	for want, disturb := range map[Reason]func(w *simulation, on bool){
		ReasonDelay:     func(w *simulation, on bool) { w.delay = pick(on, 80*time.Millisecond) },
		ReasonSched:     func(w *simulation, on bool) { w.sched = pick(on, 80*time.Millisecond) },
		ReasonSendDrops: func(w *simulation, on bool) { w.drops = uint64(pick(on, 1000)) },
		ReasonRecvDrops: func(w *simulation, on bool) { w.recv = uint64(pick(on, 1000)) },
	} {
		t.Run(string(want), func(t *testing.T) {
			w := newSimulation(t, 1)
			w.offer(1000, 0)
			w.advance(10 * time.Second)
			disturb(w, true)
			w.advance(5 * time.Second)
			w.offer(1, 0)
			if w.reasons[want] != 1 {
				t.Fatalf("got reasons %v", w.reasons)
			}
			// Publishers are still admitted.
			if reason, _ := w.controller.admit(Publisher, w.request()); reason != ReasonNone {
				t.Errorf("a publisher is refused: %s", reason)
			}
			disturb(w, false)
			w.advance(10 * time.Second)
			w.offer(1, 0)
			if w.refused != 2 {
				t.Error("a viewer was admitted right after the overload")
			}
			w.advance(2 * time.Minute)
			if w.offer(100, 0) != 100 {
				t.Errorf("the limit did not recover: limit %.2f, %v", w.controller.viewerLimit(), w.reasons)
			}
		})
	}
}

func pick[T any](on bool, v T) T {
	if on {
		return v
	}
	var none T
	return none
}

// A keyframe for a thousand viewers delays packets only briefly.
func TestDelaySpikesAreIgnored(t *testing.T) {
	w := newSimulation(t, 1)
	w.offer(1000, 0)
	w.advance(5 * time.Second)
	for range 20 {
		w.delay, w.sched = 200*time.Millisecond, 200*time.Millisecond
		w.advance(time.Second)
		w.delay, w.sched = 25*time.Millisecond, 10*time.Millisecond
		w.advance(time.Second)
	}
	if w.offer(10, 0) != 10 {
		t.Errorf("refused: %v", w.reasons)
	}
}

// Publishers are admitted after viewers are refused, up to their own limit.
func TestPublishers(t *testing.T) {
	w := newSimulation(t, 1)
	for range 400 {
		w.offer(12, 0)
		w.tick()
	}
	r := w.request()
	n := 0
	for ; n < 100; n++ {
		if reason, _ := w.controller.admit(Publisher, r); reason != ReasonNone {
			break
		}
		r.pending[Publisher]++
	}
	if n < 5 || n > 15 {
		t.Errorf("%d publishers were admitted on a full node, want about ten", n)
	}
	if !w.controller.gates[Publisher].closed {
		t.Error("the publisher gate is open, want closed")
	}
}

// Publishers that never connect do not close a lightly loaded node, even if its process
// is busy with other work, such as a self-test.
func TestUnconnectedPublishersDoNotCount(t *testing.T) {
	w := newSimulation(t, 2)
	w.other = 2
	w.advance(5 * time.Second)
	r := w.request()
	for n := range 500 {
		if reason, _ := w.controller.admit(Publisher, r); reason != ReasonNone {
			t.Fatalf("publisher %d was refused: %s", n, reason)
		}
		r.Connecting[Publisher]++
	}
	if reason, _ := w.controller.admit(Viewer, r); reason != ReasonNone {
		t.Errorf("a viewer was refused: %s", reason)
	}
}

// Viewers that wait for a stream are counted as if they received it.
func TestIdleViewersAreCounted(t *testing.T) {
	w := newSimulation(t, 1)
	w.idle = 1 << 30
	for range 300 {
		w.offer(30, 0)
		w.tick()
	}
	w.idle = 0
	w.advance(5 * time.Second)
	w.wantUsed(0.7, 0.9)
}

// Admitted viewers that never connect stop counting after joinWindow.
func TestUnconnectedViewersExpire(t *testing.T) {
	w := newSimulation(t, 1)
	w.offer(1000, 0)
	w.advance(5 * time.Second)
	w.offer(5000, time.Hour)
	if w.offer(1, 0) != 0 {
		t.Error("joining viewers are not counted")
	}
	w.advance((joinWindow + 5) * time.Second)
	if w.offer(100, 0) != 100 {
		t.Errorf("viewers that never connected are still counted: %v", w.reasons)
	}
}

// The reported headroom matches the number of gradually arriving viewers that are
// admitted.
func TestHeadroom(t *testing.T) {
	for _, n := range []int{0, 100, 800, 1000} {
		w := newSimulation(t, 1)
		w.offer(n, 0)
		w.advance(time.Minute)
		room, got := w.controller.headroom(w.request()), 0
		for w.refused == 0 {
			got += w.offer(10, 0)
			w.tick()
		}
		if want := float64(room); float64(got) < want*0.85-20 || float64(got) > want*1.1+20 {
			t.Errorf("with %d viewers: %d were admitted, want about the headroom of %d", n, got, room)
		}
	}
}

// Admissions are counted for joinWindow, regardless of the wall clock and of slightly
// reordered timestamps.
func TestAdmissionCounter(t *testing.T) {
	var e admissionCounter
	begin := time.Unix(-3, 0)
	if got := e.recent(Viewer, begin); got != 0 {
		t.Errorf("got %d before any admission, want 0", got)
	}
	e.add(Viewer, begin)
	e.add(Viewer, begin.Add(-1500*time.Millisecond))
	e.add(Publisher, begin)
	for _, c := range []struct {
		after time.Duration
		want  int
	}{{0, 2}, {-time.Second, 2}, {joinWindow * time.Second, 2}, {(joinWindow + 1) * time.Second, 0}} {
		if got := e.recent(Viewer, begin.Add(c.after)); got != c.want {
			t.Errorf("%d after %v, want %d", got, c.after, c.want)
		}
	}
	e.add(Viewer, begin.Add((joinWindow+1)*time.Second)) // reuses the first slot
	if got := e.recent(Viewer, begin.Add((joinWindow+1)*time.Second)); got != 1 {
		t.Errorf("got %d, want 1", got)
	}
}

// The first sample after an idle period covers a second, but the viewers may have received
// media only at its end.
func TestBurstAfterIdleInterval(t *testing.T) {
	w := newSimulation(t, 1)
	w.s.Connected[Viewer], w.idle = 1000, 1000
	w.advance(10 * time.Second)
	w.now, w.idle = w.now.Add(idleInterval-sampleInterval), 0
	w.tick()
	w.offer(5000, 500*time.Millisecond)
	w.advance(5 * time.Second)
	w.wantUsed(0.5, 0.9)
}
