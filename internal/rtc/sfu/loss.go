package sfu

import (
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

const (
	// smallPacketSize is a size in bytes that fits every path. If only larger packets
	// are lost, the path has a small MTU.
	smallPacketSize = 1000
	// mtuLossThreshold is the minimum loss fraction on such a path: a frame consists of
	// several large packets and one small one.
	mtuLossThreshold = 0.3
	// damageSamples is how many samples within gapMemory must have unrecovered loss. One burst may span two.
	damageSamples = 3
)

// PacketCounts are the totals of the packets of a publisher.
type PacketCounts struct {
	Received  uint64
	Lost      uint64 // never recovered
	Recovered uint64 // received only after a request
}

// CountPackets sets the totals of a publisher whose protocol is converted, so that its tracks show no loss.
func (c *Claim) CountPackets(totals PacketCounts) {
	c.lossMonitor.mu.Lock()
	defer c.lossMonitor.mu.Unlock()
	c.lossMonitor.converted = totals
}

// lossMonitor measures a publisher's packet loss, including packets that were later
// recovered by retransmission.
type lossMonitor struct {
	mu            sync.Mutex // guards the fields below; viewers' diagnoses call check too
	meter         egress.LossMeter
	converted     PacketCounts             // see CountPackets
	totals        PacketCounts             // at the last sample
	onlyLargeLost bool                     // the last sample suggests that only large packets are lost
	damaged       [damageSamples]time.Time // the last samples with unrecovered loss, the newest first
}

func (w *lossMonitor) check(now time.Time, layers []*Track) Trouble {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.meter.Due(now) {
		w.observe(now, layers)
	}
	switch {
	case !w.meter.Poor():
		return ""
	case w.onlyLargeLost:
		return PathMTU
	default:
		return PoorLink
	}
}

// observe takes a loss sample. w.mu must be held.
func (w *lossMonitor) observe(now time.Time, layers []*Track) {
	before, after, largest := w.totals, w.converted, 0
	if after.Received == 0 {
		for _, t := range layers {
			s := t.recv.stats(now)
			after = PacketCounts{after.Received + s.Packets, after.Lost + s.Lost, after.Recovered + s.Recovered}
			largest = max(largest, t.recv.takeLargest())
		}
	}
	// Totals decrease when a layer is removed.
	expected := int64(after.Received + after.Lost - before.Received - before.Lost)
	lost, recovered := int64(after.Lost-before.Lost), int64(after.Recovered-before.Recovered)
	share := 0.0
	if expected > 0 && lost+recovered > 0 {
		share = float64(lost+recovered) / float64(expected)
	}
	// Unlike random loss, loss caused by the MTU is rarely recovered by retransmission.
	w.onlyLargeLost = share >= mtuLossThreshold && largest > 0 && largest <= smallPacketSize && 10*recovered <= lost+recovered
	if lost > 0 {
		copy(w.damaged[1:], w.damaged[:])
		w.damaged[0] = now
	}
	w.totals = after
	w.meter.Observe(now, share)
}

// isDamaging reports whether packets keep being lost for good.
func (w *lossMonitor) isDamaging(now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	newest, oldest := w.damaged[0], w.damaged[damageSamples-1]
	return now.Sub(newest) < gapMemory && newest.Sub(oldest) < gapMemory
}

// counts returns the totals of the publisher's link, given those of its tracks.
func (w *lossMonitor) counts(tracks []TrackInfo) (sum PacketCounts) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.converted.Received > 0 {
		return w.converted
	}
	for _, t := range tracks {
		sum = PacketCounts{sum.Received + t.Stats.Packets, sum.Lost + t.Stats.Lost, sum.Recovered + t.Stats.Recovered}
	}
	return sum
}
