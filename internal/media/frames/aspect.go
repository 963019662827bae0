package frames

import "github.com/sluicemedia/sluice/internal/media/bitstream"

// maxPixelAspect limits how far pixels are stretched. The widest in the standards' table is 32:11.
const maxPixelAspect = 8

// PixelAspect returns the relative width and height at which a pixel is displayed. Both are 1
// for square pixels, which all codecs but H264 and H265 have, and for a ratio beyond 8 to 1.
func (t *Track) PixelAspect() (width, height int) {
	a := bitstream.PixelAspect(t.sps())
	if a.Width == a.Height || max(a.Width, a.Height) > maxPixelAspect*min(a.Width, a.Height) {
		return 1, 1
	}
	return a.Width, a.Height
}

// sps returns the newest sequence parameter set of H264 or H265, or nil.
func (t *Track) sps() (codec bitstream.Codec, sps []byte) {
	switch b := t.Config; {
	case t.Codec == H264 && len(b) > 6:
		codec = bitstream.H264
		sps, _ = lastSet(b[6:], int(b[5]&0x1f))
	case t.Codec == H265 && len(b) > 23:
		codec = bitstream.H265
		for b = b[23:]; len(b) > 3; { // arrays of a type, a count and the sets
			kind := b[0] & 0x3f
			var set []byte
			set, b = lastSet(b[3:], int(b[1])<<8|int(b[2]))
			if kind == h265SPS {
				sps = set
			}
		}
	}
	return codec, sps
}

// lastSet returns the last of n parameter sets in a configuration record, which is the newest, and
// what follows it.
func lastSet(b []byte, n int) (set, rest []byte) {
	for range n {
		set, b = bitstream.NextNAL(b)
		if set == nil {
			return nil, nil
		}
	}
	return set, b
}
