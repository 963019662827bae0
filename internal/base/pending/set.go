// Package pending limits the connections whose clients have not been admitted yet, for all
// protocols together. A listener adds each connection that it accepts, and the code that checks the
// client's credentials admits it. A protocol that forgets to do so loses its connections.
package pending

import (
	"container/list"
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	// MaxConnections is how many connections fit if they have sent nothing.
	MaxConnections = 2048
	// connectionSize estimates the bytes of a connection's goroutines, its buffers and its TLS state.
	connectionSize = 32 << 10
	maxSize        = MaxConnections * connectionSize
	// Beyond minSize they grow only until maxPercent of the ledger is in use, so that no admitted
	// caller gives way to them.
	minSize, maxPercent = maxSize / 4, 70
	// credential makes all connections one caller in the ledger, however many addresses they have.
	credential = "\x00\x00pending"
	// inputWeight is how often a received byte counts: in a buffer, and parsed or answered.
	inputWeight = 2

	// maxInput and maxAge apply to one connection. Most protocols have lower limits of their own.
	maxInput = 128 << 10
	maxAge   = 30 * time.Second
)

// The reasons for which a connection is dropped.
var (
	errCrowded = errors.New("too many connections await admission, and this address has the most")
	errInput   = errors.New("the client has sent 128 KiB without being admitted")
	errMemory  = errors.New("the node is short of memory, and this address holds the most")
	errAge     = errors.New("the client was not admitted within 30 s")
)

// Set holds connections that await admission. When it is full, the subnet with the most
// connections loses its oldest. The zero value is empty, and a Set is safe for concurrent use.
type Set struct {
	crowded atomic.Uint64

	mu      sync.Mutex // guards the fields below and those of the entries; taken before the ledger's
	ledger  *memory.Ledger
	subnets map[netip.Addr]*list.List // of *Entry, oldest first
	size    int
	added   uint64
}

// Entry is a connection in a Set. The methods of a nil *Entry do nothing.
type Entry struct {
	// OnAdmit, if not nil, is called by Admit. Set it before the entry is shared.
	OnAdmit func()

	set     *Set
	drop    func(reason error)
	dropped context.Context //nolint:containedctx // it spans the connection, not a call
	cancel  context.CancelCauseFunc
	removed atomic.Bool // changes under Set.mu

	subnet  netip.Addr
	account *memory.Account
	element *list.Element
	number  uint64 // orders the entries by age
	input   int
	timer   *time.Timer
}

// Charge charges the connections that are added from now on to a ledger, which may drop them too.
func (s *Set) Charge(l *memory.Ledger) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger = l
}

// Add counts a new connection, which may drop others. drop closes the connection. It is called
// at most once, on any goroutine, and must not wait for the peer.
func (s *Set) Add(from netip.Addr, drop func(reason error)) *Entry {
	e := &Entry{set: s, drop: drop}
	e.dropped, e.cancel = context.WithCancelCause(context.Background()) //nolint:forbidigo // it has no parent to end with
	s.mu.Lock()
	s.added++
	e.number = s.added
	e.timer = time.AfterFunc(maxAge, func() { e.end(errAge) })
	s.link(e, from)
	s.mu.Unlock()
	s.makeRoom()
	return e
}

// Crowded returns how many connections were dropped to make room.
func (s *Set) Crowded() uint64 { return s.crowded.Load() }

// Len returns the number of connections.
func (s *Set) Len() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, entries := range s.subnets {
		n += entries.Len()
	}
	return n
}

func (e *Entry) size() int { return connectionSize + inputWeight*e.input }

// link counts an entry for an address. It requires s.mu.
func (s *Set) link(e *Entry, from netip.Addr) {
	e.subnet = fairshare.Subnet(from)
	if s.subnets == nil {
		s.subnets = map[netip.Addr]*list.List{}
	}
	if s.subnets[e.subnet] == nil {
		s.subnets[e.subnet] = list.New()
	}
	e.element = s.subnets[e.subnet].PushBack(e)
	e.account = s.ledger.Open(memory.Owner{Holder: fairshare.Holder{Subnet: e.subnet, Credential: credential}}, memory.Connections)
	e.account.Set(int64(e.size()))
	e.account.OnEnd(func() { e.end(errMemory) })
	s.size += e.size()
}

