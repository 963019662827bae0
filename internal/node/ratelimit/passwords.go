package ratelimit

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/node/problem"
)

// Wrong passwords from one subnet. Each is both the burst and the rate per minute.
const (
	roomPasswordBurst = 5  // for one room
	anyPasswordBurst  = 60 // for all rooms together
)

var errTooManyPasswords = problem.New("too-many-passwords")

// Passwords limits wrong room passwords. The limit for all rooms protects the CPU:
// an attempt costs a password hash even if the room does not exist.
type Passwords struct {
	byRoom   buckets[attemptKey]
	bySubnet buckets[netip.Addr]

	mu      sync.Mutex // guards running, and makes each change to it atomic with byRoom's
	running map[attemptKey]*attempts
}

type attemptKey struct {
	subnet netip.Addr
	room   string
}

// attempts counts the running attempts of one key.
type attempts struct {
	count    int
	finished chan struct{} // closed and replaced when one of them finishes
}

// NewPasswords returns a Passwords.
func NewPasswords() *Passwords {
	return &Passwords{
		byRoom:   buckets[attemptKey]{burst: roomPasswordBurst, rate: roomPasswordBurst / time.Minute.Seconds()},
		bySubnet: buckets[netip.Addr]{burst: anyPasswordBurst, rate: anyPasswordBurst / time.Minute.Seconds()},
		running:  map[attemptKey]*attempts{},
	}
}

// Begin reserves an attempt before its hash is computed. The caller calls finish
// with the result; a correct password is refunded.
//
// If running attempts hold all of the room's tokens, Begin waits for their results.
// That admits a whole class that joins at once from one address.
func (p *Passwords) Begin(ctx context.Context, subnet netip.Addr, room string) (finish func(correct bool), err error) {
	key := attemptKey{subnet, room}
	for {
		finish, retry, err := p.reserve(key)
		if retry == nil {
			return finish, err
		}
		select {
		case <-retry:
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", problem.New("too-slow"), ctx.Err())
		}
	}
}

// reserve is Begin without waiting. If a running attempt may still refund the token
// that is missing, it returns only retry, which is closed when that attempt finishes.
func (p *Passwords) reserve(key attemptKey) (finish func(correct bool), retry <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if !key.subnet.IsLoopback() && !p.bySubnet.take(key.subnet, now) {
		return nil, nil, problem.New("too-many-failures")
	}
	running := p.running[key]
	if !p.byRoom.take(key, now) {
		p.refundSubnet(key.subnet) // no hash is computed
		if running != nil {
			return nil, running.finished, nil
		}
		return nil, nil, errTooManyPasswords
	}
	if running == nil {
		running = &attempts{finished: make(chan struct{})}
		p.running[key] = running
	}
	running.count++
	return func(correct bool) { p.finish(key, correct) }, nil, nil
}

func (p *Passwords) finish(key attemptKey, correct bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if correct {
		p.refundSubnet(key.subnet)
		p.byRoom.refund(key, time.Now())
	}
	running := p.running[key]
	close(running.finished)
	running.finished = make(chan struct{})
	running.count--
	if running.count == 0 {
		delete(p.running, key)
	}
}

func (p *Passwords) refundSubnet(subnet netip.Addr) {
	if !subnet.IsLoopback() {
		p.bySubnet.refund(subnet, time.Now())
	}
}
