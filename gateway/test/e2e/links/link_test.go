//go:build e2e && linux

package links_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

const ms = time.Millisecond

// faults describes a link. They apply in both directions.
type faults struct {
	rtt, queue time.Duration
	loss       float64
	rate       int           // bit/s; 0 means no limit
	burst      time.Duration // if not 0, loss is the share of the time in outages of this mean length
	stall      periodic      // holds packets back
	outage     periodic      // loses them
}

// periodic is a fault at the end of each period. The zero value is none.
type periodic struct{ length, period time.Duration }

// apply gives a link the faults until the test ends. A seed always gives the same bursts.
func (f faults) apply(t *testing.T, link *gatewaytest.Link, seed uint64) {
	t.Helper()
	const ethernetHeader = 14
	steady := gatewaytest.Impairment{Delay: f.rtt / 2, Loss: f.loss, Rate: f.rate, Queue: f.queue, Overhead: -ethernetHeader}
	if f.burst > 0 {
		steady.Loss = 0
	}
	link.Set(steady)
	random := rand.New(rand.NewPCG(seed, 0xb0257))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for {
			pause, length := f.next(random)
			if length == 0 || !sleep(t.Context(), pause) {
				return
			}
			if f.stall.length > 0 {
				link.AB.Hold(length)
				link.BA.Hold(length)
			} else {
				link.Set(gatewaytest.Impairment{Down: true})
			}
			sleep(t.Context(), length)
			link.Set(steady)
		}
	})
}

// next returns the time until the next interruption and its length, which is 0 if there is none.
func (f faults) next(random *rand.Rand) (pause, length time.Duration) {
	switch {
	case f.burst > 0:
		return time.Duration(random.ExpFloat64() * float64(f.burst) / f.loss), 1 + time.Duration(random.ExpFloat64()*float64(f.burst))
	case f.stall.length > 0:
		return f.stall.period - f.stall.length, f.stall.length
	default:
		return f.outage.period - f.outage.length, f.outage.length
	}
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, length time.Duration) bool {
	select {
	case <-time.After(length):
		return true
	case <-ctx.Done():
		return false
	}
}
