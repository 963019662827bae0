package frames

import (
	"encoding/binary"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// Types of NAL units (H.265 table 7-1) and of payloads (RFC 7798 section 4.4).
const (
	h265BLA       = 16 // BLA_W_LP, the first type of IRAP pictures
	h265CRA       = 21 // the last
	h265VPS       = 32
	h265SPS       = 33
	h265PPS       = 34
	h265Delimiter = 35
	h265Aggregate = 48
	h265Fragment  = 49
)

// h265Syntax implements RFC 7798 without decoding order numbers, which WebRTC does not
// use.
var h265Syntax = &syntax{
	header: 2, shift: 1, mask: 0x3f, required: []uint8{h265VPS, h265SPS, h265PPS},
	role: h265Role, open: h265Open, setID: bitstream.H265SetID, describe: describeH265,
}

func h265Type(nal []byte) uint8 { return nal[0] >> 1 & 0x3f }

func h265Role(nal []byte) role {
	switch kind := h265Type(nal); {
	case kind == h265Aggregate:
		return roleAggregate
	case kind == h265Fragment:
		return roleFragment
	case kind > h265Fragment:
		return roleUnsupported
	case nal[0]&1 != 0 || nal[1]>>3 != 0: // nuh_layer_id: only the base layer is described
		return roleOther
	case h265BLA <= kind && kind <= h265CRA:
		return roleKeySlice
	case kind < h265VPS:
		return roleSlice
	case kind <= h265PPS:
		return roleSet
	case kind == h265Delimiter:
		return roleDelimiter
	}
	return roleOther
}

func h265Open(nal []byte) bool {
	return h265Role(nal) == roleKeySlice && (h265Type(nal) == h265CRA || h265Type(nal) == h265BLA)
}

// breakLink turns a CRA picture into a BLA picture, as a splicer does. A decoder then does not
// derive its picture order count from pictures before a gap (H.265 section 8.3.1).
func breakLink(data []byte) {
	for ; len(data) > 0; data = data[lengthSize+binary.BigEndian.Uint32(data):] {
		if nal := data[lengthSize:]; h265Type(nal) == h265CRA {
			nal[0] = nal[0]&0x81 | h265BLA<<1
		}
	}
}

// describeH265 builds the HEVCDecoderConfigurationRecord (ISO/IEC 14496-15 section 8.3.3.1).
func describeH265(known paramSets) *Track {
	sps := known.ofKind(h265SPS)
	s, _ := bitstream.ParseH265SPS(sps[len(sps)-1]) // H265SetID has checked it
	b := append([]byte{1}, s.ProfileTierLevel[:]...)
	b = append(b, 0xf0, 0, 0xfc) // spatial segmentation and parallelism: unknown
	b = append(b, 0xfc|byte(s.Chroma), 0xf8|byte(s.LumaBits-8), 0xf8|byte(s.ChromaBits-8))
	b = append(b, 0, 0) // frame rate: unspecified
	b = append(b, byte(s.SubLayers)<<3|bits(s.Nested)<<2|(lengthSize-1), 3)
	for _, kind := range []uint8{h265VPS, h265SPS, h265PPS} {
		const complete = 0x80 // array_completeness, which an hvc1 sample entry requires
		nals := known.ofKind(kind)
		b = appendSets(append(b, complete|kind, 0, byte(len(nals))), nals)
	}
	return videoTrack(H265, s.Size, b)
}
