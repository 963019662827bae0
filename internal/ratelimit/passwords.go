package ratelimit

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/problem"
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

	mu      sync.Mutex // guards running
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
		finished := p.nextFinish(key)
		if finish, err = p.reserve(key); finished == nil || !errors.Is(err, errTooManyPasswords) {
			return finish, err
		}
		select {
		case <-finished:
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", problem.New("too-slow"), ctx.Err())
		}
	}
}

// reserve is Begin without waiting.
func (p *Passwords) reserve(key attemptKey) (finish func(correct bool), err error) {
	now, exempt := time.Now(), key.subnet.IsLoopback()
	if !exempt && !p.bySubnet.take(key.subnet, now) {
		return nil, problem.New("too-many-failures")
	}
	refundSubnet := func() {
		if !exempt {
			p.bySubnet.refund(key.subnet, time.Now())
		}
	}
	if !p.byRoom.take(key, now) {
		refundSubnet() // no hash is computed
		return nil, errTooManyPasswords
	}
	p.markRunning(key)
	return func(correct bool) {
		if correct {
			refundSubnet()
			p.byRoom.refund(key, time.Now())
		}
		p.markFinished(key)
	}, nil
}

func (p *Passwords) markRunning(key attemptKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running[key] == nil {
		p.running[key] = &attempts{finished: make(chan struct{})}
	}
	p.running[key].count++
}

func (p *Passwords) markFinished(key attemptKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.running[key]
	close(a.finished)
	a.finished = make(chan struct{})
	if a.count--; a.count == 0 {
		delete(p.running, key)
	}
}

// nextFinish returns a channel that is closed when a running attempt finishes, or
// nil if none is running.
func (p *Passwords) nextFinish(key attemptKey) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a := p.running[key]; a != nil {
		return a.finished
	}
	return nil
}
