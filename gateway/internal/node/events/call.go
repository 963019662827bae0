package events

// Types of the events of a call between identities. They go to webhooks and to the
// streams of the parties, and are in no room's log.
const (
	CallRinging     Type = "call.ringing"
	CallUnavailable Type = "call.unavailable"
	CallAccepted    Type = "call.accepted"
	CallDeclined    Type = "call.declined"
	CallCancelled   Type = "call.cancelled"
	CallMissed      Type = "call.missed"
	CallEnded       Type = "call.ended"
	CallChanged     Type = "call.changed" // the state of a party changed, but not that of the call
)

// RecordingAvailable tells the participants of a shared recording that they can watch it. Like the
// events of a call, it goes to webhooks and to their streams, and is in no room's log.
const RecordingAvailable Type = "recording.available"
