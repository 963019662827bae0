package events

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// Notice is a transient event: it has no sequence number, and reaches neither the log nor
// the sink. Only participants and listeners that asked for transient events receive it,
// because other clients may rely on consecutive numbers.
type Notice struct {
	Type Type
	Data any // encoded as a JSON object

	To         string // if set, only this participant receives the notice
	Moderators bool   // only moderators receive the notice

	// Field, if set, keeps the notice until the next one with that Field, and repeats it
	// to each new listener. A notice that equals the kept one is not sent. Unless
	// Moderators is set, snapshots have a field of this name. Kept notices do not move
	// with the log. Field does not apply together with To.
	Field string
	Value any // of the snapshot's field; nil means Data
}

// kept is the latest notice with a Field.
type kept struct {
	frame       *frame
	data, value json.RawMessage
	moderators  bool
}

// Notify sends a notice. It never waits for a client. With Notice.To, the error may be
// ErrNoParticipant or ErrTooManyMessages.
func (h *Hub) Notify(room string, n Notice) error {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		if n.To != "" {
			return ErrNoParticipant
		}
		return nil
	}
	defer l.unlock()
	f, err := l.transientFrame(n.Type, n.Data)
	if err != nil {
		return err
	}
	if n.To != "" {
		return l.deliver(n.To, f)
	}
	if n.Field != "" {
		if changed, err := l.keep(n, f); !changed {
			return err
		}
	}
	for listener := range l.transient {
		if !n.Moderators || listener.moderator {
			listener.inbox.put(queued{f, l.seq, n.Field}) // a client that is this far behind loses it
			listener.wake()
		}
	}
	return nil
}

// keep stores a notice and reports whether it differs from the previous one.
func (l *roomLog) keep(n Notice, f *frame) (changed bool, err error) {
	k := kept{frame: f, moderators: n.Moderators}
	k.data, err = jsonbody.Marshal(n.Data)
	if err != nil {
		return false, fmt.Errorf("events: encode a notice: %w", err)
	}
	k.value = k.data
	if n.Value != nil {
		k.value, err = jsonbody.Marshal(n.Value)
		if err != nil {
			return false, fmt.Errorf("events: encode a notice: %w", err)
		}
	}
	if old := l.kept[n.Field]; bytes.Equal(old.data, k.data) && bytes.Equal(old.value, k.value) {
		return false, nil
	}
	l.kept[n.Field] = k
	l.keptVersion++
	l.snapshot = nil
	return true, nil
}

// snapshotFields returns the kept values as JSON members, each after a comma.
func (l *roomLog) snapshotFields() (text []byte) {
	for _, field := range slices.Sorted(maps.Keys(l.kept)) {
		if k := l.kept[field]; !k.moderators {
			text = fmt.Appendf(text, ",%q:%s", field, k.value)
		}
	}
	return text
}

// deliver queues a frame for one participant.
func (l *roomLog) deliver(to string, f *frame) error {
	m := l.members[to]
	if m == nil {
		return ErrNoParticipant
	}
	if !m.inbox.put(queued{frame: f, after: l.seq}) {
		return fmt.Errorf("%w: the addressee does not read them", ErrTooManyMessages)
	}
	if m.listener != nil {
		m.listener.wake()
	}
	return nil
}

// transientFrame encodes an event without a sequence number. It has no ID either, so that
// an EventSource keeps that of the last logged event.
func (l *roomLog) transientFrame(t Type, data any) (*frame, error) {
	text, err := jsonbody.Marshal(struct {
		Time Time   `json:"time"`
		Room string `json:"room"`
		Type Type   `json:"type"`
		Data any    `json:"data"`
	}{Time(time.Now()), l.room, t, data})
	if err != nil {
		return nil, fmt.Errorf("events: encode a notice: %w", err)
	}
	head := fmt.Appendf(nil, "event: %s\ndata: ", t)
	return &frame{text: slices.Concat(head, text, []byte("\n\n")), from: len(head), kind: t}, nil
}

// addTransient lets a listener receive notices, starting with the kept ones.
func (l *roomLog) addTransient(listener *Listener) {
	if listener.inbox == nil {
		listener.inbox = &inbox{}
	}
	listener.mail = make(chan struct{}, 1)
	l.transient[listener] = struct{}{}
	l.observed = l.observed || len(l.transient) == 1
	// A participant's inbox may hold notices for grants that it no longer has.
	listener.inbox.remove(func(q queued) bool { return q.field != "" })
	for field, k := range l.kept {
		if !k.moderators || listener.moderator {
			listener.inbox.put(queued{k.frame, l.seq, field})
		}
	}
}

func (l *roomLog) removeTransient(listener *Listener) {
	if _, in := l.transient[listener]; in {
		delete(l.transient, listener)
		l.observed = l.observed || len(l.transient) == 0
	}
}

// HasTransientListeners reports whether any listener of the room receives notices.
func (h *Hub) HasTransientListeners(room string) bool {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return false
	}
	defer l.unlock()
	return len(l.transient) > 0
}

// Observe registers a function that is called after a room's State has changed other than
// by a message, after HasTransientListeners has changed, and after its log has moved or
// ended. It is called without locks, possibly concurrently, and must not block.
func (h *Hub) Observe(f func(room string)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.observers = append(h.observers, f)
}

func (h *Hub) callObservers(room string) {
	h.mu.Lock()
	observers := h.observers
	h.mu.Unlock()
	for _, f := range observers {
		f(room)
	}
}
