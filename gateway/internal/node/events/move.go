package events

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Moved is a room's log in transit from one hub to another. It is encoded as JSON.
type Moved struct {
	Room   string  `json:"room"`
	Life   string  `json:"life"`
	Seq    uint64  `json:"seq"`    // of the last event
	Events []Event `json:"events"` // the most recent, oldest first
	State  State   `json:"state"`

	Members   map[string]MovedMember `json:"members,omitempty"`   // by participant id
	Followers []string               `json:"followers,omitempty"` // see Hub.IsFollower
	Absent    map[string]Absence     `json:"absent,omitempty"`    // see Hub.Absent
}

// MovedMember is the private part of a participant in a Moved log.
type MovedMember struct {
	Credential
	Inbox []Event `json:"inbox,omitempty"` // transient events that wait for it to reconnect
}

// maxMovedInboxBytes limits the transient events in a Moved log.
const maxMovedInboxBytes = 1 << 20

// MoveOut removes the log of a room from the hub and returns it, or false if there is
// none. Its listeners receive the remaining events and are then told to reconnect. A
// client that reconnects to the new hub with its last event ID misses nothing.
func (h *Hub) MoveOut(room string) (Moved, bool) {
	l, _ := h.lockLog(room, false, 0)
	if l == nil {
		return Moved{}, false
	}
	defer l.unlock()
	m := Moved{Room: room, Life: l.life, Seq: l.seq, State: l.state.state(), Events: make([]Event, 0, l.ring.count)}
	for i := range l.ring.count {
		var e Event
		if err := json.Unmarshal(l.ring.at(i).json(), &e); err != nil {
			h.cfg.Log.Error("event could not be moved", "room", room, "err", err)
			m.Events = m.Events[:0] // a gap would go unnoticed; without events, lagging clients get a snapshot
			continue
		}
		m.Events = append(m.Events, e)
	}
	m.Members = l.movedMembers()
	m.Followers = slices.Sorted(maps.Keys(l.followers))
	m.Absent = maps.Clone(l.absent)
	l.gone, l.moved, l.observed = true, true, true
	h.remove(l)
	l.wake()
	return m, true
}

func (l *roomLog) movedMembers() map[string]MovedMember {
	members, size := make(map[string]MovedMember, len(l.members)), 0
	for id, m := range l.members {
		moved := MovedMember{Credential: m.Credential}
		// A connected participant empties its inbox before it is told to reconnect.
		if m.listener == nil && size+m.inbox.bytes <= maxMovedInboxBytes {
			size += m.inbox.bytes
			for _, q := range m.inbox.queue {
				var e Event
				if q.field == "" && json.Unmarshal(q.frame.json(), &e) == nil {
					moved.Inbox = append(moved.Inbox, e)
				}
			}
		}
		members[id] = moved
	}
	return members
}

// restoreMembers gives the participants of a moved log time to reconnect.
func (l *roomLog) restoreMembers(moved map[string]MovedMember) error {
	for id := range l.state.participants {
		l.trackMember(ParticipantJoined, id)
		l.members[id].Credential = moved[id].Credential
		for _, e := range moved[id].Inbox {
			f, err := l.transientFrame(e.Type, e.Data)
			if err != nil {
				return err
			}
			_ = l.deliver(id, f) // it fitted into the previous inbox
		}
	}
	return nil
}

// MoveIn continues a log from another hub's MoveOut. Events already published here for
// the room are appended to it.
func (h *Hub) MoveIn(m Moved) error {
	if err := m.check(); err != nil {
		return err
	}
	l := newRoomLog(h, m.Room)
	l.life, l.seq = m.Life, m.Seq
	for _, e := range m.Events {
		// Replaying the events tells whom each is about. Only a known type can be about the audience.
		data, _ := Decode(e.Type, e.Data)
		f, err := l.logFrame(e, data)
		if err != nil {
			return err
		}
		l.ring.put(f)
		switch data.(type) {
		case Session, Participant:
			l.state.apply(e, data, 0, 0)
		}
	}
	l.state.restore(m.State)
	l.followers.expect(m.Followers)
	maps.Copy(l.absent, m.Absent)
	if err := l.restoreMembers(m.Members); err != nil {
		return err
	}
	defer h.callObservers(m.Room)
	h.mu.Lock()
	early := h.logs[m.Room]
	h.logs[m.Room] = l
	h.mu.Unlock()
	if early != nil {
		return h.merge(early, l)
	}
	return nil
}

