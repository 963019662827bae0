package frames

import "github.com/sluicemedia/sluice/internal/media/bitstream"

// Types of NAL units (H.264 table 7-1) and of payloads (RFC 6184 section 5.2).
const (
	h264IDR       = 5
	h264SEI       = 6
	h264SPS       = 7
	h264PPS       = 8
	h264Delimiter = 9
	h264Extension = 13 // of an SPS
	h264Aggregate = 24
	h264Fragment  = 28
)

// h264Syntax implements RFC 6184 in packetization modes 0 and 1.
var h264Syntax = &syntax{
	header: 1, mask: 0x1f, required: []uint8{h264SPS, h264PPS},
	role: h264Role, open: h264Open, setID: h264SetID, describe: describeH264,
}

func h264Role(nal []byte) role {
	switch nal[0] & 0x1f {
	case 1, 2, 3, 4:
		return roleSlice
	case h264IDR:
		return roleKeySlice
	case h264SPS, h264PPS, h264Extension:
		return roleSet
	case h264Delimiter:
		return roleDelimiter
	case h264Aggregate:
		return roleAggregate
	case h264Fragment:
		return roleFragment
	case 0, 25, 26, 27, 29, 30, 31:
		return roleUnsupported
	}
	return roleOther
}

func h264Open(nal []byte) bool { return nal[0]&0x1f == h264SEI && bitstream.RecoveryPoint(nal) }

func h264SetID(nal []byte) (uint32, bool) {
	if nal[0]&0x1f == h264SPS && bitstream.H264Size(nal).Area() == 0 {
		return 0, false
	}
	return bitstream.H264SetID(nal)
}

// describeH264 builds the AVCDecoderConfigurationRecord (ISO/IEC 14496-15 section 5.3.3.1).
func describeH264(known paramSets) *Track {
	sps, pps := known.ofKind(h264SPS), known.ofKind(h264PPS)
	newest := sps[len(sps)-1]
	s, _ := bitstream.ParseH264SPS(newest) // h264SetID has checked it
	b := []byte{1, s.Profile, s.Constraints, newest[3], 0xfc | (lengthSize - 1), 0xe0 | byte(len(sps))}
	b = appendSets(b, sps)
	b = appendSets(append(b, byte(len(pps))), pps)
	if s.Profile != 66 && s.Profile != 77 && s.Profile != 88 {
		more := known.ofKind(h264Extension)
		b = append(b, 0xfc|byte(s.Chroma), 0xf8|byte(s.LumaBits-8), 0xf8|byte(s.ChromaBits-8), byte(len(more)))
		b = appendSets(b, more)
	}
	return videoTrack(H264, s.Size, b)
}
