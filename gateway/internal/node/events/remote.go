package events

// Event types of sources and destinations. Their data is a Remote.
const (
	SourceChanged      Type = "source.changed"
	DestinationChanged Type = "destination.changed"
)

// Remote is the state of a source or destination. It has no address, because viewers
// receive events too.
type Remote struct {
	Name  string  `json:"name"`  // for a source, also its publication
	State string  `json:"state"` // idle, connecting, live or retrying
	Cause *string `json:"cause"` // nil if nothing is wrong
	Node  string  `json:"node"`
}
