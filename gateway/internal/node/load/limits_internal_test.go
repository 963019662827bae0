package load

import (
	"testing"
	"time"
)

// wantReason makes one offer and checks the reason; ReasonNone means admitted.
func (w *simulation) wantReason(when string, role Role, want Reason) {
	w.t.Helper()
	if got, _ := w.controller.admit(role, w.request()); got != want {
		w.t.Errorf("%s: got %q for a %s, want %q", when, got, role, want)
	}
}

// A slow link is full while the processors have almost nothing to do.
func TestFullLink(t *testing.T) {
	for want, fill := range map[Reason]func(w *simulation, on bool){
		ReasonSendDrops: func(w *simulation, on bool) { w.drops = pick[uint64](on, 100) },
		ReasonSendQueue: func(w *simulation, on bool) { w.s.Backlog = pick(on, maxSendBacklog) },
	} {
		t.Run(string(want), func(t *testing.T) {
			w := newSimulation(t, 8)
			w.offer(8, 0)
			w.advance(5 * time.Second)
			fill(w, true)
			w.advance(time.Second)
			w.wantReason("full", Viewer, want)
			w.wantReason("full", Publisher, ReasonNone)
			if got := w.controller.headroom(w.request()); got != 0 {
				t.Errorf("got room for %d, want 0", got)
			}
			for range 5 { // only at keyframes
				fill(w, false)
				w.advance(4 * time.Second)
				w.wantReason("between keyframes", Viewer, want)
				fill(w, true)
				w.advance(200 * time.Millisecond)
			}
			fill(w, false)
			w.advance(linkHold + time.Second)
			if got := w.offer(1000, 0); got != 1000 || w.changes != 1 {
				t.Errorf("afterwards: got %d of 1000 admitted and %d changes, want all and one reopening", got, w.changes)
			}
		})
	}
}

func TestSingleDropBurstIsIgnored(t *testing.T) {
	w := newSimulation(t, 2)
	w.offer(8, 0)
	for range 3 {
		w.advance(20 * time.Second)
		w.s.SendDrops += 500
		w.s.Backlog = maxSendBacklog / 2
		w.advance(time.Second)
		w.wantReason("after a burst", Viewer, ReasonNone)
	}
}

func TestCPUQuota(t *testing.T) {
	for _, quota := range []float64{0.1, 0.5, 1, 1.5} {
		w := newSimulation(t, 2)
		w.s.Quota, w.stolen = quota, 2-quota
		for range 500 {
			w.offer(int(12*quota), 0)
			w.tick()
		}
		if got := w.used() * 2 / quota; got < viewerLimit-0.1 || got > viewerLimit+0.02 {
			t.Errorf("quota %v: got %.2f of it used, want about %v", quota, got, viewerLimit)
		}
		w.s.Connected[Viewer] /= 2
		w.advance(10 * time.Second)
		w.wantReason("half have left", Viewer, ReasonNone)
	}
}

// Other processes of the control group can use up the quota.
func TestThrottling(t *testing.T) {
	w := newSimulation(t, 2)
	w.s.Quota = 1
	w.offer(500, 0)
	for range 10 { // keyframes
		w.s.Throttled = 0.4
		w.advance(limitsInterval)
		w.s.Throttled = 0
		w.advance(2 * time.Second)
	}
	w.wantReason("throttled now and then", Viewer, ReasonNone)
	w.s.Throttled = 0.8
	w.advance(sustainedFor + time.Second)
	w.wantReason("throttled", Viewer, ReasonThrottled)
	w.s.Throttled = 0
	w.advance(time.Minute)
	w.wantReason("afterwards", Viewer, ReasonNone)
}

func TestMemoryLimit(t *testing.T) {
	w := newSimulation(t, 2)
	w.s.MemoryLimit, w.s.Memory = 128<<20, 102<<20 // 10 MiB below the reserve
	w.tick()
	if got, want := w.offer(1000, time.Second), 10<<20/viewerMemory; got != want || w.reasons[ReasonMemory] != 1000-want {
		t.Errorf("got %d admitted and the reasons %v, want %d", got, w.reasons, want)
	}
	w.wantReason("full for viewers", Publisher, ReasonNone)
	w.s.Memory = 121 << 20
	w.advance(10 * time.Second)
	w.wantReason("full", Publisher, ReasonMemory)
	w.s.Memory = 60 << 20
	w.advance(10 * time.Second)
	w.wantReason("afterwards", Viewer, ReasonNone)
	w.wantReason("afterwards", Publisher, ReasonNone)
}
