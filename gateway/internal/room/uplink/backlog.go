package uplink

import (
	"sync"
	"time"
)

// The backlogs of new viewers may take the spare rate for backlogTime, and may queue
// backlogQueue of the link's time beyond that.
const (
	backlogTime  = 500 * time.Millisecond
	backlogQueue = 50 * time.Millisecond
)

// backlogBudget is a leaky bucket that drains at the link's spare rate.
type backlogBudget struct {
	mu           sync.Mutex // guards the fields below; no other lock is taken under it
	limit, spare float64
	used         float64   // bits under way
	at           time.Time // of used
}

func (b *backlogBudget) set(limit, spare int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.drain()
	b.limit, b.spare = float64(limit), float64(spare)
}

func (b *backlogBudget) take(bits int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.limit == 0 {
		return true
	}
	b.drain()
	if b.used+float64(bits) > b.spare*backlogTime.Seconds()+b.limit*backlogQueue.Seconds() {
		return false
	}
	b.used += float64(bits)
	return true
}

func (b *backlogBudget) drain() {
	now := time.Now()
	b.used, b.at = max(0, b.used-max(b.spare, b.limit/100)*now.Sub(b.at).Seconds()), now
}
