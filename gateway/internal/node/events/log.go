package events

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// roomLog is the log of one lifetime of a room.
type roomLog struct {
	hub  *Hub
	room string
	life string // distinguishes this log from those of other rooms with the same name

	encoding sync.Mutex // held while a snapshot is made; acquired before mu

	mu        sync.Mutex // guards the fields below
	gone      bool       // removed from the Hub; callers must look the room up again
	moved     bool       // continues in another hub, or in another log of this one
	endReason bool       // RoomEnded follows once the room is empty, or at endBy
	endBy     time.Time
	active    time.Time // time of the last event or listener

	seq       uint64 // of the last event
	ring      ring   // the most recent events
	state     roomState
	snapshot  *frame // cached for new listeners; see isRecent
	changed   chan struct{}
	listeners int
	senders   senderLimiter
	charge    *charge // nil unless the log counts against Hub.unknown
	origin    string  // see Event.Origin

	account *memory.Account       // nil while the log is small
	writer  fairshare.Holder      // pays for account
	writes  map[any]*pendingWrite // see chargeWrite

	members     map[string]*member // by participant id
	followers   followers
	absent      absences
	restored    map[string]bool        // publications from Hub.Restore that have had no media since, by name
	transient   map[*Listener]struct{} // the listeners that receive notices
	kept        map[string]kept        // by Notice.Field
	keptVersion uint64                 // counts the changes of kept
	observed    bool                   // unlock must call the hub's observers

	countVersion uint64 // see announceCount; never 0
}

func newRoomLog(h *Hub, room string) *roomLog {
	return &roomLog{
		hub: h, room: room, life: newLife(), active: time.Now(),
		ring:    ring{maxEvents: h.cfg.MaxEvents, maxBytes: h.cfg.MaxBytes},
		members: map[string]*member{}, followers: followers{}, absent: absences{}, transient: map[*Listener]struct{}{}, kept: map[string]kept{},
		writer: fairshare.Holder{Credential: unknownWriter}, writes: map[any]*pendingWrite{}, countVersion: 1,
	}
}

func newLife() string { return strings.ToLower(rand.Text()[:8]) }

// unlock unlocks the log, passes its new events to the sink and calls the observers.
func (l *roomLog) unlock() {
	l.hub.unknown.update(l)
	l.updateAccount()
	observed := l.observed
	l.observed = false
	l.mu.Unlock()
	l.hub.sink.Drain()
	if observed {
		l.hub.callObservers(l.room)
	}
}

// idle reports whether the log is still in the hub but has no listeners,
// participants, sessions or publications.
func (l *roomLog) idle() bool {
	return !l.gone && l.listeners == 0 && len(l.members) == 0 && !l.state.occupied()
}

// put adds an event and queues it for the sink. It returns the zero Event if the event
// contradicts the state.
func (l *roomLog) put(t Type, data any, text json.RawMessage, history int) (Event, error) {
	if session, ok := data.(Session); ok && t == SessionLeft {
		if err := l.stopPublication(session); err != nil {
			return Event{}, err
		}
	}
	if p, ok := data.(Publication); ok && t == PublicationStarted {
		if hasStarted, err := l.startRestored(p); hasStarted || err != nil {
			return Event{}, err
		}
	}
	e, err := l.record(t, data, text, history)
	if err == nil && e.Seq > 0 {
		l.updateOrigin(t, data)
		sunk := e
		sunk.Origin = l.origin
		l.hub.sink.Put(sunk)
	}
	return e, err
}

// stopPublication stops the publication of a session that is leaving. The two events
// come from different goroutines, and the session's may arrive first.
func (l *roomLog) stopPublication(session Session) error {
	p, in := l.state.publications[session.Publication]
	if !in || p.value.Session != session.Session {
		return nil
	}
	return l.putStopped(p.value)
}

// record is like put but does not queue the event for the sink.
func (l *roomLog) record(t Type, data any, text json.RawMessage, history int) (Event, error) {
	if !l.state.isConsistent(t, data) {
		return Event{}, nil
	}
	e := Event{Seq: l.seq + 1, Time: Time(time.Now()), Room: l.room, Type: t, Data: text}
	f, err := l.logFrame(e, data)
	if err != nil {
		return Event{}, err
	}
	l.seq = e.Seq
	l.active = time.Time(e.Time)
	l.ring.put(f)
	l.state.apply(e, data, history, l.hub.cfg.MaxBytes)
	if !l.state.settings.Locked {
		clear(l.absent)
	}
	if p, ok := data.(Participant); ok {
		l.trackMember(t, p.Participant)
	}
	if p, ok := data.(Publication); ok && t == PublicationStopped {
		delete(l.restored, p.Publication)
	}
	l.observed = l.observed || t != MessageSent && t != LayerChanged && t != QualityChanged
	l.hub.events.Add(1)
	if t == MessageSent {
		l.hub.messages.Add(1)
	}
	l.wake()
	return e, nil
}

