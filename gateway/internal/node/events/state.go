package events

import (
	"cmp"
	"maps"
	"slices"
)

// startsLog reports whether an event of this type can start a log. The other types
// describe changes to something that already exists.
func (t Type) startsLog() bool {
	switch t {
	case SessionJoined, PublicationStarted, MessageSent, RoomChanged:
		return true
	default:
		return false
	}
}

// Lasts reports whether the type describes something that outlives its room, namely a
// recording. Such an event can start a log, but unlike other events that can, it does
// not cut short the log of a room that is ending.
func (t Type) Lasts() bool {
	switch t {
	case RecordingStarted, RecordingStopped, RecordingReady, RecordingStored, RecordingFailed, RecordingDeleted,
		RecordingComposing, RecordingComposed, RecordingComposeFailed:
		return true
	default:
		return false
	}
}

// roomState is the mutable form of State. It uses maps because a room can have
// thousands of viewers, who may all leave at once.
type roomState struct {
	sessions     map[string]ordered[Session]     // by id
	participants map[string]ordered[Participant] // by id
	publications map[string]ordered[Publication] // by name
	recordings   map[string]ordered[Recording]   // running recordings, by id
	audience     audience
	program      *string
	settings     Settings
	messages     []Event
	bytes        int    // of the messages
	forgotten    uint64 // Seq of the latest message that was removed from the history
}

// ordered is a value with its position in a list.
type ordered[T any] struct {
	seq   uint64 // Seq of the event that added it
	value T
}

// occupied reports whether the room has any sessions or publications.
func (r *roomState) occupied() bool { return len(r.sessions) > 0 || len(r.publications) > 0 }

// isConsistent reports whether an event is consistent with the sessions and
// publications in the room.
func (r *roomState) isConsistent(t Type, data any) bool {
	switch d := data.(type) {
	case Session:
		_, in := r.sessions[d.Session]
		return in == (t == SessionLeft)
	case Participant:
		_, in := r.participants[d.Participant]
		return in == (t != ParticipantJoined)
	case Publication:
		p, in := r.publications[d.Publication]
		return t == PublicationStarted || in && p.value.Session == d.Session
	case Layer:
		_, in := r.sessions[d.Session]
		return in
	case Quality:
		_, in := r.sessions[d.Session]
		return in
	default:
		return true
	}
}

// apply updates the state with a consistent event.
func (r *roomState) apply(e Event, data any, history, maxBytes int) {
	if e.Type == RoomEnded {
		*r = roomState{}
	}
	switch d := data.(type) {
	case Session:
		if old, in := r.sessions[d.Session]; in {
			r.audience.addSession(old.value, -1)
		}
		if e.Type == SessionLeft {
			delete(r.sessions, d.Session)
			return
		}
		if r.sessions == nil {
			r.sessions = make(map[string]ordered[Session])
		}
		r.sessions[d.Session] = ordered[Session]{e.Seq, d}
		r.audience.addSession(d, 1)
	case Participant:
		r.applyParticipant(e, d)
	case Publication:
		r.applyPublication(e, d)
	case Recording:
		if e.Type != RecordingStarted {
			delete(r.recordings, d.Recording)
			return
		}
		if r.recordings == nil {
			r.recordings = make(map[string]ordered[Recording])
		}
		r.recordings[d.Recording] = ordered[Recording]{e.Seq, d}
	case Program:
		r.program = d.Publication
	case Settings:
		r.settings = d
	case Message:
		r.addMessage(e, history, maxBytes)
	}
}

func (r *roomState) applyParticipant(e Event, d Participant) {
	position := e.Seq
	if old, in := r.participants[d.Participant]; in {
		position = old.seq
		r.audience.addParticipant(old.value, -1)
	}
	if e.Type == ParticipantLeft {
		delete(r.participants, d.Participant)
		return
	}
	if r.participants == nil {
		r.participants = make(map[string]ordered[Participant])
	}
	r.participants[d.Participant] = ordered[Participant]{position, d}
	r.audience.addParticipant(d, 1)
}

func (r *roomState) applyPublication(e Event, d Publication) {
	switch e.Type {
	case PublicationStopped:
		delete(r.publications, d.Publication)
	case PublicationMuted:
		p := r.publications[d.Publication]
		p.value.Muted = d.Muted
		r.publications[d.Publication] = p
	default:
		if r.publications == nil {
			r.publications = make(map[string]ordered[Publication])
		}
		r.publications[d.Publication] = ordered[Publication]{e.Seq, d}
	}
}

// addMessage appends a message and trims the history to its limits.
func (r *roomState) addMessage(e Event, history, maxBytes int) {
	r.messages = append(r.messages, e)
	r.bytes += len(e.Data)
	r.trimMessages(history, maxBytes)
}

func (r *roomState) trimMessages(history, maxBytes int) {
	for len(r.messages) > max(0, history) || r.bytes > maxBytes {
		r.bytes -= len(r.messages[0].Data)
		r.forgotten = r.messages[0].Seq
		r.messages[0] = Event{}
		r.messages = r.messages[1:]
	}
}

// state returns a copy in the form of the API.
func (r *roomState) state() State {
	return State{
		Sessions: inOrder(r.sessions), Participants: inOrder(r.participants), Publications: inOrder(r.publications),
		Program: r.program, Locked: r.settings.Locked, WaitingRoom: r.settings.WaitingRoom,
		Recordings: inOrder(r.recordings), Messages: append([]Event{}, r.messages...),
	}
}

func inOrder[T any](m map[string]ordered[T]) []T {
	sorted := slices.SortedFunc(maps.Values(m), func(a, b ordered[T]) int { return cmp.Compare(a.seq, b.seq) })
	out := make([]T, len(sorted))
	for i, p := range sorted {
		out[i] = p.value
	}
	return out
}
