// Package ratelimit limits what one address, identity or room may do. Requests
// that succeed are limited only where they cost more than a response. All types
// are safe for concurrent use.
package ratelimit

import (
	"net/netip"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// maxKeys limits the keys in one generation of buckets.
const maxKeys = 8192

// Subnet returns the part of an address that identifies one subscriber: all of an
// IPv4 address, and the /64 prefix of an IPv6 address.
func Subnet(addr netip.Addr) netip.Addr { return fairshare.Subnet(addr) }

// buckets has one token bucket per key.
//
// To limit memory, keys are kept in two generations. The previous one is dropped
// when all its buckets would be full again, or when the current one has maxKeys
// keys, at which point a limit per key no longer protects the node.
type buckets[K comparable] struct {
	burst float64
	rate  float64 // tokens per second

	mu       sync.Mutex // guards the fields below
	current  map[K]bucket
	previous map[K]bucket
	rotated  time.Time // when current was created
}

type bucket struct {
	tokens  float64
	updated time.Time
}

// take removes a token from a key's bucket and reports whether there was one.
func (b *buckets[K]) take(key K, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	state := b.refill(key, now)
	allowed := state.tokens >= 1
	if allowed {
		state.tokens--
	}
	b.current[key] = state
	return allowed
}

// charge removes a token from a key's bucket, even if that is empty.
func (b *buckets[K]) charge(key K, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	state := b.refill(key, now)
	state.tokens--
	b.current[key] = state
}

// refund returns a token to a key's bucket.
func (b *buckets[K]) refund(key K, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	state := b.refill(key, now)
	state.tokens = min(b.burst, state.tokens+1)
	b.current[key] = state
}

// refill returns a key's bucket at the given time and makes room for it in
// b.current. The caller holds b.mu.
func (b *buckets[K]) refill(key K, now time.Time) bucket {
	state, known := b.current[key]
	if !known {
		state, known = b.previous[key]
		if !known {
			state = bucket{b.burst, now}
		}
		if b.current == nil || len(b.current) >= maxKeys || now.Sub(b.rotated).Seconds() > b.burst/b.rate {
			b.current, b.previous, b.rotated = make(map[K]bucket), b.current, now
		}
	}
	return bucket{min(b.burst, state.tokens+now.Sub(state.updated).Seconds()*b.rate), now}
}
