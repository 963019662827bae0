package events

// DVRChanged is the event of a room that stores its past. Its data is a DVR.
const DVRChanged Type = "dvr.changed"

// DVR is the state of storing a room's past.
type DVR struct {
	State string  `json:"state"` // idle, storing or failing
	Cause *string `json:"cause"` // nil if nothing is wrong
}
