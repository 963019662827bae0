package memory

import (
	"iter"
	"math"
	"sync/atomic"
)

const (
	unlimited = math.MaxInt64 // the allowance while there is enough memory
	closed    = math.MinInt64 // the size of a closed account
)

// Account counts the bytes of one session, connection or output, or of a part of one. It is safe
// for concurrent use. Add, Set and Allowance take no lock. A nil Account counts nothing and has no
// limit.
type Account struct {
	ledger    *Ledger
	root      *Account // itself, unless it is a part
	use       Use
	ofRoom    bool // see Ledger.OpenRoom
	size      atomic.Int64
	allowance atomic.Int64

	// Ledger.mu guards the fields below. A part uses only the callbacks.
	onShrink, onEnd func()
	owner           Owner
	parts           map[*Account]struct{}
	ended           bool
}

// AccountOf returns the account of a session, given the value of its labels, or nil.
func AccountOf(value any) *Account {
	if v, ok := value.(interface{ Account() *Account }); ok {
		return v.Account()
	}
	return nil
}

// Part returns an account with its own size and allowance, which has the owner of a. It ends and
// closes with a, or with the account of which a is a part.
func (a *Account) Part(use Use) *Account {
	if a == nil {
		return nil
	}
	root := a.root
	p := &Account{ledger: a.ledger, root: root, use: use}
	p.allowance.Store(unlimited)
	a.ledger.mu.Lock()
	defer a.ledger.mu.Unlock()
	if root.size.Load() == closed {
		p.size.Store(closed)
		return p
	}
	if root.parts == nil {
		root.parts = map[*Account]struct{}{}
	}
	root.parts[p] = struct{}{}
	return p
}

// Add changes the size by a number of bytes. It does nothing after Close.
func (a *Account) Add(change int64) { a.update(func(size int64) int64 { return size + change }) }

// Set changes the size to a number of bytes. It does nothing after Close.
func (a *Account) Set(size int64) { a.update(func(int64) int64 { return size }) }

func (a *Account) update(next func(size int64) int64) {
	for a != nil {
		old := a.size.Load()
		if old == closed {
			return
		}
		if size := next(old); a.size.CompareAndSwap(old, size) {
			a.ledger.add(a.use, size-old)
			return
		}
	}
}

// Size returns the bytes of the account, without those of its parts.
func (a *Account) Size() int64 {
	if a == nil {
		return 0
	}
	return max(a.size.Load(), 0)
}

// Owner returns who is charged.
func (a *Account) Owner() (owner Owner) {
	a.locked(func() { owner = a.root.owner })
	return owner
}

// Allowance returns how many bytes a cache, window or queue may keep. It is math.MaxInt64 unless
// the owner has had to give way, and may be 0. The holder keeps what it needs to work at all.
func (a *Account) Allowance() int64 {
	if a == nil {
		return unlimited
	}
	return a.allowance.Load()
}

// OnShrink sets the function that is called when the allowance has fallen, for a holder that may
// be idle. See OnEnd for the rules.
func (a *Account) OnShrink(shrink func()) { a.locked(func() { a.onShrink = shrink }) }

// OnEnd sets the function that ends the work when shrinking was not enough. It is called at most
// once, on the goroutine of Ledger.Run and without the ledger's lock, so it must not wait for a
// peer. It may still be called while Close runs. The holder closes the account as usual.
func (a *Account) OnEnd(end func()) { a.locked(func() { a.onEnd = end }) }

// Ended reports whether the ledger has ended the account's work.
func (a *Account) Ended() (ended bool) {
	a.locked(func() { ended = a.root.ended })
	return ended
}

// IsFull reports whether admitted work exceeds the limit, which lasts until ended work has freed its
// memory. It takes no lock.
func (a *Account) IsFull() bool { return a != nil && a.ledger.isFull() }

// Check returns ErrShort if new work of the account's owner is to be refused.
func (a *Account) Check() (err error) {
	a.locked(func() { err = a.ledger.check(a.root) })
	return err
}

// Close refunds the account and its parts. It may be called again.
func (a *Account) Close() {
	a.locked(func() {
		if a.size.Load() == closed {
			return
		}
		l := a.ledger
		for p := range a.withParts() {
			l.add(p.use, -p.size.Swap(closed))
			delete(l.limited, p)
			delete(a.root.parts, p)
			p.onShrink, p.onEnd = nil, nil
		}
		if a != a.root {
			return
		}
		l.count--
		delete(l.rooms[a.owner.Room], a)
		if len(l.rooms[a.owner.Room]) == 0 {
			delete(l.rooms, a.owner.Room)
		}
	})
}

// locked calls f with Ledger.mu held, unless a is nil.
func (a *Account) locked(f func()) {
	if a != nil {
		a.ledger.mu.Lock()
		defer a.ledger.mu.Unlock()
		f()
	}
}

// withParts yields the account and its open parts. Ledger.mu is held.
func (a *Account) withParts() iter.Seq[*Account] {
	return func(yield func(*Account) bool) {
		if !yield(a) {
			return
		}
		for p := range a.parts {
			if !yield(p) {
				return
			}
		}
	}
}

// canEnd reports whether the account or a part has work that the ledger can end. Ledger.mu is held.
func (a *Account) canEnd() bool {
	for p := range a.withParts() {
		if p.onEnd != nil {
			return true
		}
	}
	return false
}

// sum returns the bytes of the account and its parts for one use. Ledger.mu is held.
func (a *Account) sum(use Use) (size int64) {
	for p := range a.withParts() {
		if p.use == use {
			size += p.Size()
		}
	}
	return size
}

// load returns the share of the account and its parts in Ledger.load. Ledger.mu is held.
func (a *Account) load() (load int64) {
	for p := range a.withParts() {
		if p.use == Processes {
			load += a.ledger.weigh(p.Size())
		} else {
			load += p.Size()
		}
	}
	return load
}
