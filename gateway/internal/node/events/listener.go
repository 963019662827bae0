package events

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// Listener is a client's position in a room's log. Only Close may be called
// concurrently with other methods.
type Listener struct {
	log           *roomLog
	needsSnapshot bool
	seq           uint64 // of the last event returned by Take
	once          sync.Once
	holder        fairshare.Holder
	owner         string // see ListenOptions

	participant string    // its id, or ""
	expires     time.Time // see Join
	moderator   bool
	mail        chan struct{} // signals a change of the fields below; nil if it receives no notices

	viewer   *Viewer // nil if nothing is hidden from it
	unlisted int     // the number of hidden people that it was last sent; -1 before the first
	counted  uint64  // the log's countVersion then

	// The log's mutex guards these fields.
	welcome *frame // precedes all other events
	inbox   *inbox
	lastSeq uint64 // if not 0, the stream ends with this event
}

// ListenOptions selects what a listener receives.
type ListenOptions struct {
	LastID    string  // see Hub.Listen
	Owner     string  // as in Credential; see Hub.IsFollower
	Transient bool    // it receives notices; implied by Join
	Moderator bool    // it receives the notices for moderators
	Join      *Join   // it belongs to a participant
	Viewer    *Viewer // the audience is hidden from it, so that its sequence numbers have gaps

	// Holder is set by the node. Its type is internal, so other programs leave it zero.
	Holder fairshare.Holder
}

// Batch holds the events that a listener should send next.
type Batch struct {
	frames []*frame
	// Ended is true if the log has ended and no events follow.
	Ended bool
	// Moved is true if the log continues in another hub, so that the client must
	// reconnect.
	Moved bool
	// More is closed when Take should be called again. It is nil if more events may be
	// available now.
	More <-chan struct{}

	dismissed bool // the participant has left, or has opened another stream
	advanced  bool // the listener has passed logged events, which may all be hidden from it
}

// Limits of the logged events in a Batch, which a client that does not read keeps in memory. A
// single event may be larger.
const (
	maxBatch      = 256
	maxBatchBytes = 32 << 10
)

// Listen returns a listener, which the caller must close. lastID is the ID or the
// sequence number of the last event that the client received, and the listener resumes
// after it. If lastID is empty or resuming is no longer possible, the listener starts
// with a snapshot. The error is ErrTooManyListeners, ErrTooManyRooms or ErrClosed.
func (h *Hub) Listen(room, lastID string) (*Listener, error) {
	return h.ListenWith(room, ListenOptions{LastID: lastID})
}

// ListenWith is like Listen. With a Join, the error may also be a *DraftError,
// ErrTooManyParticipants or ErrTooManyMessages.
func (h *Hub) ListenWith(room string, o ListenOptions) (*Listener, error) {
	created, maxLogs := h.keeps(room), h.cfg.MaxRooms
	if created {
		maxLogs = math.MaxInt
	}
	h.reclaimBytes()
	h.reclaimLogs(room, maxLogs)
	l, err := h.lockLog(room, true, maxLogs)
	if err != nil {
		h.refused.Add(1)
		return nil, err
	}
	defer l.unlock()
	if l.listeners >= h.cfg.MaxListeners {
		h.refused.Add(1)
		return nil, ErrTooManyListeners
	}
	if !h.addListener() {
		return nil, ErrClosed
	}
	seq, ok := l.parseLastID(o.LastID)
	listener := &Listener{log: l, needsSnapshot: !ok, seq: seq, moderator: o.Moderator, holder: o.Holder, owner: o.Owner, viewer: o.Viewer, unlisted: -1}
	if o.Join != nil {
		if err := l.join(listener, *o.Join, created); err != nil {
			h.wg.Done()
			h.refused.Add(1)
			return nil, err
		}
	}
	if o.Transient || o.Join != nil {
		l.addTransient(listener)
	}
	l.followers.connect(o.Owner)
	l.listeners++
	h.listeners.Add(1)
	return listener, nil
}

// addListener registers a listener for Wait. It returns false if the hub is closed.
func (h *Hub) addListener() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return false
	}
	h.wg.Add(1)
	return true
}

// Close releases the listener. It may be called more than once.
func (l *Listener) Close() {
	l.once.Do(func() {
		l.log.mu.Lock()
		l.log.listeners--
		l.log.active = time.Now()
		l.log.removeTransient(l)
		l.log.followers.disconnect(l.owner, l.log.hub.cfg.MaxListeners)
		if m := l.log.members[l.participant]; m != nil && m.listener == l {
			m.listener, m.leaveBy = nil, time.Now().Add(reconnectGrace)
		}
		l.log.unlock()
		l.setAbort(nil)
		l.log.hub.listeners.Add(-1)
		l.log.hub.wg.Done()
	})
}

