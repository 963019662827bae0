package bitstream

import "encoding/binary"

// NALs describes the NAL units in one H264 or H265 packet: its complete parameter sets,
// and whether it has keyframe data.
type NALs struct {
	VPS, SPS, PPS []byte   // slices of the payload; nil if absent
	EarlierPPS    [][]byte // those before PPS, if the packet has several
	Intra         bool     // IDR, for H265 any IRAP picture
}

// ScanH264 scans an H264 RTP payload (RFC 6184 section 5).
func ScanH264(b []byte) (s NALs) {
	const stapA, fuA = 24, 28
	if len(b) == 0 {
		return s
	}
	switch b[0] & 0x1f {
	case stapA:
		for nal, rest := NextNAL(b[1:]); nal != nil; nal, rest = NextNAL(rest) {
			s.h264(nal)
		}
	case fuA:
		if len(b) > 1 && b[1]&0x80 != 0 && b[1]&0x1f == 5 {
			s.Intra = true
		}
	default:
		s.h264(b)
	}
	return s
}

func (s *NALs) h264(nal []byte) {
	switch nal[0] & 0x1f {
	case 5:
		s.Intra = true
	case 7:
		s.SPS = nal
	case 8:
		s.addPPS(nal)
	}
}

// ScanH265 scans an H265 RTP payload without DONL fields (RFC 7798 section 4.4).
func ScanH265(b []byte) (s NALs) {
	const ap, fu = 48, 49
	if len(b) < 2 {
		return s
	}
	switch b[0] >> 1 & 0x3f {
	case ap:
		for nal, rest := NextNAL(b[2:]); nal != nil; nal, rest = NextNAL(rest) {
			s.h265(nal)
		}
	case fu:
		if len(b) > 2 && b[2]&0x80 != 0 && irap(b[2]&0x3f) {
			s.Intra = true
		}
	default:
		s.h265(b)
	}
	return s
}

func (s *NALs) h265(nal []byte) {
	switch t := nal[0] >> 1 & 0x3f; {
	case t == 32:
		s.VPS = nal
	case t == 33:
		s.SPS = nal
	case t == 34:
		s.addPPS(nal)
	case irap(t):
		s.Intra = true
	}
}

func (s *NALs) addPPS(nal []byte) {
	if s.PPS != nil {
		s.EarlierPPS = append(s.EarlierPPS, s.PPS)
	}
	s.PPS = nal
}

// PPSID returns the ID of a picture parameter set of H264 or H265, which is its first field.
func PPSID(c Codec, pps []byte) uint32 {
	r := bitReader{b: pps}
	r.skip(8)
	if c == H265 {
		r.skip(8)
	}
	return r.golomb()
}

// irap reports whether t is an IRAP NAL unit type: BLA, IDR, CRA or reserved.
func irap(t uint8) bool { return 16 <= t && t <= 23 }

// NextNAL returns the first NAL unit of b, which has a two-byte length prefix, and the
// remainder. It returns nil if b is exhausted or malformed.
func NextNAL(b []byte) (nal, rest []byte) {
	if len(b) < 3 {
		return nil, nil
	}
	size := int(binary.BigEndian.Uint16(b))
	if size == 0 || len(b) < 2+size {
		return nil, nil
	}
	return b[2 : 2+size], b[2+size:]
}
