package events

import (
	"fmt"
	"sync"
)

// An unknown room was not created (Config.Keep) and has no sessions. Messages may
// be sent to it, but no limit on rooms applies, so its log has a separate budget.
const (
	maxUnknownBytes     = 64 << 20 // in all logs of unknown rooms
	maxUnknownPerSender = 64       // unknown rooms in which one sender sent the first message
)

// budget tracks the bytes held by the logs of unknown rooms.
type budget struct {
	maxBytes int

	mu    sync.Mutex // guards the fields below; acquired after roomLog.mu
	bytes int
	rooms map[string]int // by sender
}

// charge is one log's share of the budget.
type charge struct {
	sender string
	bytes  int
}

// reserve admits a message to the log of an unknown room, or returns
// ErrTooManyRooms. The caller holds l.mu.
func (b *budget) reserve(l *roomLog, sender string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.bytes >= b.maxBytes:
		return fmt.Errorf("%w: messages in rooms that do not exist have reached the node's limit of %d MiB", ErrTooManyRooms, b.maxBytes>>20)
	case l.charge != nil:
		return nil
	case sender != "" && l.listeners == 0 && b.rooms[sender] >= maxUnknownPerSender:
		return fmt.Errorf("%w: one sender may write to %d rooms that do not exist", ErrTooManyRooms, maxUnknownPerSender)
	}
	b.rooms[sender]++
	l.charge = &charge{sender: sender}
	return nil
}

// update records the current size of a charged log, and releases one that is
// gone or has sessions. The caller holds l.mu.
func (b *budget) update(l *roomLog) {
	if l.gone || l.state.occupied() {
		b.release(l)
	}
	if l.charge == nil {
		return
	}
	size := l.ring.bytes + l.state.bytes
	if l.snapshot != nil {
		size += len(l.snapshot.text)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes += size - l.charge.bytes
	l.charge.bytes = size
}

// release stops charging for a log. The caller holds l.mu.
func (b *budget) release(l *roomLog) {
	if l.charge == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes -= l.charge.bytes
	if b.rooms[l.charge.sender]--; b.rooms[l.charge.sender] == 0 {
		delete(b.rooms, l.charge.sender)
	}
	l.charge = nil
}
