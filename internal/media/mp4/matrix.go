package mp4

// matrix returns the transformation of the track header (ISO/IEC 14496-12 section 6.2.2).
// It turns the video clockwise and moves it back to the origin.
func (t *track) matrix() []uint32 {
	const one, minusOne, w = 1 << 16, 0xFFFF << 16, 1 << 30 // 16.16 and 2.30 fixed point
	width, height := uint32(t.Width)<<16, uint32(t.Height)<<16
	switch t.Rotation {
	case 90:
		return []uint32{0, one, 0, minusOne, 0, 0, height, 0, w}
	case 180:
		return []uint32{minusOne, 0, 0, 0, minusOne, 0, width, height, w}
	case 270:
		return []uint32{0, minusOne, 0, one, 0, 0, 0, width, w}
	}
	return identityMatrix
}
