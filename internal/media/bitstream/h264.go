package bitstream

// H264SPS holds the profile, picture order and size fields of a sequence parameter set
// (ITU-T H.264, 7.3.2.1.1).
type H264SPS struct {
	Profile, Constraints uint8
	Chroma               uint32 // chroma_format_idc
	LumaBits, ChromaBits uint32 // bit depths
	Planes               bool   // separate colour planes
	FrameNumBits         int
	OrderType            uint32 // pic_order_cnt_type; 2: output in decoding order
	OrderBits            int    // of pic_order_cnt_lsb, for type 0
	FramesOnly           bool
	Size                 Size // zero if unknown
}

// ParseH264SPS parses a complete SPS NAL unit. It returns false if the unit is
// truncated or invalid.
func ParseH264SPS(nal []byte) (s H264SPS, ok bool) {
	if len(nal) < 4 {
		return s, false
	}
	var buf [spsSize]byte
	r := bitReader{b: unescape(buf[:0], nal[4:])}
	return r.h264SPS(nal[1], nal[2])
}

// h264SPS reads from after the level up to vui_parameters_present_flag.
func (r *bitReader) h264SPS(profile, constraints uint8) (s H264SPS, ok bool) {
	s.Profile, s.Constraints = profile, constraints
	r.golomb()                                   // id
	s.Chroma, s.LumaBits, s.ChromaBits = 1, 8, 8 // 4:2:0
	switch s.Profile {
	case 100, 110, 122, 244, 44, 83, 86, 118, 128, 138, 139, 134, 135:
		s.Chroma = r.golomb()
		if s.Chroma == 3 {
			s.Planes = r.flag()
		}
		s.LumaBits, s.ChromaBits = 8+r.golomb(), 8+r.golomb()
		r.skip(1) // lossless
		if r.flag() {
			r.skipScalingLists(s.Chroma)
		}
	}
	s.FrameNumBits = int(r.golomb()) + 4
	s.OrderType = r.golomb()
	switch s.OrderType {
	case 0:
		s.OrderBits = int(r.golomb()) + 4
	case 1:
		r.skip(1)
		r.golomb() // signed, but of the same length
		r.golomb()
		for range min(r.golomb(), 255) {
			r.golomb()
		}
	}
	r.golomb() // reference frames
	r.skip(1)  // gaps
	width := 16 * (int64(r.golomb()) + 1)
	height := 16 * (int64(r.golomb()) + 1)
	s.FramesOnly = r.flag()
	ok = !r.overrun && s.FrameNumBits <= 16 && s.OrderBits <= 16 && s.OrderType <= 2 &&
		s.Chroma <= 3 && s.LumaBits <= 14 && s.ChromaBits <= 14
	units := cropUnits(s.Chroma, s.Planes)
	if !s.FramesOnly {
		height, units.Height = 2*height, 2*units.Height
		r.skip(1)
	}
	r.skip(1)
	s.Size = r.cropped(width, height, units)
	return s, ok
}

// maxSliceHeader exceeds the number of bytes that are parsed of any slice header.
const maxSliceHeader = 32

// H264Slice is the beginning of a slice header (H.264, 7.3.3).
type H264Slice struct {
	B, Reference, IDR bool
	Order             uint32 // pic_order_cnt_lsb
	Ordered           bool   // Order is valid
}

// FindH264Slice parses the header of the first slice that starts in an RFC 6184
// payload, using sps. It returns false if there is none.
func FindH264Slice(b []byte, sps *H264SPS) (s H264Slice, ok bool) {
	const stapA, fuA = 24, 28
	if len(b) < 2 {
		return s, false
	}
	switch kind := b[0] & 0x1f; kind {
	case stapA:
		for nal, rest := NextNAL(b[1:]); nal != nil; nal, rest = NextNAL(rest) {
			if k := nal[0] & 0x1f; k == 1 || k == 5 {
				return readSlice(nal[0], nal[1:], sps)
			}
		}
	case fuA:
		if k := b[1] & 0x1f; b[1]&0x80 != 0 && (k == 1 || k == 5) {
			return readSlice(b[0]&0x60|k, b[2:], sps)
		}
	case 1, 5:
		return readSlice(b[0], b[1:], sps)
	}
	return s, false
}

func readSlice(header byte, b []byte, sps *H264SPS) (s H264Slice, ok bool) {
	s.Reference, s.IDR = header&0x60 != 0, header&0x1f == 5
	var buf [maxSliceHeader]byte
	r := bitReader{b: unescape(buf[:0], b)}
	r.golomb() // first macroblock
	s.B = r.golomb()%5 == 1
	r.golomb() // picture parameter set
	if sps.OrderType == 0 && sps.FrameNumBits > 0 {
		if sps.Planes {
			r.skip(2)
		}
		r.skip(sps.FrameNumBits)
		if !sps.FramesOnly && r.flag() { // a field
			r.skip(1)
		}
		if s.IDR {
			r.golomb()
		}
		s.Order, s.Ordered = r.read(min(sps.OrderBits, 16)), true // an invalid SPS can state billions
	}
	return s, !r.overrun
}

// H264SetID returns the ID of a parameter set (NAL unit type 7, 8 or 13), given with
// its header.
func H264SetID(nal []byte) (id uint32, ok bool) {
	at := 1
	if len(nal) > 0 && nal[0]&0x1f == 7 {
		at = 4 // after profile and level
	}
	if len(nal) <= at {
		return 0, false
	}
	var buf [8]byte
	r := bitReader{b: unescape(buf[:0], nal[at:])}
	id = r.golomb()
	return id, !r.overrun
}

// RecoveryPoint reports whether an SEI NAL unit, given with its header, marks its
// picture as a point where decoding can start (H.264 section D.2.8, recovery_frame_cnt
// 0).
func RecoveryPoint(sei []byte) bool {
	const recovery = 6
	var buf [64]byte // messages before it are short
	b := unescape(buf[:0], sei)
	for b = b[min(1, len(b)):]; len(b) > 2; {
		kind, size := 0, 0
		for _, v := range []*int{&kind, &size} { // each is a sum of bytes that ends with one below 255
			for len(b) > 0 {
				last := b[0]
				*v, b = *v+int(last), b[1:]
				if last != 0xff {
					break
				}
			}
		}
		if size > len(b) {
			return false
		}
		if kind == recovery {
			return size > 0 && b[0]&0x80 != 0
		}
		b = b[size:]
	}
	return false
}
