//go:build e2e

package adapt_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// sentPacket is a packet that the plane has sent.
type sentPacket struct {
	at   time.Duration // since the last publication started
	port uint16
	size int
}

// A call with congestion, loss, probes and layer changes sends the same packets in every run.
func TestSimulationIsReproducible(t *testing.T) {
	t.Parallel()
	run := func() (sent []sentPacket) {
		simulateCall(t, 0, "key", constrained(8000), []int{1, 0, 0}, func(p *participant) {
			p.observe(func(port uint16, size int) { sent = append(sent, sentPacket{time.Since(p.epoch), port, size}) })
			lossy := constrained(1500)
			lossy.Loss = 0.02
			p.link.Set(lossy)
			p.watch(3 * second)
			p.steer(2, func(s *sfu.Steering) { s.Priority = 2 })
			p.link.Set(constrained(8000))
			p.watch(4 * second)
			p.observe(nil)
		})
		return sent
	}
	first, again := run(), run()
	for i := range min(len(first), len(again)) {
		if first[i] != again[i] {
			t.Fatalf("packet %d: got %+v, and in the first run %+v", i, again[i], first[i])
		}
	}
	if len(first) != len(again) || len(first) == 0 {
		t.Errorf("got %d packets, and in the first run %d", len(again), len(first))
	}
}
