package mix

import (
	"errors"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/workers"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// State is the state of a mix, or of one track of a source. The values are part of the API.
type State string

// Values of State.
const (
	Off         State = "off"   // the room has no mix, or the source has no such track
	Idle        State = "idle"  // no source is live, or this one is not being decoded
	Muted       State = "muted" // only for a track
	Starting    State = "starting"
	Running     State = "running"
	Unavailable State = "unavailable"
)

// Reason says why the State is Unavailable, or why a mix has its previous height. The values are part of the API.
type Reason string

// Values of Reason.
const (
	ReasonFFmpegMissing  Reason = "ffmpeg-missing"
	ReasonNoEncoder      Reason = "no-encoder"
	ReasonNoDecoder      Reason = "no-decoder"
	ReasonNoCapacity     Reason = "no-capacity"
	ReasonOverloaded     Reason = "overloaded"
	ReasonTooLarge       Reason = "too-large"
	ReasonTooManySources Reason = "too-many-sources"
	ReasonNameTaken      Reason = "name-taken"
	ReasonRoomFull       Reason = "room-full"
	ReasonStalled        Reason = "stalled"
	ReasonFailed         Reason = "failed"
)

var errNotAdmitted = errors.New("the node does not admit the mix")

// reasons lists each Reason with the error that causes it. The details are fixed, because
// ffmpeg's own messages may name files and devices; they go to the log.
var reasons = []struct {
	reason Reason
	err    error
	detail string
}{
	{ReasonFFmpegMissing, ffmpeg.ErrMissing, "ffmpeg is not available. Install it, or set --ffmpeg."},
	{ReasonNoEncoder, encoder.ErrNoEncoder, "ffmpeg lacks an encoder: --transcode-encoder for the video, or libopus for the audio."},
	{ReasonNoDecoder, encoder.ErrNoDecoder, "ffmpeg lacks a decoder for the publisher's codec."},
	{ReasonNoCapacity, workers.ErrNoCapacity, "The room's owner has no transcoding capacity left."},
	{ReasonOverloaded, errNotAdmitted, "The room's owner is short of CPU time or memory."},
	{ReasonTooLarge, encoder.ErrTooLarge, "The video is larger than --transcode-max-pixels allows."},
	{ReasonTooManySources, nil, "A mix takes the nine publications that started first. Choose others with mix.sources."},
	{ReasonNameTaken, sfu.ErrPublicationBusy, "A publisher has the name of the mix. Disconnect it, or change mix.name."},
	{ReasonRoomFull, sfu.ErrTooMany, "The room has max_publications publications, and the mix would be one more."},
	{ReasonStalled, ffmpeg.ErrStalled, "ffmpeg stopped producing output and is being restarted."},
	{ReasonFailed, nil, "ffmpeg failed and is being restarted. The node's log has the cause."},
}

func reasonOf(err error) Reason {
	if errors.Is(err, memory.ErrShort) { // a process was refused or killed
		return ReasonOverloaded
	}
	for _, r := range reasons {
		if errors.Is(err, r.err) {
			return r.reason
		}
	}
	return ReasonFailed
}

// Detail returns a sentence that explains the reason, or "" for none.
func (r Reason) Detail() string {
	for _, known := range reasons {
		if known.reason == r {
			return known.detail
		}
	}
	return ""
}

// isFault reports whether a process went wrong, rather than being refused.
func (r Reason) isFault() bool { return r == ReasonFailed || r == ReasonStalled }

// Condition is a State with its Reason, if any.
type Condition struct {
	State  State
	Reason Reason
}

// Status describes a mix.
type Status struct {
	Condition
	Node    string         // "" while the mix is off or idle
	Sources []SourceStatus // in layout order
}

// SourceStatus describes a source of a mix.
type SourceStatus struct {
	Name         string
	Audio, Video Condition
}

// uniform returns the status of a source whose tracks have the same condition.
func uniform(name string, c Condition) SourceStatus { return SourceStatus{name, c, c} }
