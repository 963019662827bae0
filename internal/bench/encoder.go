package bench

import "math/rand/v2"

const (
	defaultFrameRate = 30
	// keySeconds is the keyframe interval.
	keySeconds = 2
	// keyWeight is the size of a keyframe relative to a delta frame.
	keyWeight = 6
	// maxPayload is the largest RTP payload, in bytes.
	maxPayload = 1200
)

// H264 parameter sets: constrained baseline, 1280x720, no frame reordering.
var (
	spsNAL = []byte{0x67, 0x42, 0xc0, 0x1f, 0xda, 0x01, 0x40, 0x16, 0xe4}
	ppsNAL = []byte{0x68, 0xce, 0x38, 0x80}
	// seiUUID identifies our SEI user data (H.264 annex D.1.7).
	seiUUID = []byte("sluice bench 001")
)

// encoder generates frames that are structured like H264 but contain only filler.
type encoder struct {
	frameRate  int
	frameBytes int
	filler     []byte // contains neither zeros nor the first byte of stampMark
	payload    []byte
	frameNum   byte
}

func newEncoder(bitrate, frameRate int) *encoder {
	e := &encoder{
		frameRate:  frameRate,
		frameBytes: max(2*stampLen, bitrate/8*keySeconds/(keySeconds*frameRate-1+keyWeight)),
		filler:     make([]byte, 64<<10),
		payload:    make([]byte, 0, maxPayload),
	}
	for i := range e.filler {
		e.filler[i] = byte(1 + rand.IntN(int(stampMark[0])-1)) //nolint:gosec // G404: filler is not secret
	}
	return e
}

// emitFunc receives an RTP payload and the part of it that is reserved for the stamp.
// Both are valid only during the call.
type emitFunc func(payload, stamp []byte, last bool)

// frame generates the packets of the next frame.
func (e *encoder) frame(key bool, send emitFunc) {
	if key {
		e.parameters(send)
		e.frameNum = 0
		// Slice header: first macroblock 0, I, parameter set 0, frame_num 0.
		e.slice(0x60|nalIDR, [2]byte{0x88, 0x87}, e.frameBytes*keyWeight, send)
		return
	}
	e.frameNum = (e.frameNum + 1) & 0x0f
	// First macroblock 0, P, parameter set 0, four bits of frame_num.
	e.slice(0x60|1, [2]byte{0x9a | e.frameNum>>3, e.frameNum<<5 | 0x1f}, e.frameBytes, send)
}

// parameters sends the parameter sets together with an SEI that carries the stamp.
func (e *encoder) parameters(send emitFunc) {
	sei := append([]byte{nalSEI, 5, byte(len(seiUUID) + stampLen)}, seiUUID...)
	at := len(sei)
	sei = append(append(sei, make([]byte, stampLen)...), 0x80)
	p := append(e.payload[:0], 0x60|nalSTAP)
	for _, nal := range [][]byte{spsNAL, ppsNAL, sei} {
		p = append(append(p, 0, byte(len(nal))), nal...)
	}
	stamp := p[len(p)-len(sei)+at:][:stampLen]
	send(p, stamp, false)
}

// slice sends a coded slice of size bytes in fragments (RFC 6184 section 5.8).
func (e *encoder) slice(nal byte, header [2]byte, size int, send emitFunc) {
	const maxFragment = maxPayload - 2
	// The last fragment must have room for its stamp.
	if rest := size % maxFragment; rest > 0 && rest < len(header)+stampLen {
		size += len(header) + stampLen - rest
	}
	for left := size; left > 0; {
		n := min(maxFragment, left)
		fu := nal & 0x1f
		if left == size {
			fu |= 0x80
		}
		if left == n {
			fu |= 0x40
		}
		p := append(e.payload[:0], nal&0xe0|nalFU, fu)
		body := len(p)
		from := rand.IntN(len(e.filler) - maxFragment) //nolint:gosec // G404: filler is not secret
		p = append(p, e.filler[from:from+n]...)
		if left == size {
			copy(p[body:], header[:])
		}
		left -= n
		send(p, p[len(p)-stampLen:], left == 0)
	}
}
