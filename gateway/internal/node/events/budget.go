package events

import (
	"cmp"
	"fmt"
	"sync"
	"time"
)

// An unknown room was not created (Config.Keep) and has no sessions. Messages may
// be sent to it, but no limit on rooms applies, so its log has a separate budget.
const (
	maxUnknownBytes     = 64 << 20 // in all logs of unknown rooms
	maxUnknownPerSender = 64       // unknown rooms in which one sender sent the first message
)

// budget tracks the bytes held by the logs of unknown rooms. When they reach maxBytes, the
// payer that has the most loses its buffered events.
type budget struct {
	maxBytes int

	mu    sync.Mutex // guards the fields below; acquired after roomLog.mu
	bytes int
	rooms map[string]int // by sender
	logs  map[*roomLog]*charge
}

// charge is one log's share of the budget.
type charge struct {
	sender string   // of the first event, if that was a message
	payer  limitKey // the sender or its address, or else the room
	bytes  int      // guarded by both mutexes
}

// reserve charges the log of an unknown room to a sender, unless it is charged already. The
// caller holds l.mu. For a message, it returns ErrTooManyRooms if the sender has started too
// many.
func (b *budget) reserve(l *roomLog, sender string, isMessage bool) error {
	if l.charge != nil {
		return nil
	}
	address, person := splitSender(sender)
	c := &charge{payer: cmp.Or(address, person, limitKey{roomKey, l.room})}
	if isMessage {
		c.sender = sender
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.sender != "" && l.listeners == 0 && b.rooms[sender] >= maxUnknownPerSender {
		return fmt.Errorf("%w: one sender may write to %d rooms that do not exist", ErrTooManyRooms, maxUnknownPerSender)
	}
	b.rooms[c.sender]++
	l.charge, b.logs[l] = c, c
	if l.seq == 0 {
		l.origin = originOf(sender)
	}
	return nil
}

// victim returns the largest log of the largest payer, or nil if there is memory left.
func (b *budget) victim() (log *roomLog) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytes < b.maxBytes {
		return nil
	}
	payers := map[limitKey]int{}
	for _, c := range b.logs {
		payers[c.payer] += c.bytes
	}
	most := &charge{}
	for l, c := range b.logs {
		if cmp.Or(payers[c.payer]-payers[most.payer], c.bytes-most.bytes) > 0 {
			log, most = l, c
		}
	}
	return log
}

// reclaimBytes frees memory for an event in an unknown room. It must be called without locks.
func (h *Hub) reclaimBytes() {
	for l := h.unknown.victim(); l != nil; l = h.unknown.victim() {
		l.mu.Lock()
		if l.charge != nil {
			l.trim(0)
		}
		l.unlock()
	}
}

// surplus returns the logs of the payer that has the most, without the maxUnknownPerSender
// that any sender may have.
func (b *budget) surplus() (most []*roomLog) {
	b.mu.Lock()
	defer b.mu.Unlock()
	logs := map[limitKey][]*roomLog{}
	for l, c := range b.logs {
		logs[c.payer] = append(logs[c.payer], l)
		if len(logs[c.payer]) > len(most) {
			most = logs[c.payer]
		}
	}
	return most[min(len(most), maxUnknownPerSender):]
}

// reclaimLogs removes idle logs if room needs a log and there are maxLogs: those without
// messages, and then those of the largest payer. One client could otherwise use them up, since
// each lingers. It must be called without locks.
func (h *Hub) reclaimLogs(room string, maxLogs int) {
	h.mu.Lock()
	due := h.logs[room] == nil && len(h.logs) >= maxLogs && time.Since(h.reclaimFailed) >= sweepInterval
	h.mu.Unlock()
	if !due {
		return
	}
	for _, l := range h.all() {
		if !h.keeps(l.room) {
			h.drop(l, func() bool { return l.idle() && len(l.state.messages) == 0 })
		}
	}
	enough := maxLogs - maxLogs/20 // with less space, each request could cause a search
	for _, l := range h.unknown.surplus() {
		if h.Stats().Rooms < enough {
			break
		}
		if !h.keeps(l.room) {
			h.drop(l, l.idle)
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.logs) >= enough {
		h.reclaimFailed = time.Now()
	}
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
	size := l.bufferedBytes()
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
	b.rooms[l.charge.sender]--
	if b.rooms[l.charge.sender] == 0 {
		delete(b.rooms, l.charge.sender)
	}
	delete(b.logs, l)
	l.charge = nil
}
