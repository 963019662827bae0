package frames

import (
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// format depacketizes the payloads of a codec.
type format interface {
	// isFrameStart reports whether a payload is certainly the first of its frame, so
	// that a preceding loss does not affect the frame. Only keyframes need to be
	// recognized.
	isFrameStart(payload []byte) bool
	// join builds a frame from consecutive packets. Padding packets have no payload,
	// and the first packet is never padding. It remembers parameter sets even from
	// damaged frames.
	join(packets []*packet.Packet) joinResult
}

// joinResult is the result of format.join.
type joinResult struct {
	data     []byte // newly allocated
	ok       bool   // the frame is usable
	hasMedia bool   // data holds a coded picture or an audio frame
	track    *Track // a keyframe's description of its track, without Rate; nil for other frames
	open     bool   // a keyframe whose leading pictures may refer to pictures before it
}

func videoTrack(codec string, size bitstream.Size, config []byte) *Track {
	return &Track{Kind: "video", Codec: codec, Width: size.Width, Height: size.Height, Config: config}
}

// bits packs flags into a byte, with the last flag in the lowest bit.
func bits(flags ...bool) (b byte) {
	for _, set := range flags {
		b <<= 1
		if set {
			b |= 1
		}
	}
	return b
}

// payloadSize returns the total size of the packets' payloads.
func payloadSize(packets []*packet.Packet) (n int) {
	for _, p := range packets {
		n += len(p.Payload)
	}
	return n
}
