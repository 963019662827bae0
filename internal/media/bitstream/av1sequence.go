package bitstream

// AV1Sequence holds the profile, size and sample format from a sequence header (AV1
// bitstream specification section 5.5).
type AV1Sequence struct {
	Profile                    uint8
	Level, Tier                uint8 // of the first operating point
	Reduced                    bool  // reduced_still_picture_header: every frame is a keyframe
	BitDepth                   uint8
	Monochrome                 bool
	SubsamplingX, SubsamplingY bool
	ChromaPosition             uint8
	Color                      Color
	Size                       Size // maximum frame size; zero if unknown
}

// ParseAV1Sequence parses the payload of a sequence header OBU. It returns false if the
// payload is truncated or invalid.
func ParseAV1Sequence(payload []byte) (s AV1Sequence, ok bool) {
	r := bitReader{b: payload}
	s.Profile = uint8(r.read(3))
	r.skip(1) // still_picture
	s.Reduced = r.flag()
	if s.Reduced {
		s.Level = uint8(r.read(5))
	} else {
		s.operatingPoints(&r)
	}
	widthBits, heightBits := int(r.read(4))+1, int(r.read(4))+1
	if size := (Size{int(r.read(widthBits)) + 1, int(r.read(heightBits)) + 1}); !r.overrun {
		s.Size = size.validOrZero()
	}
	s.skipTools(&r)
	s.colorConfig(&r)
	return s, !r.overrun && s.Profile <= 2 && s.Size != Size{}
}

// operatingPoints reads timing_info, decoder_model_info and the operating points.
func (s *AV1Sequence) operatingPoints(r *bitReader) {
	model, delayBits := false, 0
	if r.flag() { // timing_info_present_flag
		r.skip(64)
		if r.flag() {
			r.golomb() // uvlc has the same form (section 4.10.3)
		}
		model = r.flag()
		if model {
			delayBits = int(r.read(5)) + 1
			r.skip(32 + 5 + 5)
		}
	}
	display := r.flag()
	for i := range r.read(5) + 1 {
		r.skip(12)
		level, tier := r.read(5), uint32(0)
		if level > 7 {
			tier = r.bit()
		}
		if i == 0 {
			s.Level, s.Tier = uint8(level), uint8(tier)
		}
		if model && r.flag() {
			r.skip(2*delayBits + 1)
		}
		if display && r.flag() {
			r.skip(4)
		}
	}
}

// skipTools skips the flags that enable coding tools.
func (s *AV1Sequence) skipTools(r *bitReader) {
	if !s.Reduced && r.flag() { // frame_id_numbers_present_flag
		r.skip(4 + 3)
	}
	r.skip(3) // superblock size, intra filters
	if !s.Reduced {
		r.skip(4) // compound modes, warped motion, dual filter
		orderHint := r.flag()
		if orderHint {
			r.skip(2)
		}
		chosen := r.flag() // seq_choose_screen_content_tools
		if screen := chosen || r.flag(); screen && !r.flag() {
			r.skip(1) // seq_force_integer_mv
		}
		if orderHint {
			r.skip(3)
		}
	}
	r.skip(3) // superres, CDEF, loop restoration
}

// colorConfig reads color_config (section 5.5.2).
func (s *AV1Sequence) colorConfig(r *bitReader) {
	s.BitDepth = 8 + 2*uint8(r.bit())
	if s.Profile == 2 && s.BitDepth == 10 && r.flag() {
		s.BitDepth = 12
	}
	s.Monochrome = s.Profile != 1 && r.flag()
	s.Color = Color{Primaries: Unspecified, Transfer: Unspecified, Matrix: Unspecified}
	if r.flag() { // color_description_present_flag
		s.Color = Color{Primaries: uint8(r.read(8)), Transfer: uint8(r.read(8)), Matrix: uint8(r.read(8))}
	}
	sRGB := Color{Primaries: 1, Transfer: 13} // BT.709 primaries, sRGB transfer, identity matrix
	if s.Color == sRGB && !s.Monochrome {
		s.Color.Range = FullRange
		return
	}
	s.Color.Range = LimitedRange + Range(r.bit())
	switch {
	case s.Monochrome || s.Profile == 0:
		s.SubsamplingX, s.SubsamplingY = true, true
	case s.BitDepth == 12:
		s.SubsamplingX = r.flag()
		s.SubsamplingY = s.SubsamplingX && r.flag()
	case s.Profile == 2:
		s.SubsamplingX = true
	}
	if s.SubsamplingY && !s.Monochrome {
		s.ChromaPosition = uint8(r.read(2))
	}
}
