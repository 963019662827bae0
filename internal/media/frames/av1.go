package frames

import (
	"encoding/binary"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Types of OBUs and flags of their header (AV1 bitstream specification sections 6.2.2 and 5.3.2).
const (
	obuSequenceHeader    = 1
	obuTemporalDelimiter = 2
	obuFrameHeader       = 3
	obuFrame             = 6
	obuTileList          = 8
	obuPadding           = 15

	obuForbidden, obuExtended, obuSized = 0x80, 0x04, 0x02
)

// av1 depacketizes the AV1 RTP payload format.
type av1 struct{}

// temporalUnit is a frame of AV1 that is being assembled.
type temporalUnit struct {
	joinResult
	obu       []byte // the fragments of the current OBU
	continues bool   // the current OBU continues in the next packet
	sequence  *Track // from the sequence header; nil if there is none
	reduced   bool   // frame headers have no frame type
}

func (av1) isFrameStart(payload []byte) bool { return bitstream.StartsKeyframe(bitstream.AV1, payload) }

func (av1) join(packets []*packet.Packet) joinResult {
	var u temporalUnit
	u.data = make([]byte, 0, payloadSize(packets)+8)
	for _, p := range packets {
		if len(p.Payload) > 0 && !u.addPayload(p.Payload) {
			return joinResult{}
		}
	}
	u.ok = !u.continues
	return u.joinResult
}

// addPayload parses the aggregation header and the OBU elements (RTP specification
// sections 4.4 and 4.5). It returns false if they are malformed.
func (u *temporalUnit) addPayload(b []byte) bool {
	z, y, w := b[0]&0x80 != 0, b[0]&0x40 != 0, int(b[0]>>4&3)
	if z != u.continues || len(b) < 2 {
		return false
	}
	u.continues, b = y, b[1:]
	for i := 1; len(b) > 0; i++ {
		element, rest, ok := b, []byte(nil), true
		if i != w { // the last of W elements has no length
			element, rest, ok = cutSized(b)
		}
		if !ok {
			return false
		}
		u.obu, b = append(u.obu, element...), rest
		if y && len(b) == 0 {
			break
		}
		if len(u.obu) > 0 && !u.addOBU(u.obu) {
			return false
		}
		u.obu = u.obu[:0]
	}
	return true
}

// addOBU appends an OBU with the size field that containers require. It returns false
// if the OBU is malformed.
func (u *temporalUnit) addOBU(obu []byte) bool {
	kind, header := obu[0]>>3&0x0f, 1+int(bits(obu[0]&obuExtended != 0))
	if obu[0]&obuForbidden != 0 || len(obu) < header {
		return false
	}
	payload := obu[header:]
	if obu[0]&obuSized != 0 {
		sized, rest, ok := cutSized(payload)
		if !ok || len(rest) > 0 {
			return false
		}
		payload = sized
	}
	if kind == obuTemporalDelimiter || kind == obuTileList || kind == obuPadding {
		return true // AV1 ISOBMFF binding section 2.4: samples do not hold these
	}
	start := len(u.data)
	u.data = append(append(u.data, obu[0]|obuSized), obu[1:header]...)
	u.data = append(binary.AppendUvarint(u.data, uint64(len(payload))), payload...)
	switch kind {
	case obuSequenceHeader:
		s, ok := bitstream.ParseAV1Sequence(payload)
		if !ok || len(payload) > maxSetSize {
			return false
		}
		u.sequence, u.reduced = describeAV1(s, u.data[start:]), s.Reduced
	case obuFrame, obuFrameHeader:
		if len(payload) == 0 {
			return false
		}
		// Decoding can start at a sequence header followed by a shown key frame:
		// show_existing_frame 0, frame_type 0, show_frame 1.
		if !u.hasMedia && (u.reduced || payload[0]>>4 == 1) {
			u.track = u.sequence
		}
		u.hasMedia = true
	}
	return true
}

// cutSized splits off the field at the start of b, which has a LEB128 length prefix.
func cutSized(b []byte) (field, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	return b[n:][:size], b[n:][size:], true
}

// describeAV1 builds the AV1CodecConfigurationRecord (AV1 ISOBMFF binding section 2.3.3).
func describeAV1(s bitstream.AV1Sequence, obu []byte) *Track {
	samples := bits(s.BitDepth > 8, s.BitDepth == 12, s.Monochrome, s.SubsamplingX, s.SubsamplingY)
	b := []byte{0x81, s.Profile<<5 | s.Level, s.Tier<<7 | samples<<2 | s.ChromaPosition, 0}
	return videoTrack(AV1, s.Size, append(b, obu...))
}
