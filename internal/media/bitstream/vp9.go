package bitstream

// VP9Keyframe is the uncompressed header of a keyframe (VP9 bitstream specification section 6.2).
type VP9Keyframe struct {
	Profile, BitDepth          uint8
	ColorSpace                 uint8 // 0 to 7
	FullRange                  bool
	SubsamplingX, SubsamplingY bool
	Size                       Size // zero if unknown
}

// ParseVP9Keyframe parses the start of a frame and reports whether it is a keyframe. If
// the header of a keyframe is truncated or invalid, Size is zero.
func ParseVP9Keyframe(frame []byte) (k VP9Keyframe, key bool) {
	const rgb, syncCode = 7, 0x498342
	r := bitReader{b: frame}
	marker := r.read(2)
	k.Profile, k.BitDepth = uint8(r.bit()|r.bit()<<1), 8
	if k.Profile == 3 {
		r.skip(1)
	}
	if existing, delta := r.flag(), r.flag(); marker != 2 || existing || delta {
		return k, false
	}
	r.skip(2) // show_frame, error_resilient_mode
	synced := r.read(24) == syncCode
	if k.Profile >= 2 {
		k.BitDepth = 10 + 2*uint8(r.bit())
	}
	k.ColorSpace = uint8(r.read(3))
	k.FullRange = k.ColorSpace == rgb || r.flag()
	switch {
	case k.Profile&1 == 0:
		k.SubsamplingX, k.SubsamplingY = true, true
	case k.ColorSpace == rgb:
		r.skip(1)
	default:
		k.SubsamplingX, k.SubsamplingY = r.flag(), r.flag()
		r.skip(1)
	}
	if s := (Size{int(r.read(16)) + 1, int(r.read(16)) + 1}); synced && !r.overrun {
		k.Size = s.validOrZero()
	}
	return k, true
}
