package events

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// Estimates in bytes, besides the text of events.
const (
	eventOverhead = 128             // of an event in the ring or the history
	bucketSize    = 256             // of a sender's rate limit
	memberSize    = MaxState + 2048 // of a participant
)

const (
	// minChargedLog is the size from which a log has an account. Most logs are smaller, and each
	// account adds to the cost of finding the largest caller.
	minChargedLog = 4 << 10
	// unknownWriter is the credential of the logs that no client has written to. They count as one
	// caller, or a tenant would be as many callers as it has rooms.
	unknownWriter = "\x00\x00logs"
)

// bufferedBytes returns the size of the events that the log can drop.
func (l *roomLog) bufferedBytes() int {
	size := l.ring.bytes + l.state.bytes
	if l.snapshot != nil {
		size += len(l.snapshot.text)
	}
	return size
}

// trim limits the ring and the history to maxBytes each. A listener that needs the dropped events
// gets a snapshot.
func (l *roomLog) trim(maxBytes int) {
	for l.ring.bytes > maxBytes {
		l.ring.drop()
	}
	if l.ring.count == 0 {
		l.ring.frames, l.ring.head = nil, 0
	}
	l.state.trimMessages(len(l.state.messages), maxBytes)
	l.snapshot = nil
}

// setWriter charges the log to a caller from now on. The last writer pays for all of it, because
// any writer can replace all of it.
func (l *roomLog) setWriter(writer fairshare.Holder) {
	if writer != l.writer && writer != (fairshare.Holder{}) {
		l.writer = writer
		l.closeAccount()
	}
}

func (l *roomLog) closeAccount() {
	l.hub.logBytes.Add(-l.account.Size())
	l.account.Close()
	l.account = nil
}

// updateAccount charges the log's current size. The caller holds l.mu.
func (l *roomLog) updateAccount() {
	ledger := l.hub.cfg.Memory
	size := int64(l.bufferedBytes() + (l.ring.count+len(l.state.messages))*eventOverhead + len(l.senders.each)*bucketSize)
	if l.gone && l.listeners == 0 {
		for _, m := range l.members {
			m.inbox.account.Close()
		}
		size = 0
	}
	if ledger == nil || size < minChargedLog {
		l.closeAccount()
		return
	}
	if l.account == nil {
		l.account = ledger.Open(memory.Owner{Holder: l.writer, Room: l.room}, memory.Events)
		l.account.OnShrink(l.shrink)
	}
	l.hub.logBytes.Add(size - l.account.Size())
	l.account.Set(size)
}

// shrink applies the log's allowance.
func (l *roomLog) shrink() {
	l.mu.Lock()
	defer l.unlock()
	if l.hub.cfg.Memory.IsNegligible(l.hub.logBytes.Load()) {
		return // it would free little, and make slow listeners ask for snapshots
	}
	if allowance := l.account.Allowance(); l.account.Size() > allowance {
		l.trim(int(allowance / 2))
		l.senders.evictIdle(time.Now())
	}
}

// chargeMember charges a participant and its inbox to the caller of its stream. The caller holds l.mu.
func (l *roomLog) chargeMember(id string, holder fairshare.Holder) {
	account := l.hub.cfg.Memory.Open(memory.Owner{Holder: holder, Room: l.room}, memory.Events)
	account.OnEnd(func() {
		l.mu.Lock()
		defer l.unlock()
		l.leave(id, CauseTimeout)
	})
	inbox := &l.members[id].inbox
	inbox.account.Close()
	inbox.account = account
	account.Set(int64(memberSize + inbox.bytes))
}

// pendingWrite is the charge for frames that are on their way to clients, who may not read them.
type pendingWrite struct {
	account *memory.Account
	aborts  map[*Listener]func() // of the listeners that are writing; guarded by the log's mutex
}

// chargeWrite charges size bytes until release is called. Listeners that give the same key share one
// charge, which the first of them pays. abort makes the write fail, and is not called after release.
// The error is memory.ErrShort.
func (l *Listener) chargeWrite(key any, size int, abort func()) (release func(), err error) {
	if size <= maxBatchBytes { // the estimate for a request covers it
		return func() {}, nil
	}
	log := l.log
	log.mu.Lock()
	defer log.mu.Unlock()
	w := log.writes[key]
	if w == nil {
		account, err := log.hub.cfg.Memory.Admit(memory.Owner{Holder: l.holder, Room: log.room}, memory.Events, int64(size))
		if err != nil {
			return nil, err
		}
		w = &pendingWrite{account: account, aborts: map[*Listener]func(){}}
		log.writes[key] = w
		account.OnEnd(func() {
			log.mu.Lock()
			defer log.mu.Unlock()
			for _, abort := range w.aborts {
				abort()
			}
		})
	}
	w.aborts[l] = abort
	return func() {
		log.mu.Lock()
		defer log.mu.Unlock()
		delete(w.aborts, l)
		if len(w.aborts) == 0 {
			w.account.Close()
			delete(log.writes, key)
		}
	}, nil
}