// wake makes the listener's pump call Take.
func (l *Listener) wake() {
	select {
	case l.mail <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// isDismissed reports whether the listener's last event is known.
func (l *Listener) isDismissed() bool {
	l.log.mu.Lock()
	defer l.log.mu.Unlock()
	return l.lastSeq > 0
}

// setAbort sets the function that disconnects a client that does not read. A nil f
// removes it.
func (l *Listener) setAbort(f func()) {
	h := l.log.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if f == nil {
		delete(h.aborts, l)
	} else {
		h.aborts[l] = f
	}
}

// Closing returns a channel that is closed when the hub is closed.
func (l *Listener) Closing() <-chan struct{} { return l.log.hub.closing }

// Take returns the events since the previous call, or a snapshot. It does not wait for events.
func (l *Listener) Take() (Batch, error) {
	if b, ok := l.takeBuffered(); ok {
		return b, nil
	}
	return l.takeSnapshot()
}

// takeBuffered returns false if the listener needs a snapshot.
func (l *Listener) takeBuffered() (Batch, bool) {
	if l.needsSnapshot {
		return Batch{}, false
	}
	log := l.log
	log.mu.Lock()
	defer log.mu.Unlock()
	frames, all := log.ring.from(l.seq, log.seq, maxBatch)
	if !all {
		return Batch{}, false
	}
	size := 0
	for i, f := range frames {
		size += len(f.text)
		if i > 0 && size > maxBatchBytes {
			frames = slices.Delete(frames, i, len(frames))
			break
		}
	}
	return l.advance(frames), true
}

func (l *Listener) takeSnapshot() (Batch, error) {
	log := l.log
	// Encoding takes several times a snapshot's size, so listeners that arrive together take turns.
	log.encoding.Lock()
	defer log.encoding.Unlock()
	log.mu.Lock()
	if l.lastSeq > 0 { // a snapshot would show the room after the participant left
		log.mu.Unlock()
		return Batch{dismissed: true}, nil
	}
	seq, missed := log.seq, uint64(0)
	if log.gone && !log.moved && seq > 0 {
		seq-- // RoomEnded is still delivered after the snapshot
	}
	if !l.needsSnapshot {
		missed = seq - l.seq
	}
	isShared := missed == 0 && l.viewer == nil
	if f := log.snapshot; f != nil && isShared && log.isRecent(f) {
		defer log.mu.Unlock()
		log.hub.snapshots.Add(1)
		return l.advance([]*frame{f}), nil
	}
	// Encoding a large state is slow, so do it without the lock.
	state, fields := l.visibleState()
	version := log.keptVersion
	log.mu.Unlock()
	f, err := newSnapshot(log, seq, state, fields, missed)
	if err != nil {
		return Batch{}, err
	}
	log.hub.snapshots.Add(1)
	log.hub.missed.Add(missed)
	log.mu.Lock()
	defer log.mu.Unlock()
	if isShared && version == log.keptVersion && (log.snapshot == nil || log.snapshot.seq < seq) {
		log.snapshot = f
		log.updateAccount()
	}
	return l.advance([]*frame{f}), nil
}

// advance moves the listener past frames and returns them as a Batch. The caller must
// hold the log's mutex.
func (l *Listener) advance(frames []*frame) Batch {
	if l.lastSeq > 0 {
		frames = slices.DeleteFunc(frames, func(f *frame) bool { return f.seq > l.lastSeq })
	}
	if n := len(frames); n > 0 {
		l.seq, l.needsSnapshot = frames[n-1].seq, false
	}
	b := Batch{advanced: len(frames) > 0}
	b.frames = l.appendCount(l.inbox.merge(l.visible(frames), l.seq))
	if l.welcome != nil {
		b.frames, l.welcome = slices.Insert(b.frames, 0, l.welcome), nil
	}
	switch {
	case l.lastSeq > 0 && l.seq >= l.lastSeq:
		b.dismissed = true
	case l.seq < l.log.seq:
	case l.log.moved:
		b.Moved = true
	case l.log.gone:
		b.Ended = true
	default:
		b.More = l.log.wait()
	}
	return b
}

// newSnapshot encodes a snapshot. fields is the result of snapshotFields.
func newSnapshot(log *roomLog, seq uint64, state State, fields []byte, missed uint64) (*frame, error) {
	data, err := jsonbody.Marshal(Beginning{State: state, Life: log.life, Missed: missed})
	if err != nil {
		return nil, fmt.Errorf("events: encode a snapshot: %w", err)
	}
	data = append(append(data[:len(data)-1], fields...), '}')
	return newFrame(log.life, Event{Seq: seq, Time: Time(time.Now()), Room: log.room, Type: Snapshot, Data: data})
}
