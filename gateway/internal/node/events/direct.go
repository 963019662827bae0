package events

// Event types of direct calls, with the Go type of their data.
const (
	ModeChanged Type = "mode.changed" // data: PathChange without Participant and Publication
	PathChanged Type = "path.changed" // data: PathChange
)

// PathChange describes a move between the paths "gateway" and "direct": that of a whole
// room, or of one publication on its way to one participant.
type PathChange struct {
	Participant string `json:"participant,omitempty"` // the receiver
	Publication string `json:"publication,omitempty"`
	Before      string `json:"before"`
	After       string `json:"after"`
	Cause       string `json:"cause"`
}
