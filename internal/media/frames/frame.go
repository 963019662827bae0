package frames

import (
	"bytes"
	"io"
	"time"
)

// Names of codecs, as in the API.
const (
	H264 = "H264"
	H265 = "H265"
	VP8  = "VP8"
	VP9  = "VP9"
	AV1  = "AV1"
	Opus = "opus"
	PCMU = "PCMU"
	PCMA = "PCMA"
	G722 = "G722"
	AAC  = "AAC" // AAC-LC with 1,024 samples in a frame
)

// Track describes the codec and format of a track.
type Track struct {
	Kind          string // "audio" or "video"
	Codec         string
	Rate          uint32 // RTP clock rate in Hz; the unit of Frame.Time
	Width, Height int    // of the first frame, in pixels; 0 for audio
	Channels      int    // 0 for video
	// Config is the codec's configuration record, which is the body of an MP4 box: avcC
	// (ISO/IEC 14496-15), hvcC, av1C, vpcC or dOps. For AAC it is the AudioSpecificConfig.
	// G.711 and G.722 have none, and VP8 has a vpcC only if its color is known.
	Config []byte
	// Rotation is how far a player must turn the video clockwise: 0, 90, 180 or 270
	// degrees. Only finished files have it; see Unit.Rotation.
	Rotation int
}

// equal reports whether t and o are equal, ignoring Rotation.
func (t *Track) equal(o *Track) bool {
	return t.Kind == o.Kind && t.Codec == o.Codec && t.Rate == o.Rate && t.Width == o.Width && t.Height == o.Height &&
		t.Channels == o.Channels && bytes.Equal(t.Config, o.Config)
}

// Frame is a video frame with its associated data, or an audio packet.
type Frame struct {
	Time int64 // extended RTP timestamp, in ticks of Track.Rate
	Key  bool  // decodable without earlier frames; always true for audio
	// Data is the frame as containers store it. For H264 and H265 it is NAL units with
	// four-byte length prefixes, parameter sets included. For AV1 it is OBUs with size
	// fields and without temporal delimiters. For VP9 with spatial layers it is a
	// superframe. For other codecs it is the encoder's output.
	Data []byte
}

// Movie is the input for writing a finished file. Sample data is read from Sources only
// when it is written.
type Movie struct {
	Created time.Time
	Tracks  []Track
	Sources []io.ReaderAt
	Samples []Sample // in file order, which keeps samples that play together adjacent
	Changes []Change // in order within each track; only MP4 stores them
}

// Change gives a video track another configuration from one of its samples on.
type Change struct {
	Track uint8 // index in Tracks
	From  int   // index of the sample among those of the track
	// To has the Width, Height and Config. Changes with the same pointer share a sample entry.
	To *Track
}

// Sample locates a frame of a Movie. The samples of a track are in decoding order and
// have distinct times.
type Sample struct {
	Time   time.Duration // presentation time from the start of the movie; never negative
	Offset int64         // of the data in its source
	Size   uint32
	Source uint16 // index in Sources
	Track  uint8  // index in Tracks
	Key    bool
}
