// Package memory charges everything that a caller can grow to that caller, in one ledger for
// the node.
//
// Nothing is limited while there is enough memory. When it is short, the largest caller gives
// way in steps: its caches, windows and queues shrink, and its new work is refused. Its sessions
// end only after the caches and queues of the other callers have shrunk too (ADR 92).
package memory

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// ErrShort refuses the new work of a caller that has to give way.
var ErrShort = errors.New("the node is short of memory, and this client or room uses the most")

// Use says what memory is held for.
type Use uint8

// Values of Use.
const (
	HTTP        Use = iota // connections and requests
	Connections            // of other protocols, before they are admitted
	Sessions               // what a session holds whatever its media
	Frames                 // incoming frames that are incomplete or waiting
	Packets                // the retransmission rings and keyframe caches of tracks
	Queues                 // media that waits for an output
	HLS                    // windows and caches
	Events                 // room logs, participants, and events on their way to clients
	Processes              // the resident memory of child processes; all other uses are heap
	uses
)

// isAdmitted reports whether a use belongs to work that has passed admission.
func (u Use) isAdmitted() bool { return u != HTTP && u != Connections }

// String returns the use's name in metrics.
func (u Use) String() string {
	return [uses]string{"http", "connections", "sessions", "frames", "packets", "queues", "hls", "events", "processes"}[u]
}

// Owner says who is charged. Empty fields are unknown.
type Owner struct {
	Holder fairshare.Holder
	Room   string
}

// Config configures a Ledger.
type Config struct {
	// Limits returns the node's limits, which may change while it runs.
	Limits func() Limits
	// Measure returns how close the process is to its limit. It may be nil.
	Measure func() Pressure
	Log     *slog.Logger
}

// Ledger holds the accounts of a node. It is safe for concurrent use. A nil Ledger returns nil
// accounts.
type Ledger struct {
	cfg  Config
	wake chan struct{} // wakes Run; capacity 1

	heap, processes atomic.Int64 // bytes
	unadmitted      atomic.Int64 // the part of heap for HTTP and Connections
	processWeight   atomic.Int64 // see Limits.processWeight
	limit           atomic.Int64 // of load
	processLimit    atomic.Int64 // Limits.Process
	wakeAt          atomic.Int64 // the load beyond which a charge wakes Run

	mu        sync.Mutex                       // guards the fields below, and those of accounts that say so
	rooms     map[string]map[*Account]struct{} // the open accounts, without their parts
	count     int                              // of those accounts
	limited   map[*Account]struct{}            // accounts and parts with an allowance
	pressure  Pressure
	largest   caller           // when memory was last short
	audiences map[string]int64 // their bytes for Sessions then
	ranked    time.Time        // when largest was found
	uncrowded map[string]int64 // and for Queues too, when the load was last below crowdedAt; nil unless memory is short
	fullSince time.Time        // when admitted work began to exceed the limit; zero while it does not
	overSince time.Time        // the same for the whole load
	refused   uint64
	ended     uint64
}

// New returns an empty Ledger. Callers give way only while Run runs.
func New(cfg Config) *Ledger {
	l := &Ledger{cfg: cfg, wake: make(chan struct{}, 1), rooms: map[string]map[*Account]struct{}{}, limited: map[*Account]struct{}{}}
	l.readLimits()
	l.wakeAt.Store(l.shortAt())
	return l
}

func (l *Ledger) readLimits() {
	limits := l.cfg.Limits()
	l.limit.Store(limits.ledger())
	l.processLimit.Store(limits.Process)
	l.processWeight.Store(limits.processWeight())
}

// ProcessLimit returns the current Limits.Process.
func (l *Ledger) ProcessLimit() int64 { return l.processLimit.Load() }

// Spare returns how many more bytes can be charged until a percentage of the limit is in use, which
// may be negative. It takes no lock.
func (l *Ledger) Spare(percent int64) int64 {
	if l == nil {
		return unlimited / 2 // leaves room for adding a size
	}
	return l.limit.Load()*percent/100 - l.load()
}

// weigh converts the bytes of child processes to the bytes of heap that are as scarce.
func (l *Ledger) weigh(processes int64) int64 { return processes * l.processWeight.Load() / weightUnit }

// load returns the weighted sum of all accounts.
func (l *Ledger) load() int64 { return l.heap.Load() + l.weigh(l.processes.Load()) }

// isFull reports whether admitted work exceeds the limit.
func (l *Ledger) isFull() bool { return l.load()-l.unadmitted.Load() > l.limit.Load() }

// shortAt returns the load beyond which memory is short. The rest is kept for other callers.
func (l *Ledger) shortAt() int64 { return l.limit.Load() / 5 * 4 }

// add changes the totals, and wakes Run if callers may have to give way.
func (l *Ledger) add(use Use, change int64) {
	if use == Processes {
		l.processes.Add(change)
	} else {
		l.heap.Add(change)
	}
	if !use.isAdmitted() {
		l.unadmitted.Add(change)
	}
	if change > 0 && l.load() > l.wakeAt.Load() {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// Open returns an empty account.
func (l *Ledger) Open(owner Owner, use Use) *Account { return l.open(owner, use, false) }

// OpenRoom returns an empty account for an output that grows with a room's media. It counts for
// the room's largest publisher, or for the last one if the room has none.
func (l *Ledger) OpenRoom(room string, use Use) *Account { return l.open(Owner{Room: room}, use, true) }

func (l *Ledger) open(owner Owner, use Use, ofRoom bool) *Account {
	if l == nil {
		return nil
	}
	a := &Account{ledger: l, use: use, owner: owner, ofRoom: ofRoom}
	a.root = a
	a.allowance.Store(unlimited)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rooms[owner.Room] == nil {
		l.rooms[owner.Room] = map[*Account]struct{}{}
	}
	l.rooms[owner.Room][a] = struct{}{}
	l.count++
	if ofRoom {
		attribute(l.rooms[owner.Room])
	}
	return a
}

// Admit opens an account for new work and charges size bytes to it. It returns ErrShort if the
// owner has to give way.
func (l *Ledger) Admit(owner Owner, use Use, size int64) (*Account, error) {
	a := l.Open(owner, use)
	a.Add(size)
	if err := a.Check(); err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

// attribute gives a room's outputs the holder of its largest publisher. Ledger.mu is held.
func attribute(room map[*Account]struct{}) {
	var publisher *Account
	var most int64
	for a := range room {
		if media := a.sum(Frames) + a.sum(Packets); !a.ofRoom && media > most {
			publisher, most = a, media
		}
	}
	for a := range room {
		if a.ofRoom && publisher != nil {
			a.owner.Holder = publisher.owner.Holder
		}
	}
}
