// Package schema defines the analytics event, which the roll-ups count and which Kafka and
// Parquet export. docs/analytics.md#events describes it for users.
//
// Within a Version, types and fields may be added. None is removed or changes its meaning.
package schema

import "time"

// Version is the version of the schema.
const Version = 1

// Type is the type of an event. Events of calls and recordings keep the names that they have
// in webhooks, such as "call.accepted" and "recording.ready".
type Type string

// Types of events.
const (
	// SessionStarted is a session's first event.
	SessionStarted Type = "session.started"
	// SessionUsage covers the DurationMS before Time. That interval lies within one UTC minute,
	// which Time may end. A session's intervals do not overlap, and the numbers are increments.
	SessionUsage Type = "session.usage"
	// SessionSummary is a session's last event. Its numbers are the sums of its usage events.
	SessionSummary Type = "session.summary"

	// The next four have Before, After and Cause.
	LayerChanged     Type = "session.layer_changed"
	TransportChanged Type = "session.transport_changed"
	PathChanged      Type = "session.path_changed"
	QualityChanged   Type = "session.quality"

	RoomEnded Type = "room.ended"
)

// Values of Event.Role.
const (
	Publisher = "publisher"
	Viewer    = "viewer"
)

// Values of Event.Protocol.
const (
	WebRTC = "webrtc" // WHIP or WHEP
	HLS    = "hls"
	Direct = "direct" // between two browsers
)

// Event is one fact about a session, call, recording or room. A field that does not apply or
// is unknown has its zero value. No field holds an IP address or a token.
type Event struct {
	Version int32     `json:"version"`
	ID      string    `json:"id"`   // unique; equal only in repeated deliveries of one event
	Time    time.Time `json:"time"` // UTC, in whole milliseconds
	Type    Type      `json:"type"`
	Node    string    `json:"node"`
	Region  string    `json:"region,omitempty"` // of the node
	Room    string    `json:"room,omitempty"`

	// Every event of a session describes the session.
	Session     string `json:"session,omitempty"` // its public ID
	Role        string `json:"role,omitempty"`
	Protocol    string `json:"protocol,omitempty"`
	Publication string `json:"publication,omitempty"`
	Identity    string `json:"identity,omitempty"`  // may be hashed
	Client      string `json:"client,omitempty"`    // from a closed list, such as "chrome" or "ffmpeg"
	Device      string `json:"device,omitempty"`    // from a closed list, such as "desktop" or "phone"
	Country     string `json:"country,omitempty"`   // ISO 3166-1 alpha-2
	Transport   string `json:"transport,omitempty"` // "udp", "tcp" or "relay"
	// Moved marks the SessionSummary of a session that a drain moved, and the SessionStarted
	// of its successor. Neither counts as an end or a start. A session that the drain had to
	// close is Dropped instead, but its successor is still Moved. Moved also marks the usage
	// of the old session since the request to reconnect, which overlaps that of its successor.
	Moved bool `json:"moved,omitempty"`

	Call      string `json:"call,omitempty"`      // the ID of a call
	Recording string `json:"recording,omitempty"` // the ID of a recording

	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
	Cause  string `json:"cause,omitempty"` // of a change or an end; from closed lists
	// Dropped marks the SessionSummary of a session that a fault ended.
	Dropped bool `json:"dropped,omitempty"`

	DurationMS int64 `json:"duration_ms,omitempty"`
	Bytes      int64 `json:"bytes,omitempty"` // sent to a viewer, received from a publisher, or recorded

	// These come from players' reports.
	FirstFrameMS int64 `json:"first_frame_ms,omitempty"` // in at most one SessionUsage of a session
	PlayedMS     int64 `json:"played_ms,omitempty"`      // the time that reports cover, including freezes
	Freezes      int64 `json:"freezes,omitempty"`
	FreezeMS     int64 `json:"freeze_ms,omitempty"`
	Width        int32 `json:"width,omitempty"` // the latest resolution
	Height       int32 `json:"height,omitempty"`
}
