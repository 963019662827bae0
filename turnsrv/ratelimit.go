package turnsrv

import (
	"hash/maphash"
	"net/netip"
	"sync/atomic"
	"time"
)

// rateLimiter limits an average rate with the generic cell rate algorithm. next is the
// time at which everything admitted so far has been paid for.
type rateLimiter struct{ next atomic.Int64 }

// maxBurst allows a burst of one second's worth.
const maxBurst = time.Second

// take admits an event whose cost is given as time, unless it would exceed maxBurst.
func (l *rateLimiter) take(now, cost time.Duration) bool {
	for {
		old := l.next.Load()
		next := max(time.Duration(old), now) + cost
		if next-now > maxBurst {
			return false
		}
		if l.next.CompareAndSwap(old, int64(next)) {
			return true
		}
	}
}

// prefixLimiter limits a rate per network prefix and in total. Prefixes are hashed into
// a fixed table, so some share a limiter; the random seed keeps attackers from choosing
// collisions.
type prefixLimiter struct {
	seed       maphash.Seed
	slots      [1 << 12]rateLimiter
	total      rateLimiter
	prefixCost time.Duration // cost of one response for its prefix; zero disables all limits
	totalCost  time.Duration // cost of one response for the total
}

func newPrefixLimiter(perPrefix, total int) *prefixLimiter {
	c := &prefixLimiter{seed: maphash.MakeSeed()}
	if perPrefix > 0 {
		c.prefixCost = time.Second / time.Duration(perPrefix)
	}
	if total > 0 {
		c.totalCost = time.Second / time.Duration(total)
	}
	return c
}

// allow reports whether one more response may be sent to from's /24 or /56.
func (l *prefixLimiter) allow(from netip.Addr, now time.Duration) bool {
	from = from.Unmap()
	if from.IsLoopback() || l.prefixCost == 0 {
		return true
	}
	bits := 24
	if from.Is6() {
		bits = 56
	}
	network, _ := from.WithZone("").Prefix(bits) // bits is valid for the family
	slot := maphash.Comparable(l.seed, network) % uint64(len(l.slots))
	return l.slots[slot].take(now, l.prefixCost) && l.total.take(now, l.totalCost)
}
