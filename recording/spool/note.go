package spool

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Track kinds.
const (
	Audio = "audio"
	Video = "video"
)

// Head identifies the source of the media in a file.
type Head struct {
	Publication string `json:"publication"`
	RID         string `json:"rid,omitempty"` // the layer, if layers are recorded separately
	Session     string `json:"session"`       // the publisher's public id
	Identity    string `json:"identity,omitempty"`
	DisplayName string `json:"name,omitempty"`
	Node        string `json:"node"`
	Leg         int    `json:"leg"`            // number of times the recording has moved to another node
	Room        string `json:"room,omitempty"` // identifies the recording's room if its manifest is lost
}

// Origin identifies an RTP stream. Its timestamps have the same base in all files of a
// leg.
type Origin struct {
	ID   int    `json:"id"` // unique within the leg
	Kind string `json:"kind"`
	SSRC uint32 `json:"ssrc"`
	RID  string `json:"rid,omitempty"`
	// Continuous is as in sfu.TrackConfig. Older files lack it.
	Continuous bool `json:"continuous,omitempty"`
}

// Sync maps a stream's clock to the node's clock. Syncs with the same Wall were taken
// together.
type Sync struct {
	Wall  time.Duration `json:"wall"`  // since the Unix epoch
	Clock int64         `json:"clock"` // RTP timestamp at Wall, extended across wraparounds and jumps like those of frames
	Wire  uint32        `json:"wire"`  // the same timestamp as the publisher sends it
	// Delay is how much later the newest frame arrived than this mapping predicts.
	Delay    time.Duration `json:"delay"`
	Reported bool          `json:"reported,omitempty"` // derived from sender reports rather than arrival times
}

// Reason explains why media is absent from a recording.
type Reason string

// Values of Reason.
const (
	Muted      Reason = "muted"       // a moderator had muted the track
	OffAir     Reason = "off-air"     // no publisher was live
	Paused     Reason = "paused"      // the publisher sent nothing
	Jump       Reason = "jump"        // the publisher's timestamps skipped ahead or back while frames kept arriving
	Loss       Reason = "loss"        // packets were lost and not recovered, or the node could not use them
	NoKeyframe Reason = "no-keyframe" // frames arrived but could not be decoded
	Disk       Reason = "disk"        // the disk was too slow, or a write failed
	Moved      Reason = "moved"       // neither node recorded it while the room moved
	Killed     Reason = "killed"      // the node was killed
	Damaged    Reason = "damaged"     // the data on disk is corrupt
	// DroppedTrack is no gap in a recorded track: the publisher had a further one, which the node does not take.
	DroppedTrack Reason = "dropped-track"
)

// Harmless reports whether there was nothing to record, so that the recording is still
// complete.
func (r Reason) Harmless() bool { return r == Muted || r == OffAir || r == Paused || r == Jump }

// Hole describes missing media at one position in a stream.
type Hole struct {
	Before  int            `json:"before"` // index of the next frame
	Reason  Reason         `json:"reason"`
	Wall    time.Duration  `json:"wall"`              // time of detection, since the Unix epoch
	Packets []frames.Range `json:"packets,omitempty"` // packets that never arrived
	Frames  int            `json:"frames,omitempty"`  // frames that arrived and were dropped
}

// Resize gives the video size and color from one frame onwards.
type Resize struct {
	From   int `json:"from"` // index of the frame
	Width  int `json:"width"`
	Height int `json:"height"`
	// PixelAspect is the width of a pixel relative to its height, or 0 if it is square. Older files lack it.
	PixelAspect float64 `json:"pixel_aspect,omitempty"`
	// Color is the frames.Track.OuterColor. Older files lack it.
	Color bitstream.Color `json:"color,omitzero"`
}

// Turn gives the rotation of video from one frame onwards.
type Turn struct {
	From     int `json:"from"`     // index of the frame
	Rotation int `json:"rotation"` // clockwise, in degrees
}

// clusterNote describes a cluster. The frames of each kind are assigned to the runs in
// order.
type clusterNote struct {
	Runs []runNote `json:"runs,omitempty"`
	Last bool      `json:"last,omitempty"` // the writer closed the file after this cluster
}

// runNote describes the frames of one stream in a cluster. Its indexes are relative to
// those frames.
type runNote struct {
	Origin
	Sync Sync `json:"sync,omitzero"`
	// Times holds the first RTP timestamp, followed by the differences between
	// timestamps.
	Times []int64 `json:"times,omitempty"`
	// Ages are how many milliseconds before Sync.Wall each frame arrived. Older files lack them.
	Ages    []int64  `json:"ages,omitempty"`
	First   uint64   `json:"first,omitempty"` // number of the first packet
	Last    uint64   `json:"last,omitempty"`
	Packets int64    `json:"packets,omitempty"` // number of packets in the frames
	Holes   []Hole   `json:"holes,omitempty"`
	Sizes   []Resize `json:"sizes,omitempty"`
	Rotated Rotated  `json:"rotated,omitzero"`
	// Turns is present if the frames differ in their rotation. Older files lack it.
	Turns []Turn `json:"turns,omitempty"`
}

// turns returns Turns, or else the rotation of most frames.
func (n *runNote) turns() []Turn {
	if len(n.Turns) > 0 {
		return n.Turns
	}
	r := n.Rotated
	counts := []int{len(n.Times) - r[0] - r[1] - r[2], r[0], r[1], r[2]}
	return []Turn{{Rotation: 90 * slices.Index(counts, slices.Max(counts))}}
}

// Rotated counts the frames that must be turned clockwise by 90, 180 and 270 degrees.
type Rotated [3]int

// Add adds the counts of other.
func (r *Rotated) Add(other Rotated) {
	for i, n := range other {
		r[i] += n
	}
}

// Ticks returns the duration of n ticks of an RTP clock with the given rate in Hz.
func Ticks(n int64, rate uint32) time.Duration {
	return rtptime.Duration(n, int64(rate))
}

// Format holds the properties that must not change within a track of a file: codec and
// profile. The size may change, because keyframes carry it.
type Format struct {
	Codec   string
	Profile byte
}

// FormatOf reads the profile from the track's configuration record.
func FormatOf(t *frames.Track) Format {
	f := Format{Codec: t.Codec}
	if len(t.Config) < 2 {
		return f
	}
	switch t.Codec {
	case frames.H264:
		f.Profile = t.Config[1]
	case frames.H265:
		f.Profile = t.Config[1] & 0x1f
	case frames.AV1:
		f.Profile = t.Config[1] >> 5
	case frames.AAC: // the rate and the channels
		f.Profile = t.Config[0]<<5 | t.Config[1]>>3
	case frames.VP9:
		f.Profile = t.Config[0]
	}
	return f
}