// finish removes the log from the hub. It first adds RoomEnded, unless the log is empty
// and End was not called.
func (l *roomLog) finish() {
	if l.seq > 0 || l.endReason {
		_, _ = l.put(RoomEnded, nil, json.RawMessage("{}"), 0) // encoding this event cannot fail
	}
	l.gone = true
	l.hub.remove(l)
	l.wake()
}

// snapshotBytesPerEvent sets how stale a cached snapshot may be: by one event for each
// this many bytes of its size. When thousands of clients join, each causing an event,
// the state is then not encoded again for each of them, nor kept in memory for each
// slow one.
const snapshotBytesPerEvent = 4 << 10

// isRecent reports whether a cached snapshot can serve a new listener, which requires
// that the events since are few and still buffered.
func (l *roomLog) isRecent(f *frame) bool {
	since := l.seq - f.seq
	return since <= uint64(len(f.text)/snapshotBytesPerEvent) && since <= uint64(l.ring.count)
}

// wake wakes all waiting listeners.
func (l *roomLog) wake() {
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// wait returns a channel that is closed at the next change of the log.
func (l *roomLog) wait() <-chan struct{} {
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return l.changed
}

// frame is an event that is encoded once and shared by all listeners.
type frame struct {
	seq  uint64
	text []byte // in the format of server-sent events
	from int    // offset of the JSON in text, which ends with two newlines
	kind Type

	subject *subject // nil unless it is hidden from viewers
}

// newFrame encodes an event. Compact JSON contains no newlines, so it fits on one data
// line.
func newFrame(life string, e Event) (*frame, error) {
	text, err := jsonbody.Marshal(e)
	if err != nil {
		return nil, fmt.Errorf("events: encode an event: %w", err)
	}
	var b bytes.Buffer
	b.Grow(len(text) + 64)
	fmt.Fprintf(&b, "id: %s-%d\nevent: %s\ndata: ", life, e.Seq, e.Type)
	from := b.Len()
	b.Write(text)
	b.WriteString("\n\n")
	return &frame{seq: e.Seq, text: b.Bytes(), from: from, kind: e.Type}, nil
}

// logFrame encodes an event for the ring. The state does not have the event yet.
func (l *roomLog) logFrame(e Event, data any) (*frame, error) {
	f, err := newFrame(l.life, e)
	if err != nil {
		return nil, err
	}
	f.subject, err = l.subjectOf(e, data)
	return f, err
}

// json returns the event's JSON without the SSE framing.
func (f *frame) json() []byte { return f.text[f.from : len(f.text)-2] }

// parseLastID parses the ID of the last event that a client received. It returns false
// if the ID is invalid or belongs to another log, in which case the client needs a
// snapshot.
func (l *roomLog) parseLastID(lastID string) (seq uint64, ok bool) {
	number := lastID
	if life, rest, found := strings.Cut(lastID, "-"); found {
		if life != l.life {
			return 0, false
		}
		number = rest
	}
	seq, err := strconv.ParseUint(number, 10, 64)
	return seq, err == nil && seq <= l.seq
}

// ring buffers the most recent frames, limited by count and by bytes.
type ring struct {
	maxEvents, maxBytes int

	frames []*frame // the oldest at head
	head   int
	count  int
	bytes  int
}

func (r *ring) put(f *frame) {
	if r.count == len(r.frames) && r.count < r.maxEvents {
		r.grow()
	}
	if r.count == len(r.frames) {
		r.drop()
	}
	r.frames[(r.head+r.count)%len(r.frames)] = f
	r.count++
	r.bytes += len(f.text)
	for r.bytes > r.maxBytes && r.count > 1 {
		r.drop()
	}
}

// grow doubles the capacity. The ring starts small because most rooms have few events.
func (r *ring) grow() {
	frames := make([]*frame, min(r.maxEvents, max(16, 2*len(r.frames))))
	for i := range r.count {
		frames[i] = r.at(i)
	}
	r.frames, r.head = frames, 0
}

func (r *ring) drop() {
	r.bytes -= len(r.frames[r.head].text)
	r.frames[r.head] = nil
	r.head = (r.head + 1) % len(r.frames)
	r.count--
}

// at returns the ith oldest frame.
func (r *ring) at(i int) *frame { return r.frames[(r.head+i)%len(r.frames)] }

// from returns up to n frames that follow seq, where last is the newest frame's number.
// It returns false if some of them are no longer buffered.
func (r *ring) from(seq, last uint64, n int) ([]*frame, bool) {
	behind := last - seq
	if behind > uint64(r.count) {
		return nil, false
	}
	n = min(n, int(behind))
	frames := make([]*frame, n)
	for i := range n {
		frames[i] = r.at(r.count - int(behind) + i)
	}
	return frames, true
}
