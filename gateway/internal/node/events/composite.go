package events

// The event types of a recording's composite. Their data is a Composite.
const (
	RecordingComposing     Type = "recording.composing"
	RecordingComposed      Type = "recording.composed" // the video is available
	RecordingComposeFailed Type = "recording.compose_failed"
)

// Composite is the video that is rendered from all parts of a recording.
type Composite struct {
	Recording string `json:"recording"` // its id
	Layout    string `json:"layout"`
	Attempt   int    `json:"attempt"` // counts the requests for a composite of this recording, from 1
	URL       string `json:"url"`     // of the video in the API
	Duration  int64  `json:"duration_ms"`
	Bytes     int64  `json:"bytes"`
	Share     bool   `json:"share,omitempty"` // as in Recording
	Error     string `json:"error,omitempty"`
}
