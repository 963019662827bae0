package auth

import (
	"crypto/sha256"
	"time"
)

type digest [sha256.Size]byte

// result is the result of verifying a token.
type result struct {
	grants Grants
	err    error
}

// resultCache caches up to limit results, each with an expiry. It evicts the oldest
// first.
type resultCache struct {
	limit   int
	entries map[digest]cachedResult
	order   []digest // in insertion order
	next    int      // index of the oldest entry once the cache is full
}

type cachedResult struct {
	result
	until time.Time
	slot  int // index in order
}

func newResultCache(limit int) *resultCache {
	return &resultCache{limit: limit, entries: map[digest]cachedResult{}}
}

func (c *resultCache) get(sum digest, now time.Time) (result, bool) {
	k, ok := c.entries[sum]
	if !ok || !now.Before(k.until) {
		return result{}, false
	}
	return k.result, true
}

func (c *resultCache) put(sum digest, found result, now, until time.Time) {
	if !now.Before(until) {
		return
	}
	if k, ok := c.entries[sum]; ok {
		c.entries[sum] = cachedResult{found, until, k.slot}
		return
	}
	slot := c.next
	if len(c.order) < c.limit {
		slot = len(c.order)
		c.order = append(c.order, sum)
	} else {
		delete(c.entries, c.order[slot])
		c.order[slot] = sum
		c.next = (slot + 1) % c.limit
	}
	c.entries[sum] = cachedResult{found, until, slot}
}

// breaker is a circuit breaker. It blocks requests after limit consecutive failures,
// and then lets one probe through after each pause.
type breaker struct {
	limit    int
	pause    time.Duration
	failures int
	until    time.Time
	probing  bool
}

// isOpen reports whether the failure limit was reached with no success since.
func (b *breaker) isOpen() bool { return b.failures >= b.limit }

func (b *breaker) allow(now time.Time) bool {
	if !b.isOpen() {
		return true
	}
	if b.probing || now.Before(b.until) {
		return false
	}
	b.probing = true
	return true
}

func (b *breaker) record(now time.Time, success bool) {
	b.probing = false
	if success {
		b.failures = 0
		return
	}
	b.failures++
	if b.isOpen() {
		b.until = now.Add(b.pause)
	}
}
