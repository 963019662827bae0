package finisher

import (
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/recording/spool"
)

// Part describes one finished file. Times are in milliseconds from the start of the
// part, except for Start.
type Part struct {
	N           int    `json:"n"`
	Publication string `json:"publication"`
	Identity    string `json:"identity,omitempty"` // of the publisher
	Name        string `json:"name,omitempty"`     // the publisher's display name
	RID         string `json:"rid,omitempty"`      // the layer, if all layers are recorded
	File        string `json:"file"`               // file name
	Format      string `json:"format"`             // mp4, webm or mkv
	Thumbnail   string `json:"thumbnail,omitempty"`
	Seal
	Start    int64   `json:"start_ms"` // from the start of the recording; negative if the part begins with an earlier keyframe
	Duration int64   `json:"duration_ms"`
	Tracks   []Track `json:"tracks"`
	Complete bool    `json:"complete"` // all gaps are harmless
	Missing  []Gap   `json:"missing"`  // in time order
	Unlisted int     `json:"missing_unlisted,omitempty"`
	// Sync is how audio and video were synchronized: by the publisher's sender
	// "reports", or by packet "arrival".
	Sync string `json:"sync"`
	// AVOffset is how much later the video arrived than the audio. The file compensates
	// for it.
	AVOffset int64    `json:"av_offset_ms"`
	Spool    []Source `json:"spool,omitempty"`
}

// MediaType returns the MIME type of the file.
func (p *Part) MediaType() string {
	if p.Format == formatMatroska {
		return "video/matroska" // RFC 9559
	}
	return "video/" + p.Format
}

// Track describes a track of a Part.
type Track struct {
	Kind    string  `json:"kind"`
	Codec   string  `json:"codec"`
	Width   int     `json:"width,omitempty"` // of the largest frame
	Height  int     `json:"height,omitempty"`
	Frames  int     `json:"frames"`            // frames from the publisher
	Silence int     `json:"silence,omitempty"` // silent frames inserted into gaps
	Packets int64   `json:"packets"`           // packets recorded, counting both streams where two overlap
	Lost    int64   `json:"lost"`              // packets that never arrived
	Epochs  []Epoch `json:"epochs,omitempty"`  // at most maxListed
	// WrongClock is the measured rate of the publisher's RTP clock in Hz, if that is not the
	// negotiated rate. Otherwise it is 0.
	WrongClock int64 `json:"wrong_clock_hz,omitempty"`
	// Rotation is how far a player turns the video clockwise, in degrees. Width and Height
	// are those before the rotation.
	Rotation int `json:"rotation,omitempty"`
	// Turns lists the rotation of the first frame and each change, if some frames need another
	// than Rotation. There are at most maxListed.
	Turns []Turn `json:"turns,omitempty"`
	// Keyframes counts the keyframes of video. It is 0 in manifests of the first release.
	Keyframes int `json:"keyframes,omitempty"`
}

// Turn marks where video begins to need a rotation.
type Turn struct {
	At       int64 `json:"at_ms"`
	Rotation int   `json:"rotation"` // clockwise, in degrees
}

// Epoch marks where a track changes its node, publisher, RTP stream, frame size, pixel aspect or color.
type Epoch struct {
	At      int64  `json:"at_ms"`
	Node    string `json:"node"`
	Session string `json:"session"`
	SSRC    uint32 `json:"ssrc"`
	RID     string `json:"rid,omitempty"`
	Width   int    `json:"width,omitempty"`
	Height  int    `json:"height,omitempty"`
	// PixelAspect is the width of a pixel relative to its height, or 0 if it is square.
	PixelAspect float64 `json:"pixel_aspect,omitempty"`
	// Color is that of VP8, whose frames cannot state it, if the publisher did.
	Color bitstream.Color `json:"color,omitzero"`
}

// Gap is an interval in which a track has no frames.
type Gap struct {
	Kind    string       `json:"kind"`
	At      int64        `json:"at_ms"`
	Length  int64        `json:"ms"` // clipped to the part
	Reason  spool.Reason `json:"reason"`
	Packets int64        `json:"packets,omitempty"` // packets that never arrived
	// Ranges holds the first and last extended RTP sequence numbers of the lost
	// packets, as the node counts them. There are at most maxRanges.
	Ranges [][2]uint64 `json:"ranges,omitempty"`
	Frames int         `json:"frames,omitempty"` // frames that arrived but were unusable
}

// Source describes a spool file that a part was built from.
type Source struct {
	Node     string `json:"node"`
	Clusters int    `json:"clusters"`
	Sum      string `json:"sum"` // head of the hash chain over the clusters
}

// Limits on the lists in a Part. A poor connection can cause a gap every second.
const (
	maxListed = 5000
	maxRanges = 32
)
