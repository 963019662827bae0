package camera

import (
	"bytes"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// Numbered returns a Device with H264 and PCMU whose frames cannot be decoded, but end with
// their numbers. There is a keyframe every two seconds.
func Numbered(e *env.Env, quirks ...Quirk) Device {
	body := func(n, size int) []byte {
		return append(bytes.Repeat([]byte{0x80}, size-3), byte(n>>14)|0x80, byte(n>>7)|0x80, byte(n)|0x80)
	}
	picture := func(n int) []byte {
		head := nalu.StartCode + "\x41\x9a"
		if n%50 == 0 {
			head = nalu.StartCode + "\x67\x42\xe0\x1f\xda\x0a\x36\x40" + nalu.StartCode + "\x68\xce\x3c\x80" + nalu.StartCode + "\x65\x88"
		}
		return slices.Concat([]byte(head), body(n, 300+n%3*maxPayload))
	}
	return Device{
		Video: Track{RTPMap: "H264/90000", Interval: FrameInterval, Frame: picture},
		Audio: Track{RTPMap: "PCMU/8000", Interval: 20 * time.Millisecond, Frame: func(n int) []byte { return body(n, 160) }},
		Env:   e, Quirks: quirks,
	}
}

// Number returns the number of a frame of Numbered.
func Number(frame []byte) (n int) {
	for _, b := range frame[max(0, len(frame)-3):] {
		n = n<<7 | int(b&0x7f)
	}
	return n
}