// check validates a moved log, so that listeners never see a gap in the sequence
// numbers.
func (m *Moved) check() error {
	if m.Room == "" || m.Life == "" || uint64(len(m.Events)) > m.Seq {
		return fmt.Errorf("events: invalid moved log: room %q, life %q, %d events of %d", m.Room, m.Life, len(m.Events), m.Seq)
	}
	for i, e := range m.Events {
		if want := m.Seq - uint64(len(m.Events)-1-i); e.Seq != want || e.Room != m.Room {
			return fmt.Errorf("events: the log of %s has event %d of %s, want event %d", m.Room, e.Seq, e.Room, want)
		}
	}
	return nil
}

// merge appends the events of early, a log that started before the moved log arrived,
// to that log. The listeners of early reconnect and get a snapshot.
func (h *Hub) merge(early, to *roomLog) error {
	early.mu.Lock()
	var late []Event
	for i := range early.ring.count {
		var e Event
		if err := json.Unmarshal(early.ring.at(i).json(), &e); err != nil {
			early.unlock()
			return fmt.Errorf("events: decode an event: %w", err)
		}
		late = append(late, e)
	}
	members := early.movedMembers()
	owners := slices.Collect(maps.Keys(early.followers))
	early.gone, early.moved = true, true
	early.wake()
	early.unlock()
	to.mu.Lock()
	defer to.unlock()
	to.followers.expect(owners)
	for _, e := range late {
		data, err := Decode(e.Type, e.Data)
		if err != nil {
			return err
		}
		if _, err := to.record(e.Type, data, e.Data, h.history(to.room)); err != nil { // the sink has already received it
			return err
		}
	}
	for id, moved := range members {
		if m := to.members[id]; m != nil {
			m.Credential = moved.Credential
		}
	}
	return nil
}

// Decode decodes the data of an event into the type that Publish expects. It ignores
// unknown fields, which a node of another version may send.
func Decode(t Type, text json.RawMessage) (data any, err error) {
	switch t {
	case SessionJoined, SessionLeft:
		data, err = decode[Session](text)
	case PublicationStarted, PublicationStopped, PublicationMuted:
		data, err = decode[Publication](text)
	case ParticipantJoined, ParticipantChanged, ParticipantLeft:
		data, err = decode[Participant](text)
	case ProgramChanged:
		data, err = decode[Program](text)
	case LayerChanged:
		data, err = decode[Layer](text)
	case QualityChanged:
		data, err = decode[Quality](text)
	case HealthChanged:
		data, err = decode[Verdict](text)
	case RoomChanged:
		data, err = decode[Settings](text)
	case RecordingStarted, RecordingStopped, RecordingReady, RecordingStored, RecordingFailed, RecordingDeleted:
		data, err = decode[Recording](text)
	case RecordingComposing, RecordingComposed, RecordingComposeFailed:
		data, err = decode[Composite](text)
	case SourceChanged, DestinationChanged:
		data, err = decode[Remote](text)
	case DVRChanged:
		data, err = decode[DVR](text)
	case ModeChanged, PathChanged:
		data, err = decode[PathChange](text)
	case MessageSent:
		data, err = decode[Message](text)
	default:
		err = errors.New("not a publishable event type")
	}
	if err != nil {
		return nil, fmt.Errorf("events: read %q: %w", t, err)
	}
	return data, nil
}

func decode[T any](text json.RawMessage) (T, error) {
	var data T
	err := json.Unmarshal(text, &data)
	return data, err
}

// restore rebuilds the state from a State. The positions need only keep their order and
// precede those of future events.
func (r *roomState) restore(s State) {
	*r = roomState{}
	r.sessions = make(map[string]ordered[Session], len(s.Sessions))
	for i, session := range s.Sessions {
		r.audience.addSession(session, 1)
		r.sessions[session.Session] = ordered[Session]{uint64(i), session}
	}
	r.participants = make(map[string]ordered[Participant], len(s.Participants))
	for i, p := range s.Participants {
		r.audience.addParticipant(p, 1)
		r.participants[p.Participant] = ordered[Participant]{uint64(i), p}
	}
	r.publications = make(map[string]ordered[Publication], len(s.Publications))
	for i, publication := range s.Publications {
		r.publications[publication.Publication] = ordered[Publication]{uint64(i), publication}
	}
	r.recordings = make(map[string]ordered[Recording], len(s.Recordings))
	for i, recording := range s.Recordings {
		r.recordings[recording.Recording] = ordered[Recording]{uint64(i), recording}
	}
	r.program, r.settings, r.messages = s.Program, Settings{Locked: s.Locked, WaitingRoom: s.WaitingRoom}, slices.Clone(s.Messages)
	for _, m := range r.messages {
		r.bytes += len(m.Data)
	}
}
