package events

import (
	"encoding/json"
	"time"
)

// Type is the type of an event, as named in the control API.
type Type string

// Event types, with the Go type of their data.
const (
	SessionJoined      Type = "session.joined"      // data: Session; sent with the 201 response
	SessionLeft        Type = "session.left"        // data: Session with Cause
	PublicationStarted Type = "publication.started" // data: Publication; sent with the first media
	PublicationStopped Type = "publication.stopped" // data: Publication
	PublicationMuted   Type = "publication.muted"   // data: Publication, with the new Muted
	ProgramChanged     Type = "program.changed"     // data: Program
	LayerChanged       Type = "layer.changed"       // data: Layer
	QualityChanged     Type = "quality.changed"     // data: Quality
	HealthChanged      Type = "health.changed"      // data: Verdict
	RoomChanged        Type = "room.changed"        // data: Settings; the lock or the waiting room was switched
	RoomEnded          Type = "room.ended"          // no data; the last event of a log
	RecordingStarted   Type = "recording.started"   // data: Recording
	RecordingStopped   Type = "recording.stopped"   // data: Recording; its files are being created
	RecordingReady     Type = "recording.ready"     // data: Recording; its files are available
	RecordingStored    Type = "recording.stored"    // data: Recording; its files are in the store
	RecordingFailed    Type = "recording.failed"    // data: Recording
	RecordingDeleted   Type = "recording.deleted"   // data: Recording
	ParticipantJoined  Type = "participant.joined"  // data: Participant
	ParticipantChanged Type = "participant.changed" // data: Participant
	ParticipantLeft    Type = "participant.left"    // data: Participant with Cause
	ParticipantSelf    Type = "participant.self"    // data: the id; the first event of a participant's stream, and not part of the log
	MessageSent        Type = "message"             // data: Message
	Snapshot           Type = "snapshot"            // data: Beginning; sent to one listener and not part of the log
)

// Event is one entry in a room's log.
type Event struct {
	Seq  uint64          `json:"seq"`  // counts from 1 within one lifetime of the room
	Time Time            `json:"time"` // when it happened
	Room string          `json:"room"`
	Type Type            `json:"type"`
	Data json.RawMessage `json:"data"` // a JSON object

	// Origin is set only for Config.Sink. It is the same opaque text in rooms that one caller
	// may have started by naming them, so that a queue can count those as one. It is empty once
	// a room is created or has had a publisher.
	Origin string `json:"-"`
}

// Time is a time that is encoded in JSON as RFC 3339 in UTC, with milliseconds.
type Time time.Time

const timeLayout = `"2006-01-02T15:04:05.000Z"`

// MarshalJSON implements json.Marshaler.
func (t Time) MarshalJSON() ([]byte, error) {
	return []byte(time.Time(t).UTC().Format(timeLayout)), nil
}

// UnmarshalJSON implements json.Unmarshaler. It accepts any RFC 3339 time.
func (t *Time) UnmarshalJSON(text []byte) error {
	var parsed time.Time
	if err := parsed.UnmarshalJSON(text); err != nil {
		return err
	}
	*t = Time(parsed)
	return nil
}

// Session describes a publisher or viewer in the room.
type Session struct {
	Session     string `json:"session"` // public id
	Role        string `json:"role"`    // publisher or viewer
	Publication string `json:"publication"`
	Identity    string `json:"identity,omitempty"`
	Name        string `json:"name,omitempty"`    // display name
	Cause       string `json:"cause,omitempty"`   // why it left
	Claimed     bool   `json:"claimed,omitempty"` // no token proves the identity
}

// Publication describes a live publication.
type Publication struct {
	Publication string `json:"publication"`
	Session     string `json:"session"` // of its publisher
	Identity    string `json:"identity,omitempty"`
	Name        string `json:"name,omitempty"` // display name of its publisher
	WHEP        string `json:"whep"`           // URL for playback
	Muted       Muted  `json:"muted"`
	Cause       string `json:"cause,omitempty"` // why it stopped, if its node was lost
}

// Muted lists the tracks of a publication that a moderator has muted.
type Muted struct {
	Audio bool `json:"audio"`
	Video bool `json:"video"`
}

// Program is the publication that viewers receive if they do not name one.
type Program struct {
	Publication *string `json:"publication"`      // nil if there is none
	Audio       string  `json:"audio,omitempty"`  // set if another publication supplies the audio
	Backup      bool    `json:"backup,omitempty"` // Publication is the backup, in place of a missing or silent one
}

