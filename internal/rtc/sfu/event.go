package sfu

import "time"

// EventType is the type of an Event. The values match the control API.
type EventType string

// Event types.
const (
	PublicationStarted EventType = "publication.started" // first media of a claim
	PublicationStopped EventType = "publication.stopped" // its claim ended or was replaced
	PublicationMuted   EventType = "publication.muted"   // Muted holds the new state
	ProgramChanged     EventType = "program.changed"     // Publication is the new program, or "" for none
	LayerChanged       EventType = "layer.changed"       // a viewer's layer changed or paused; at most once per second
	RoomEnded          EventType = "room.ended"          // the room was deleted
	// RoomLeft means that an implicit room was removed because it was empty. The next
	// publisher or follower creates a new one.
	RoomLeft EventType = "room.left"
)

// Event describes a change in a room.
type Event struct {
	Type        EventType
	Time        time.Time
	Room        string
	Publication string
	Session     string // the publisher's, if any; for LayerChanged, the viewer's
	Identity    string // from the publisher's ClaimConfig
	Name        string // from the publisher's ClaimConfig
	Muted       Muted  // the publication's mute state
	Relayed     bool   // the publisher is on another node, which emits the same event

	// Set only for ProgramChanged.
	Audio  string // the publication that supplies the audio
	Backup bool   // see RoomInfo.OnBackup

	// Set only for LayerChanged.
	Before Layer
	Reception
}
