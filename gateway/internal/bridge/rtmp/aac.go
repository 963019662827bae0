package rtmp

import "cmp"

// Audio object types (ISO/IEC 14496-3 section 1.5.1.1).
const (
	aacSBR    = 5
	aacPS     = 29
	aacEscape = 31
)

// parseAACConfig returns the output rate and channels that an AudioSpecificConfig begins with
// (ISO/IEC 14496-3 section 1.6.2.1), or a rate of 0. A decoder may find more of either in HE-AAC
// that is signaled as AAC-LC.
func parseAACConfig(config []byte) (rate, channels int) {
	r := aacReader{data: config}
	objectType, rate, layout := r.objectType(), r.rate(), r.bits(4)
	if objectType == aacSBR || objectType == aacPS {
		rate = r.rate()
		r.objectType()
	}
	if objectType == 0 || r.position > 8*len(config) {
		return 0, 0
	}
	switch {
	case objectType == aacPS:
		channels = 2
	case layout == 0:
		channels = r.programChannels()
	default:
		channels = [16]int{0, 1, 2, 3, 4, 5, 6, 8, 11: 7, 8, 24, 8}[layout]
	}
	return rate, cmp.Or(channels, 2) // the program config element may be in the frames
}

// aacReader reads the fields of an AudioSpecificConfig, and zeros after its end.
type aacReader struct {
	data     []byte
	position int // in bits
}

func (r *aacReader) bits(count int) (n int) {
	for range count {
		n <<= 1
		if r.position < 8*len(r.data) {
			n |= int(r.data[r.position/8] >> (7 - r.position%8) & 1)
		}
		r.position++
	}
	return n
}

// skipOptional skips a flag and, if it is set, count bits.
func (r *aacReader) skipOptional(count int) { r.bits(count * r.bits(1)) }

func (r *aacReader) objectType() int {
	if t := r.bits(5); t != aacEscape {
		return t
	}
	return 32 + r.bits(6)
}

func (r *aacReader) rate() int {
	if i := r.bits(4); i < 15 {
		return [15]int{96000, 88200, 64000, 48000, 44100, 32000, 24000, 22050, 16000, 12000, 11025, 8000, 7350}[i]
	}
	return r.bits(24)
}

// programChannels counts the channels in the program config element of a GASpecificConfig
// (section 4.4.1).
func (r *aacReader) programChannels() int {
	r.bits(1)          // frame length
	r.skipOptional(14) // core coder delay
	r.bits(11)         // extension flag, instance tag, object type, rate
	front, side, back, channels := r.bits(4), r.bits(4), r.bits(4), r.bits(2)
	r.bits(7)         // data and coupling elements
	r.skipOptional(4) // mono mixdown
	r.skipOptional(4) // stereo mixdown
	r.skipOptional(3) // matrix mixdown
	for range front + side + back {
		channels += 1 + r.bits(5)>>4 // the first bit marks a pair
	}
	return channels
}
