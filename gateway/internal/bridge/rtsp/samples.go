package rtsp

import (
	"slices"
	"strings"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// repacked is like wholePackets for samples that need another layout.
type repacked struct {
	format *bridge.Format
	repack func(payload []byte) []byte
}

func (r repacked) push(p *rtp.Packet, emit emitter) {
	if data := r.repack(p.Payload); len(data) > 0 {
		emit(p.Timestamp, bridge.Frame{Format: r.format, Data: data})
	}
}

// newPCM turns L8 (RFC 3551 section 4.5.10) or L24 (RFC 3190 section 4) into L16.
func newPCM(e encoding) depacketizer {
	format := &bridge.Format{Codec: bridge.L16, Rate: e.rate, Channels: e.channels}
	if e.name == "L8" {
		return repacked{format, widenL8}
	}
	return repacked{format, narrowL24}
}

func widenL8(in []byte) []byte {
	out := make([]byte, 0, 2*len(in))
	for _, sample := range in {
		out = append(out, sample-128, 0)
	}
	return out
}

func narrowL24(in []byte) []byte {
	out := make([]byte, 0, len(in))
	for sample := range slices.Chunk(in[:len(in)/3*3], 3) {
		out = append(out, sample[:2]...)
	}
	return out
}

// newG726 returns nil for an unknown variant. Samples begin at the lowest bit, unless the name has
// the prefix AAL2 (RFC 3551 section 4.5.4).
func newG726(e encoding) depacketizer {
	name, highestFirst := strings.CutPrefix(e.name, "AAL2-")
	format := &bridge.Format{Codec: name, Rate: e.rate, Channels: e.channels}
	bits := bridge.G726Bits(name)
	switch {
	case bits == 0:
		return nil
	case highestFirst:
		return wholePackets{format}
	}
	return repacked{format, func(in []byte) []byte { return reversePacking(in, bits) }}
}

// reversePacking returns samples of a number of bits, which begin at the lowest bit of in, beginning at the highest.
func reversePacking(in []byte, bits int) []byte {
	out := make([]byte, len(in))
	for from := range 8 * len(in) / bits * bits {
		to := from/bits*bits + bits - 1 - from%bits
		out[to/8] |= (in[from/8] >> (from % 8) & 1) << (7 - to%8)
	}
	return out
}
