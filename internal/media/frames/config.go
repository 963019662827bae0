package frames

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// ErrCodec means that a codec cannot be recorded.
var ErrCodec = errors.New("frames: codec cannot be recorded")

// defaultHold exceeds the retransmission time of any network path that is usable for a
// call.
const defaultHold = 400 * time.Millisecond

// maxRate is the highest clock rate that files support, in Hz.
const maxRate = 1e9

// Config configures an Assembler.
type Config struct {
	Codec webrtc.RTPCodecCapability // as negotiated; parameter sets in its format parameters are used
	// Hold is how long to wait for a missing packet after a later one has arrived, and
	// for the end of a frame when no more packets arrive. Zero means 400 ms.
	Hold time.Duration
	// TrustMarker returns a video frame at its marker bit instead of when the next frame
	// begins, once the sender has set the bit correctly and for as long as it does. The
	// first misplaced bit after that costs the frames up to the next keyframe.
	TrustMarker bool
}

// newFormat returns the depacketizer for a codec.
func newFormat(c webrtc.RTPCodecCapability) (format, error) {
	if c.ClockRate == 0 || c.ClockRate > maxRate {
		return nil, fmt.Errorf("%w: %q at %d Hz", ErrCodec, c.MimeType, c.ClockRate)
	}
	switch strings.ToLower(c.MimeType) {
	case "video/h264":
		return newH26x(h264Syntax, bitstream.Announced(bitstream.H264, c.SDPFmtpLine)), nil
	case "video/h265":
		return newH26x(h265Syntax, bitstream.Announced(bitstream.H265, c.SDPFmtpLine)), nil
	case "video/vp8":
		return vp8{}, nil
	case "video/vp9":
		return vp9{}, nil
	case "video/av1":
		return av1{}, nil
	case "audio/opus":
		return newAudio(Opus, c.Channels), nil
	case "audio/pcmu":
		return newAudio(PCMU, c.Channels), nil
	case "audio/pcma":
		return newAudio(PCMA, c.Channels), nil
	case "audio/aac": // one raw frame in each packet, which only nodes exchange
		return newAAC(c.ClockRate, c.Channels)
	case "audio/g722":
		return newAudio(G722, c.Channels), nil
	}
	return nil, fmt.Errorf("%w: %q", ErrCodec, c.MimeType)
}
