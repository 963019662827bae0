package bitstream

import "encoding/binary"

// Fields of the aggregation header (AV1 RTP specification section 4.4).
const (
	av1Continues   = 0x80 // Z: the first element continues an OBU
	av1Unfinished  = 0x40 // Y: the last element continues in the next packet
	av1Count       = 0x30 // W: the number of elements, of which the last has no length; if 0, all have one
	av1NewSequence = 0x08 // N
)

// MaxAV1Growth is the most bytes that AppendAV1Joined adds to a payload of up to 16 KiB.
const MaxAV1Growth = 6

// AV1Edges reports whether an AV1 payload, which must not be empty, begins and ends between two OBUs.
func AV1Edges(payload []byte) (begins, ends bool) {
	return payload[0]&av1Continues == 0, payload[0]&av1Unfinished == 0
}

// AppendAV1Joined appends an AV1 payload to b, with half of an empty padding OBU at one or both
// ends: the second half before it if toPrevious is set, and the first half after it if toNext is
// set. Two packets that are so joined no longer meet between OBUs.
func AppendAV1Joined(b, payload []byte, toPrevious, toNext bool) []byte {
	const trailingBits = 0x80
	header, elements := payload[0]&^av1Count, payload[1:]
	at := len(b)
	b = append(b, header)
	if toPrevious {
		b[at] |= av1Continues
		b = append(b, 1, trailingBits)
	}
	last := lastAV1Element(elements, int(payload[0]&av1Count>>4))
	b = append(b, elements[:last]...)
	if last < len(elements) {
		b = binary.AppendUvarint(b, uint64(len(elements)-last))
		b = append(b, elements[last:]...)
	}
	if toNext {
		b[at] |= av1Unfinished
		b = append(b, 1, obuPadding<<3)
	}
	return b
}

// lastAV1Element returns the offset of the element that has no length, or len(elements) if there is none.
func lastAV1Element(elements []byte, count int) (at int) {
	if count == 0 {
		return len(elements)
	}
	for range count - 1 {
		length, used := leb128(elements[at:])
		if used == 0 || at+used+length > len(elements) {
			return len(elements)
		}
		at += used + length
	}
	return at
}

// SetAV1NewSequence changes the N bit of an AV1 payload, which must not be empty. libwebrtc
// recognizes a keyframe by it, and discards a packet that has it and continues an OBU.
func SetAV1NewSequence(payload []byte, startsKeyframe bool) {
	switch {
	case payload[0]&av1Continues != 0:
		payload[0] &^= av1NewSequence
	case startsKeyframe:
		payload[0] |= av1NewSequence
	}
}
