package bitstream

// H265SPS is the beginning of a sequence parameter set (H.265 section 7.3.2.2.1).
type H265SPS struct {
	ID                   uint32
	SubLayers            int      // temporal sub-layers, at least 1
	Nested               bool     // sps_temporal_id_nesting_flag
	ProfileTierLevel     [12]byte // from general_profile_space to general_level_idc
	Chroma               uint32   // chroma_format_idc
	LumaBits, ChromaBits uint32   // bit depths
	Size                 Size     // zero if unknown
}

// ParseH265SPS parses a complete SPS NAL unit. It returns false if the unit is
// truncated or invalid.
func ParseH265SPS(nal []byte) (s H265SPS, ok bool) {
	var buf [spsSize]byte
	r := bitReader{b: unescape(buf[:0], nal)}
	s, _, ok = r.h265SPS()
	return s, ok
}

// h265SPS reads up to the bit depths; planes is separate_colour_plane_flag.
func (r *bitReader) h265SPS() (s H265SPS, planes, ok bool) {
	r.skip(16 + 4) // NAL unit header, VPS id
	s.SubLayers, s.Nested = int(r.read(3))+1, r.flag()
	for i := range s.ProfileTierLevel {
		s.ProfileTierLevel[i] = byte(r.read(8))
	}
	r.skipSubLayers(s.SubLayers - 1)
	s.ID, s.Chroma = r.golomb(), r.golomb()
	planes = s.Chroma == 3 && r.flag()
	width, height := int64(r.golomb()), int64(r.golomb())
	s.Size = r.cropped(width, height, cropUnits(s.Chroma, planes)) // the conformance window
	luma, chroma := r.golomb(), r.golomb()
	s.LumaBits, s.ChromaBits = 8+luma, 8+chroma
	return s, planes, !r.overrun && s.Size != Size{} && s.ID < 16 && s.SubLayers < 8 && s.Chroma <= 3 && max(luma, chroma) <= 8
}

// H265SetID returns the ID of a VPS, SPS or PPS, given with its NAL unit header. It
// returns false if the unit is invalid.
func H265SetID(nal []byte) (id uint32, ok bool) {
	const vps, sps = 32, 33
	if len(nal) < 3 {
		return 0, false
	}
	switch nal[0] >> 1 & 0x3f {
	case vps:
		return uint32(nal[2] >> 4), true
	case sps:
		s, ok := ParseH265SPS(nal)
		return s.ID, ok
	}
	r := bitReader{b: nal[2:]}
	id = r.golomb()
	return id, !r.overrun && id < 64
}

// skipSubLayers skips the profiles and levels of n sub-layers (section 7.3.3).
func (r *bitReader) skipSubLayers(n int) {
	if n == 0 {
		return
	}
	bits := 2 * (8 - n) // reserved
	for range n {
		if r.flag() {
			bits += 88
		}
		if r.flag() {
			bits += 8
		}
	}
	r.skip(bits)
}
