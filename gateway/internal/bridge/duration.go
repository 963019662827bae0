package bridge

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

var g726Bits = map[string]int{G726 + "16": 2, G726 + "24": 3, G726 + "32": 4, G726 + "40": 5}

// G726Bits returns the bits of a sample, or 0 for another codec.
func G726Bits(codec string) int { return g726Bits[codec] }

// Duration returns how long a frame of audio lasts, or 0 if its format and size do not tell.
func (f Frame) Duration() time.Duration {
	bits := G726Bits(f.Format.Codec)
	switch f.Format.Codec {
	case frames.G722:
		bits = 4
	case frames.PCMU, frames.PCMA:
		bits = 8
	case L16:
		bits = 16
	case AAC:
		if format, ok := aac.Parse(f.Format.Config); ok {
			return format.FrameDuration()
		}
	}
	if bits == 0 || f.Format.Rate == 0 {
		return 0
	}
	return rtptime.Duration(int64(8*len(f.Data)/bits/max(1, f.Format.Channels)), int64(f.Format.Rate))
}
