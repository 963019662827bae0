package bridge

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// Codecs that WebRTC does not carry. Package frames names the others.
const (
	AAC = "AAC"
	MP3 = "MP3" // MPEG-1 or MPEG-2 audio of any layer
	L16 = "L16" // 16-bit PCM, big-endian
	// G726 is followed by the rate in kbit/s: 16, 24, 32 or 40. Samples begin at the highest bit.
	G726 = "G726-"
)

const (
	// MaxFrameSize is the size in bytes of the largest frame.
	MaxFrameSize = 8 << 20
	// SilenceTimeout is how long a peer may send nothing, or accept nothing.
	SilenceTimeout = 10 * time.Second
	// MaxBatch is the longest that a Batcher lets a frame wait.
	MaxBatch = 100 * time.Millisecond
)

// Format describes a track. It is not modified once a Frame refers to it.
type Format struct {
	Video bool
	// Codec is one of the constants of this package or of package frames. Any other value
	// names a codec that is not supported, and its frames need no Data.
	Codec string
	// Rate is the sample rate in Hz. It and Channels are 0 for video.
	Rate, Channels int
	// Config is the AudioSpecificConfig of AAC (ISO/IEC 14496-3).
	Config []byte
	// ParameterSets are the NAL units of H264 or H265, or the sequence header OBU of AV1,
	// that the protocol carries outside the frames. The frames may have newer ones.
	ParameterSets [][]byte
	// Color is the frames.Track.OuterColor, if the protocol states one.
	Color bitstream.Color
}

// Frame is one video frame or one audio frame.
type Frame struct {
	// Format is the same pointer for all frames of a track until its format changes.
	Format *Format
	// PTS and DTS are the presentation and decoding times, which differ only for video with
	// B-frames. Both tracks use one clock. The times may start anywhere and jump, but do not wrap.
	PTS, DTS time.Duration
	// Key reports that video can start at this frame. A Reader need not set it for H264 and H265.
	Key bool
	// Announced is what an Announcer has reported at this frame. A Reader need not set it.
	Announced Tracks
	// Dropped is what a Selector has reported at this frame. A Reader need not set it.
	Dropped Tracks
	// Packets is what a Counter has reported at this frame. A Reader need not set it.
	Packets Packets
	// Data is laid out as in frames.Frame. AAC has no ADTS header. Nobody modifies it, and only a
	// Recycler reuses it.
	Data []byte
}

// Size returns the bytes that f keeps in memory. Each keyframe may have a format of its own.
func (f Frame) Size() int {
	if f.Key {
		return len(f.Data) + f.Format.Size()
	}
	return len(f.Data)
}

// Size returns the bytes of the fields whose length the encoder chooses, or 0 if f is nil.
func (f *Format) Size() int {
	if f == nil {
		return 0
	}
	size := len(f.Config)
	for _, set := range f.ParameterSets {
		size += len(set)
	}
	return size
}

// Reader returns the frames of at most one audio and one video track, in decoding order. An adapter
// asserts at compile time which of the optional interfaces below it has.
type Reader interface {
	// Meter may be called before the first Read. The Reader then reports each change in the bytes of
	// its incomplete frames, from any goroutine. report waits while the node has no memory.
	Meter(report func(change int))
	// Read returns io.EOF when the peer ends the stream, and os.ErrDeadlineExceeded after
	// SilenceTimeout.
	Read() (Frame, error)
	// Release drops the incomplete frames. It is called after the last Read, by the same goroutine. A
	// closed Reader no longer counts as memory, but is reachable until its session has ended.
	Release()
	// Close ends the connection and a pending Read. It may be called again, from any goroutine.
	Close() error
}

// Tracks is a set of kinds.
type Tracks struct{ Audio, Video bool }

// Announcer is implemented by a Reader whose peer names its tracks apart from their frames.
type Announcer interface {
	// Announced is called after Read, by the same goroutine.
	Announced() Tracks
}

// Selector is implemented by a Reader whose peer may have more tracks than Read returns.
type Selector interface {
	// Dropped returns the kinds of those that were left out. It is called after Read, by the same goroutine.
	Dropped() Tracks
}

// Packets holds the totals of a connection, as in sfu.PacketCounts.
type Packets struct{ Received, Lost, Recovered uint64 }

// Counter is implemented by a Reader whose protocol numbers its packets.
type Counter interface {
	// Packets is called after Read, by the same goroutine.
	Packets() Packets
}

// Diagnoser is implemented by a Reader that drops video which cannot be decoded.
type Diagnoser interface {
	// LacksKeyframe reports whether packets of video have arrived for SilenceTimeout without
	// yielding a frame. Any goroutine may call it.
	LacksKeyframe() bool
}

// Batcher is implemented by a Reader that can save wake-ups by returning its frames late.
type Batcher interface {
	// Batch lets frames wait until the time that it returns. It is called after Read, by the same goroutine.
	Batch() (until time.Time)
}

// Recycler is implemented by a Reader that can reuse the memory of a frame.
type Recycler interface {
	// Recycle says that nothing refers to the Data of the last frame. It is called after Read, by
	// the same goroutine.
	Recycle()
}

// Explainer is implemented by a Reader that can tell its peer why the stream ends.
type Explainer interface {
	// Explain takes at most a second. Any goroutine may call it.
	Explain(text string)
}

// KeyframeRequester is implemented by a Reader whose peer sends keyframes on request.
type KeyframeRequester interface {
	// RequestKeyframe does not block.
	RequestKeyframe()
}

// Writer sends frames to a peer. Times are not negative, the DTS of a track never decreases,
// and video begins with a keyframe. Keyframes contain their parameter sets.
type Writer interface {
	// Write returns os.ErrDeadlineExceeded if the peer accepts nothing for SilenceTimeout.
	Write(Frame) error
	// Close ends the connection and a pending Write. It may be called again, from any goroutine.
	Close() error
}
