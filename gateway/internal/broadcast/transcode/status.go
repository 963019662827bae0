package transcode

import (
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
)

// State is the state of a publication's transcoding. The values are part of the API.
type State string

// Values of State.
const (
	Off         State = "off"         // the room does not have transcode auto
	Idle        State = "idle"        // there is no demand, or nothing to do for it
	Starting    State = "starting"    // rungs are wanted, and their first frame is not ready
	Running     State = "running"     // rungs are being published
	Unavailable State = "unavailable" // rungs cannot be made
)

// Reason says why a publication lacks some or all rungs. The values are part of the API.
type Reason string

// Values of Reason.
const (
	NoVideo       Reason = "no-video"
	Muted         Reason = "muted"
	NotNeeded     Reason = "not-needed"
	NoKeyframe    Reason = "no-keyframe"
	TooLarge      Reason = "too-large"
	FFmpegMissing Reason = "ffmpeg-missing"
	NoEncoder     Reason = "no-encoder"
	EncoderFailed Reason = "encoder-failed"
	NoDecoder     Reason = "no-decoder"
	NoCapacity    Reason = "no-capacity"
	Overloaded    Reason = "overloaded"
	Stalled       Reason = "stalled"
	Failed        Reason = "failed"
)

// details explains each Reason. The text is fixed, because ffmpeg's own messages may name
// files and devices; they go to the log.
var details = map[Reason]string{
	NoVideo:       "The publisher sends no video.",
	Muted:         "The video is muted.",
	NotNeeded:     "The source has simulcast layers, or is too small for any rendition.",
	NoKeyframe:    "The publisher has not sent a keyframe to start from.",
	TooLarge:      "The video is larger than --transcode-max-pixels allows.",
	FFmpegMissing: "ffmpeg is not available. Install it, or set --ffmpeg.",
	NoEncoder:     "ffmpeg lacks the encoder: --transcode-encoder for H264, libvpx for VP8.",
	EncoderFailed: "The encoder does not work. Check its device and --transcode-encoder-args; the node's log has the cause.",
	NoDecoder:     "ffmpeg lacks a decoder for the publisher's codec.",
	NoCapacity:    "No node has the CPU time and memory for another transcoding job.",
	Overloaded:    "The transcoder cannot keep up, so it drops frames or renditions.",
	Stalled:       "The transcoder stopped producing frames. It is being restarted.",
	Failed:        "The transcoder failed and is being restarted. The node's log has the cause.",
}

// Status describes the transcoding of a publication.
type Status struct {
	State  State
	Reason Reason // "" if nothing is missing
	Detail string // a sentence that explains Reason
	Node   string // the node that runs the job; "" if none does
}

// Impossible reports whether the room cannot transcode the publication's codec, whatever its size
// and the load.
func (s Status) Impossible() bool {
	return s.State == Off || s.State == Unavailable && (s.Reason == FFmpegMissing || s.Reason == NoEncoder || s.Reason == NoDecoder)
}

func newStatus(s State, r Reason) Status { return Status{State: s, Reason: r, Detail: details[r]} }

// Want is what a holder needs besides the smaller H264 rungs.
type Want struct {
	Repair    bool // an H264 rung of the source's size
	Keyframes bool // a keyframe at least every 2 s in all H264 rungs
}

// Warnings explains why a room that asks for transcoding may not get it on this node. It
// does not run ffmpeg.
func Warnings(r cluster.Room, tool *ffmpeg.Tool, clustered bool) []string {
	if !r.Transcode {
		return nil
	}
	switch _, err := tool.Path(); {
	case err == nil:
		return nil
	case clustered:
		return []string{"transcode is auto, but this node has no ffmpeg, so the room is transcoded only if another node has it. Install ffmpeg, or set --ffmpeg."}
	}
	return []string{"transcode is auto, but ffmpeg is not available, so viewers get only the source. Install ffmpeg, or set --ffmpeg."}
}
