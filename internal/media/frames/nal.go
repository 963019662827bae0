package frames

import (
	"encoding/binary"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// lengthSize is the size in bytes of the length prefix of each NAL unit.
const lengthSize = 4

// nalWriter builds a sequence of length-prefixed NAL units.
type nalWriter struct {
	out      []byte
	fragment int // offset of the length prefix of the incomplete fragmented unit, or -1
}

func newNALWriter(packets []*packet.Packet) nalWriter {
	const perPacket = 8 // most bytes added per packet, unless it aggregates many small units
	return nalWriter{out: make([]byte, 0, payloadSize(packets)+perPacket*len(packets)), fragment: -1}
}

// appendUnit appends a complete NAL unit and returns its copy in w.out.
func (w *nalWriter) appendUnit(nal []byte) []byte {
	w.out = binary.BigEndian.AppendUint32(w.out, uint32(len(nal)))
	w.out = append(w.out, nal...)
	return w.out[len(w.out)-len(nal):]
}

// startFragment starts a fragmented NAL unit with its header and first piece. It
// returns false if another one is incomplete.
func (w *nalWriter) startFragment(piece []byte, header ...byte) bool {
	if w.fragment >= 0 {
		return false
	}
	w.fragment = len(w.out)
	w.out = append(w.out, 0, 0, 0, 0)
	w.out = append(w.out, header...)
	w.out = append(w.out, piece...)
	return true
}

// appendFragment appends a piece and reports whether a fragmented unit was in progress.
func (w *nalWriter) appendFragment(piece []byte) bool {
	w.out = append(w.out, piece...)
	return w.fragment >= 0
}

// endFragment completes the fragmented unit and returns it.
func (w *nalWriter) endFragment() []byte {
	nal := w.out[w.fragment+lengthSize:]
	binary.BigEndian.PutUint32(w.out[w.fragment:], uint32(len(nal)))
	w.fragment = -1
	return nal
}
