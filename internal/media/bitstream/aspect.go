package bitstream

// extendedAspect is the aspect_ratio_idc that a width and a height follow.
const extendedAspect = 255

// PixelAspect returns the sample aspect ratio in a sequence parameter set of H264 or H265: the
// relative width and height of a pixel. It returns the zero Size if the set states none.
func PixelAspect(c Codec, sps []byte) Size {
	r, ok := findVUI(c, sps)
	if hasVUI, hasAspect := r.flag(), r.flag(); !ok || !hasVUI || !hasAspect {
		return Size{}
	}
	// Table E-1, which is the same in both standards.
	known := [...]Size{
		{},
		{1, 1},
		{12, 11},
		{10, 11},
		{16, 11},
		{40, 33},
		{24, 11},
		{20, 11},
		{32, 11},
		{80, 33},
		{18, 11},
		{15, 11},
		{64, 33},
		{160, 99},
		{4, 3},
		{3, 2},
		{2, 1},
	}
	var aspect Size
	if idc := int(r.read(8)); idc == extendedAspect {
		aspect = Size{int(r.read(16)), int(r.read(16))}
	} else if idc < len(known) {
		aspect = known[idc]
	}
	if r.overrun || aspect.Width == 0 || aspect.Height == 0 {
		return Size{}
	}
	return aspect
}

// findVUI returns a reader of an unescaped sequence parameter set, at vui_parameters_present_flag.
func findVUI(c Codec, sps []byte) (r bitReader, ok bool) {
	r.b = unescape(make([]byte, 0, len(sps)), sps)
	switch {
	case c == H264 && len(sps) >= 4:
		r.skip(32)
		_, ok = r.h264SPS(sps[1], sps[2])
	case c == H265:
		var s H265SPS
		s, _, ok = r.h265SPS()
		ok = ok && r.skipToH265VUI(s.SubLayers)
	}
	return r, ok
}

// skipToH265VUI skips the fields between the bit depths and vui_parameters_present_flag (H.265
// section 7.3.2.2.1), and reports whether they are valid.
func (r *bitReader) skipToH265VUI(subLayers int) bool {
	orderBits := int(r.golomb()&15) + 4
	if !r.flag() { // only the highest sub-layer states its buffering
		subLayers = 1
	}
	r.skipGolombs(3*subLayers + 6) // and the sizes of blocks
	if enabled := r.flag(); enabled && r.flag() {
		r.skipH265ScalingLists()
	}
	r.skip(2)     // AMP, SAO
	if r.flag() { // PCM
		r.skip(8)
		r.skipGolombs(2)
		r.skip(1)
	}
	if !r.skipShortTermSets() {
		return false
	}
	if r.flag() { // long-term reference pictures
		r.skip(int(min(r.golomb(), 33)) * (orderBits + 1))
	}
	r.skip(2) // temporal motion vectors, intra smoothing
	return !r.overrun
}

// skipGolombs skips n Exp-Golomb codes, signed or not.
func (r *bitReader) skipGolombs(n int) {
	for range n {
		r.golomb()
	}
}

// skipH265ScalingLists skips scaling_list_data (H.265 section 7.3.4).
func (r *bitReader) skipH265ScalingLists() {
	// The lists of the two largest sizes have a DC value too.
	for _, size := range []struct{ lists, values int }{{6, 16}, {6, 64}, {6, 65}, {2, 65}} {
		for range size.lists {
			if r.flag() {
				r.skipGolombs(size.values)
			} else {
				r.golomb()
			}
		}
	}
}

// skipShortTermSets skips the short-term reference picture sets (H.265 section 7.3.7), and
// reports whether their sizes are valid.
func (r *bitReader) skipShortTermSets() bool {
	const maxSets, maxPictures = 64, 16
	sets, pictures := r.golomb(), uint64(0)
	for i := range min(sets, maxSets) {
		if i > 0 && r.flag() { // predicted from the previous set
			r.skip(1)
			r.golomb()
			candidates := pictures + 1
			for pictures = 0; candidates > 0; candidates-- {
				if used := r.flag(); used || r.flag() {
					pictures++
				}
			}
			continue
		}
		pictures = uint64(r.golomb()) + uint64(r.golomb())
		if pictures > maxPictures {
			return false
		}
		for range pictures {
			r.golomb()
			r.skip(1)
		}
	}
	return sets <= maxSets
}
