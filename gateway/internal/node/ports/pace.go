package ports

import (
	"hash/maphash"
	"net/netip"
	"runtime"
	"runtime/metrics"
	"sync"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

const (
	// maxRunnable is the number of goroutines waiting for a CPU above which reads are held back.
	maxRunnable = 256
	// maxYields limits the delay of one read, because the goroutines may have another cause.
	maxYields = 64
)

// pacer holds back the reads of HTTP/2 connections while many goroutines wait to run.
//
// One read can start 100 handlers, and net/http starts them before any limit can see them.
// A burst on 1,000 connections would allocate all of them at once. Connections of one source
// take turns, so that other sources do not queue behind them.
type pacer struct {
	seed  maphash.Seed
	turns [64]turn
}

type turn struct {
	mu     sync.Mutex // guards sample, and is held while a read is held back
	sample [1]metrics.Sample
}

func newPacer() *pacer {
	p := &pacer{seed: maphash.MakeSeed()}
	for i := range p.turns {
		p.turns[i].sample[0].Name = "/sched/goroutines/runnable:goroutines"
	}
	return p
}

// turnOf returns the turn that the connections of a source share.
func (p *pacer) turnOf(source netip.Addr) *turn {
	return &p.turns[maphash.Comparable(p.seed, fairshare.Subnet(source))%uint64(len(p.turns))]
}

// wait lets the waiting goroutines run first, if there are many.
func (t *turn) wait() {
	if runtime.NumGoroutine() <= maxRunnable {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for range maxYields {
		metrics.Read(t.sample[:])
		if v := t.sample[0].Value; v.Kind() != metrics.KindUint64 || v.Uint64() <= maxRunnable {
			return
		}
		runtime.Gosched()
	}
}