// unlink undoes link. It requires s.mu.
func (s *Set) unlink(e *Entry) {
	entries := s.subnets[e.subnet]
	entries.Remove(e.element)
	if entries.Len() == 0 {
		delete(s.subnets, e.subnet)
	}
	s.size -= e.size()
	e.account.Close()
}

// remove reports whether the entry was still in the set. It requires s.mu.
func (s *Set) remove(e *Entry) bool {
	if e.removed.Swap(true) {
		return false
	}
	e.timer.Stop()
	s.unlink(e)
	return true
}

// makeRoom drops connections until the rest fits.
func (s *Set) makeRoom() {
	var dropped []*Entry
	s.mu.Lock()
	for limit := s.limit(); s.size > limit; {
		e := s.oldestOfLargest()
		s.remove(e)
		dropped = append(dropped, e)
	}
	s.mu.Unlock()
	for _, e := range dropped {
		e.notify(errCrowded)
	}
}

// limit returns how many bytes the connections may take. It requires s.mu.
func (s *Set) limit() int {
	return int(min(max(int64(s.size)+s.ledger.Spare(maxPercent), minSize), maxSize))
}

// oldestOfLargest compares subnets by connections, not by bytes: otherwise a flood of silent
// connections from many subnets would displace every client that has begun its handshake.
func (s *Set) oldestOfLargest() (oldest *Entry) {
	most := 0
	for _, entries := range s.subnets {
		first := entries.Front().Value.(*Entry)
		if n := entries.Len(); n > most || n == most && first.number < oldest.number {
			oldest, most = first, n
		}
	}
	return oldest
}

// end drops the connection, unless it has left the set.
func (e *Entry) end(reason error) {
	if e.remove() {
		e.notify(reason)
	}
}

func (e *Entry) notify(reason error) {
	if errors.Is(reason, errCrowded) || errors.Is(reason, errMemory) {
		e.set.crowded.Add(1)
	}
	e.cancel(reason)
	e.drop(reason)
}

func (e *Entry) remove() bool {
	if !e.IsPending() {
		return false
	}
	e.set.mu.Lock()
	defer e.set.mu.Unlock()
	return e.set.remove(e)
}

// IsPending reports whether the connection is still in its set.
func (e *Entry) IsPending() bool { return e != nil && !e.removed.Load() }

// Received counts bytes from the client, which may drop this connection or others. It takes no
// lock once the client is admitted.
func (e *Entry) Received(bytes int) {
	if bytes == 0 || !e.IsPending() {
		return
	}
	s := e.set
	s.mu.Lock()
	if e.IsPending() {
		e.input += bytes
		s.size += inputWeight * bytes
		e.account.Set(int64(e.size()))
	}
	tooMuch := e.input > maxInput
	s.mu.Unlock()
	if tooMuch {
		e.end(errInput)
	}
	s.makeRoom()
}

// Move counts the connection for another address: the client's, once a proxy has named it.
func (e *Entry) Move(to netip.Addr) {
	if e == nil {
		return
	}
	e.set.mu.Lock()
	defer e.set.mu.Unlock()
	if e.IsPending() {
		e.set.unlink(e)
		e.set.link(e, to)
	}
}

// Admit ends the limits of a connection whose client has been let in, or that is counted elsewhere.
func (e *Entry) Admit() {
	if e.remove() && e.OnAdmit != nil {
		e.OnAdmit()
	}
}

// Remove stops counting a connection that has been closed.
func (e *Entry) Remove() { e.remove() }

// Context returns a context that also ends if the connection is dropped. A request that waits
// for its admission needs it, because what it holds is no longer counted then.
func (e *Entry) Context(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if e == nil {
		return ctx, cancel
	}
	stop := context.AfterFunc(e.dropped, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// Dropped returns a channel that is closed when the connection is dropped.
func (e *Entry) Dropped() <-chan struct{} {
	if e == nil {
		return nil
	}
	return e.dropped.Done()
}