// Layer describes a change in the video layer that a viewer receives.
type Layer struct {
	Session     string `json:"session"`
	Publication string `json:"publication"`
	RID         string `json:"rid"`    // same as After.RID
	Before      *Video `json:"before"` // nil for the first layer
	After       Video  `json:"after"`
	Cause       string `json:"cause"`
	Estimate    int64  `json:"estimate"` // of the viewer's bandwidth, in bit/s; 0 if unknown
}

// Video identifies the layers that a viewer receives.
type Video struct {
	RID      string `json:"rid"`
	Spatial  int    `json:"spatial_layers,omitempty"` // within the stream; 0 means all
	Temporal int    `json:"temporal_layers,omitempty"`
	Paused   bool   `json:"paused"`
}

// Quality describes a change in the health of a session.
type Quality struct {
	Session string  `json:"session"`
	Role    string  `json:"role"`
	State   string  `json:"state"`
	Cause   *string `json:"cause"` // nil if the session is healthy
	Before  Health  `json:"before"`
	After   Health  `json:"after"` // repeats State and Cause
}

// Health is a session's state and cause at one time.
type Health struct {
	State string  `json:"state"`
	Cause *string `json:"cause"`
}

// Verdict describes the beginning or the end of a problem with the room's stream.
type Verdict struct {
	Verdict  string `json:"verdict"` // good, offline, encoder, node or viewers
	Before   string `json:"before"`
	Evidence string `json:"evidence"`
	Remedy   string `json:"remedy,omitempty"`
	Cause    string `json:"cause,omitempty"`   // of Session, or of the viewers
	Session  string `json:"session,omitempty"` // the publisher that has the problem
	Node     string `json:"node,omitempty"`    // the one that is overloaded
}

// Recording is a recording of the room, or of one publication in it.
type Recording struct {
	Recording   string `json:"recording"` // its id
	Publication string `json:"publication,omitempty"`
	State       string `json:"state"`
	URL         string `json:"url"` // of the recording in the API
	Cause       string `json:"cause,omitempty"`
	Duration    int64  `json:"duration_ms"`
	Bytes       int64  `json:"bytes"`
	Complete    bool   `json:"complete"`
	Share       bool   `json:"share,omitempty"` // those who take part may watch it
	Error       string `json:"error,omitempty"`
}

// Settings holds the room settings that all participants can see.
type Settings struct {
	Locked      bool `json:"locked"`
	WaitingRoom bool `json:"waiting_room,omitempty"`
}

// Message is a chat message or application data, sent to the whole room or to one
// participant.
type Message struct {
	ID       string          `json:"id"`
	Kind     string          `json:"kind"` // "chat", or a name of the sender's choice
	Identity string          `json:"identity,omitempty"`
	Name     string          `json:"name,omitempty"`
	Text     string          `json:"text,omitempty"`
	Body     json.RawMessage `json:"body,omitempty"` // arbitrary JSON
	// Claimed reports that the sender chose Identity and no credential proves it.
	Claimed bool   `json:"claimed,omitempty"`
	From    string `json:"from,omitempty"` // the sender's id, if it is a participant
	To      string `json:"to,omitempty"`   // the id of the only participant that receives it
}

// State is the state of a room after an event. Together with the events that follow, it
// gives a complete view of the room.
type State struct {
	Sessions     []Session     `json:"sessions"`     // in order of joining
	Participants []Participant `json:"participants"` // in order of joining
	Publications []Publication `json:"publications"` // in order of starting
	Program      *string       `json:"program"`
	Locked       bool          `json:"locked"`
	WaitingRoom  bool          `json:"waiting_room,omitempty"`
	Recordings   []Recording   `json:"recordings"` // running recordings, in order of starting
	Messages     []Event       `json:"messages"`   // the most recent, oldest first
}

// Beginning is the data of a Snapshot event. A listener receives one first, and another
// whenever the events that it needs are no longer buffered.
type Beginning struct {
	State
	// Life distinguishes this log from those of other rooms with the same name. An
	// event ID consists of Life and Seq.
	Life string `json:"life"`
	// Missed is the number of events that the listener skipped because it was too slow
	// or disconnected for too long. State includes their effects.
	Missed uint64 `json:"missed,omitempty"`
}
