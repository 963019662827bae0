// Package encoder turns a validated Spec into an ffmpeg child that decodes one video
// and encodes it at several sizes. Arguments come only from numbers, from fixed tables
// and from the operator's Config.
package encoder

import (
	"errors"
	"fmt"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

// Errors of a job that does not start. See also ffmpeg.ErrMissing.
var (
	ErrInvalid       = errors.New("invalid transcoding job")
	ErrTooLarge      = errors.New("the video is too large to decode")
	ErrNoDecoder     = errors.New("ffmpeg lacks the decoder")
	ErrNoEncoder     = errors.New("ffmpeg lacks the encoder")
	ErrEncoderFailed = errors.New("the trial encode failed")
)

// Limits of a Spec.
const (
	maxRungs = 8
	MaxFPS   = 240

	maxSide        = 16383 // of VP8
	minBitrate     = 1000
	maxBitrate     = 1_000_000_000
	maxKeyInterval = 60 * MaxFPS
	maxConfigSize  = 64 << 10
	maxMillis      = 1 << 42 // over a century, and ffmpeg's nanoseconds do not overflow
)

// Spec describes a job.
type Spec struct {
	Room   string // is charged for the memory; see ffmpeg.Command
	Source frames.Track
	FPS    float64 // of the source, for rate control; frames keep their own times
	Codec  string  // of the rungs: frames.H264 or frames.VP8
	Rungs  []Rung
	// KeyInterval is the most frames from one keyframe to the next. The source's
	// keyframes are always kept, and 0 adds none.
	KeyInterval int
	// Start is a time in milliseconds. Earlier frames are decoded but not encoded.
	Start int64
}

// Rung is one output: even sides in pixels, and bit/s.
type Rung struct{ Width, Height, Bitrate int }

// Job is a running Spec. Write and Read may each be called by one goroutine.
type Job interface {
	// Write passes a frame of the source, in decoding order, with its presentation time
	// in milliseconds. It blocks while the job is behind, and does not keep data.
	Write(ms int64, key bool, data []byte) error
	// Read waits for the next frame of any rung, and returns it with the index of the
	// rung. An error is final.
	Read() (rung int, p frameio.Packet, err error)
	// Node returns the ID of the node that runs the job.
	Node() string
	// Draining returns a channel that is closed when the job will end within seconds,
	// so that the caller can start another first.
	Draining() <-chan struct{}
	// Close ends the job and interrupts Write and Read. It may be called repeatedly.
	Close() error
}

// Validate returns an error that wraps ErrInvalid or ErrTooLarge unless every field is
// within its limits.
func (s Spec) Validate() error {
	if err := validateSource(s.Source); err != nil {
		return err
	}
	switch {
	case len(s.Rungs) < 1 || len(s.Rungs) > maxRungs:
		return fmt.Errorf("%w: %d renditions, want 1 to %d", ErrInvalid, len(s.Rungs), maxRungs)
	case s.Start < 0 || s.Start > maxMillis:
		return fmt.Errorf("%w: start time %d ms", ErrInvalid, s.Start)
	}
	for _, r := range s.Rungs {
		if err := s.video(r).validate(); err != nil {
			return err
		}
		// An odd side may be rounded up.
		if r.Width > s.Source.Width+1 || r.Height > s.Source.Height+1 {
			return fmt.Errorf("%w: a rendition of %dx%d exceeds the source of %dx%d", ErrInvalid, r.Width, r.Height, s.Source.Width, s.Source.Height)
		}
	}
	return nil
}

func validateSource(t frames.Track) error {
	switch {
	case t.Kind != "video" || decoders[t.Codec] == nil:
		return fmt.Errorf("%w: the source is %.16q in %.16q, want video in H264, H265, VP8, VP9 or AV1", ErrInvalid, t.Kind, t.Codec)
	case t.Width < 1 || t.Height < 1:
		return fmt.Errorf("%w: source size %dx%d", ErrInvalid, t.Width, t.Height)
	case t.Width > maxSide || t.Height > maxSide:
		return fmt.Errorf("%w: %dx%d has a side above %d", ErrTooLarge, t.Width, t.Height, maxSide)
	case len(t.Config) > maxConfigSize:
		return fmt.Errorf("%w: the codec configuration exceeds %d bytes", ErrInvalid, maxConfigSize)
	case t.Rotation < 0 || t.Rotation > 270 || t.Rotation%90 != 0:
		return fmt.Errorf("%w: rotation %d", ErrInvalid, t.Rotation)
	}
	return nil
}

func (s Spec) video(r Rung) Video {
	v := Video{Codec: s.Codec, Rung: r, FPS: s.FPS, KeyInterval: s.KeyInterval, ForceKeys: "source", start: s.Start}
	if c := s.Source.OuterColor(); c.Range != 0 {
		v.Labels = ffmpeg.SetColor(c.Codes())
	}
	return v
}

// Video describes one encoded output. Its fields are those of Spec.
type Video struct {
	Codec string
	Rung
	FPS         float64
	KeyInterval int
	// ForceKeys is the value of ffmpeg's -force_key_frames, if any. It must be a constant.
	ForceKeys string
	// Labels is a result of ffmpeg.SetColor, if the input does not state its color.
	Labels string

	start int64
}

func (v Video) validate() error {
	validSide := func(n int) bool { return n >= 2 && n <= maxSide && n%2 == 0 }
	switch {
	case v.Codec != frames.H264 && v.Codec != frames.VP8:
		return fmt.Errorf("%w: codec %.16q, want H264 or VP8", ErrInvalid, v.Codec)
	case !validSide(v.Width) || !validSide(v.Height):
		return fmt.Errorf("%w: size %dx%d, want even sides up to %d", ErrInvalid, v.Width, v.Height, maxSide)
	case v.Bitrate < minBitrate || v.Bitrate > maxBitrate:
		return fmt.Errorf("%w: %d bit/s, want %d to %d", ErrInvalid, v.Bitrate, minBitrate, maxBitrate)
	case !(v.FPS > 0 && v.FPS <= MaxFPS): // also NaN
		return fmt.Errorf("%w: %g fps, want up to %d", ErrInvalid, v.FPS, MaxFPS)
	case v.KeyInterval < 0 || v.KeyInterval > maxKeyInterval:
		return fmt.Errorf("%w: a keyframe every %d frames, want 0 to %d", ErrInvalid, v.KeyInterval, maxKeyInterval)
	}
	return nil
}
