package bitstream

// H265Order finds the pictures of an H265 stream that are shown before one that was sent
// earlier. The zero value is ready for use.
type H265Order struct {
	// From the last SPS and PPS (H.265 sections 7.3.2.2.1 and 7.3.2.3.1).
	orderBits  int // of slice_pic_order_cnt_lsb; 0 without a valid SPS
	planes     bool
	hasPPS     bool
	outputFlag bool
	extraBits  int

	highest uint32 // the highest picture order count so far
	ordered bool   // highest is valid
}

// Parameters reads the SPS and the PPS, where present.
func (o *H265Order) Parameters(sets *NALs) {
	if sets.SPS != nil {
		var buf [spsSize]byte
		r := bitReader{b: unescape(buf[:0], sets.SPS)}
		_, planes, ok := r.h265SPS()
		o.planes, o.orderBits = planes, 0
		if bits := r.golomb(); ok && !r.overrun && bits <= 12 {
			o.orderBits = int(bits) + 4
		}
	}
	if len(sets.PPS) > 2 {
		r := bitReader{b: sets.PPS[2:]}
		r.golomb() // PPS ID
		r.golomb() // SPS ID
		r.skip(1)  // dependent_slice_segments_enabled_flag
		o.outputFlag, o.extraBits = r.flag(), int(r.read(3))
		o.hasPPS = !r.overrun
	}
}

// Lost must be called when packets are missing: they may have reset the order count.
func (o *H265Order) Lost() { o.ordered = false }

// Reordered reads the next payload and reports whether it begins a picture that is out of
// order. B slices alone prove nothing, because low-delay encoders use them too.
func (o *H265Order) Reordered(b []byte) (found bool) {
	const ap, fu = 48, 49
	if len(b) < 3 || o.orderBits == 0 || !o.hasPPS {
		return false
	}
	switch kind := b[0] >> 1 & 0x3f; kind {
	case ap:
		for nal, rest := NextNAL(b[2:]); len(nal) >= 2; nal, rest = NextNAL(rest) {
			found = baseLayer(nal) && o.slice(nal[0]>>1&0x3f, nal[2:]) || found
		}
		return found
	case fu:
		return baseLayer(b) && b[2]&0x80 != 0 && o.slice(b[2]&0x3f, b[3:])
	default:
		return baseLayer(b) && o.slice(kind, b[2:])
	}
}

// slice reads the header of a picture's first slice segment (section 7.3.6.1).
func (o *H265Order) slice(kind uint8, b []byte) (reordered bool) {
	const lastSlice, idr, idrWithoutLeading, sliceB = 21, 19, 20, 0
	if kind > lastSlice || len(b) == 0 || b[0]&0x80 == 0 {
		return false
	}
	var buf [maxSliceHeader]byte
	r := bitReader{b: unescape(buf[:0], b), at: 1}
	if irap(kind) {
		r.skip(1) // no_output_of_prior_pics_flag
	}
	r.golomb() // picture parameter set
	r.skip(o.extraBits)
	sliceType := r.golomb()
	if o.outputFlag {
		r.skip(1)
	}
	if o.planes {
		r.skip(2)
	}
	var order uint32
	if kind != idr && kind != idrWithoutLeading {
		order = r.read(o.orderBits)
	}
	half := uint32(1) << (o.orderBits - 1)
	switch {
	case r.overrun:
		o.ordered = false
	case irap(kind), !o.ordered, (order-o.highest)&(2*half-1) < half:
		o.highest, o.ordered = order, true
	default:
		return sliceType == sliceB
	}
	return false
}
