package ratelimit

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// Wrong passwords from one subnet. Each is both the burst and the rate per minute.
const (
	roomPasswordBurst = 5  // for one room
	anyPasswordBurst  = 60 // for all rooms together
)

var (
	errTooManyPasswords = problem.New("too-many-passwords")
	errTooManyAttempts  = problem.New("too-many-failures")
)

// Passwords limits wrong room passwords. The limit for all rooms protects the CPU:
// an attempt costs a password hash even if the room does not exist.
type Passwords struct {
	byRoom   buckets[attemptKey]
	bySubnet buckets[netip.Addr]

	mu     sync.Mutex // guards queues, and makes each change to them atomic with the buckets'
	queues map[netip.Addr]*attemptQueue
}

type attemptKey struct {
	subnet netip.Addr
	room   string
}

// attemptQueue holds the attempts of one subnet. An attempt waits only for one that is running.
type attemptQueue struct {
	running map[string]int // by room, without zeros
	waiting []*attempt     // in order of arrival
}

type attempt struct {
	attemptKey
	result chan error // receives nil when the attempt may run; capacity 1
}

// NewPasswords returns a Passwords.
func NewPasswords() *Passwords {
	return &Passwords{
		byRoom:   buckets[attemptKey]{burst: roomPasswordBurst, rate: roomPasswordBurst / time.Minute.Seconds()},
		bySubnet: buckets[netip.Addr]{burst: anyPasswordBurst, rate: anyPasswordBurst / time.Minute.Seconds()},
		queues:   map[netip.Addr]*attemptQueue{},
	}
}

// Begin reserves an attempt before its hash is computed. The caller calls finish,
// with refund set unless the password was wrong.
//
// If running attempts hold all tokens of the room or the subnet, Begin waits for their results,
// in the order of arrival. That admits a whole school that joins at once from one address.
func (p *Passwords) Begin(ctx context.Context, subnet netip.Addr, room string) (finish func(refund bool), err error) {
	a := &attempt{attemptKey{subnet, room}, make(chan error, 1)}
	p.enqueue(a)
	select {
	case err = <-a.result:
	case <-ctx.Done():
		if p.dequeue(a) {
			return nil, fmt.Errorf("%w: %w", problem.New("too-slow"), ctx.Err())
		}
		err = <-a.result
	}
	if err != nil {
		return nil, err
	}
	return func(refund bool) { p.finish(a.attemptKey, refund) }, nil
}

func (p *Passwords) enqueue(a *attempt) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.queues[a.subnet]
	if q == nil {
		q = &attemptQueue{running: map[string]int{}}
		p.queues[a.subnet] = q
	}
	q.waiting = append(q.waiting, a)
	p.advance(a.subnet, q)
}

// dequeue removes an attempt, and reports whether it was still waiting.
func (p *Passwords) dequeue(a *attempt) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(a.result) > 0 {
		return false
	}
	q := p.queues[a.subnet]
	q.waiting = slices.DeleteFunc(q.waiting, func(other *attempt) bool { return other == a })
	return true
}

func (p *Passwords) finish(key attemptKey, refund bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if refund {
		p.refundSubnet(key.subnet)
		p.byRoom.refund(key, time.Now())
	}
	q := p.queues[key.subnet]
	q.running[key.room]--
	if q.running[key.room] == 0 {
		delete(q.running, key.room)
	}
	p.advance(key.subnet, q)
}

// advance starts or refuses the waiting attempts in order. It leaves those whose missing token a
// running attempt may still refund. p.mu is held.
func (p *Passwords) advance(subnet netip.Addr, q *attemptQueue) {
	now := time.Now()
	subnetWaits, roomWaits := false, map[string]bool{}
	q.waiting = slices.DeleteFunc(q.waiting, func(a *attempt) bool {
		if subnetWaits || roomWaits[a.room] {
			return false
		}
		err := p.reserve(a.attemptKey, now)
		switch {
		case err == nil:
			q.running[a.room]++
		case errors.Is(err, errTooManyAttempts) && len(q.running) > 0:
			subnetWaits = true
			return false
		case q.running[a.room] > 0:
			roomWaits[a.room] = true
			return false
		}
		a.result <- err
		return true
	})
	if len(q.running) == 0 {
		delete(p.queues, subnet)
	}
}

// reserve takes an attempt's tokens. p.mu is held.
func (p *Passwords) reserve(key attemptKey, now time.Time) error {
	if !key.subnet.IsLoopback() && !p.bySubnet.take(key.subnet, now) {
		return errTooManyAttempts
	}
	if !p.byRoom.take(key, now) {
		p.refundSubnet(key.subnet) // no hash is computed
		return errTooManyPasswords
	}
	return nil
}

func (p *Passwords) refundSubnet(subnet netip.Addr) {
	if !subnet.IsLoopback() {
		p.bySubnet.refund(subnet, time.Now())
	}
}
