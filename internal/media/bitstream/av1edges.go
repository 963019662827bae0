package bitstream

import "iter"

// Fields of the aggregation header (AV1 RTP specification section 4.4).
const (
	av1Continues   = 0x80 // Z: the first element continues an OBU
	av1Unfinished  = 0x40 // Y: the last element continues in the next packet
	av1Count       = 0x30 // W: the number of elements, of which the last has no length; if 0, all have one
	av1NewSequence = 0x08 // N
)

// AV1Edges reports whether an AV1 payload, which must not be empty, begins and ends between two OBUs.
func AV1Edges(payload []byte) (begins, ends bool) {
	return payload[0]&av1Continues == 0, payload[0]&av1Unfinished == 0
}

// av1Elements returns the elements of a payload, which must not be empty. It stops at an invalid length.
func av1Elements(payload []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		count, b := int(payload[0]&av1Count>>4), payload[1:]
		for i := 1; len(b) > 0; i++ {
			length, used := len(b), 0
			if i != count {
				length, used = leb128(b)
			}
			if length == 0 && used == 0 || used+length > len(b) || !yield(b[used:used+length]) {
				return
			}
			b = b[used+length:]
		}
	}
}

// AV1BeginsLayer reports whether a payload, which must not be empty, begins with an OBU that names
// its layer. A packet must not mix layers (AV1 RTP specification section 5).
func AV1BeginsLayer(payload []byte) bool {
	const extended = 0x04
	for element := range av1Elements(payload) {
		return payload[0]&av1Continues == 0 && len(element) > 0 && element[0]&extended != 0
	}
	return false
}

// av1LengthSize is the size of every length that av1Writer writes, so that an element can grow.
const av1LengthSize = 2

// av1Writer builds a payload of less than 16 KiB.
type av1Writer struct {
	b    []byte
	last int // offset of the last element's length; 0 before the first
}

func (w *av1Writer) reset(header byte) {
	w.b = append(w.b[:0], header&^av1Count)
	w.last = 0
}

// add appends an element, or with continues extends the last one.
func (w *av1Writer) add(element []byte, continues bool) {
	if !continues || w.last == 0 {
		w.last = len(w.b)
		w.b = append(w.b, 0, 0)
	}
	w.b = append(w.b, element...)
	length := len(w.b) - w.last - av1LengthSize
	w.b[w.last] = byte(length) | 0x80
	w.b[w.last+1] = byte(length >> 7)
}

func (w *av1Writer) addAll(payload []byte) {
	for element := range av1Elements(payload) {
		w.add(element, false)
	}
}

// AV1Rewriter changes the boundaries between AV1 payloads, which must not be empty. Its results are
// valid until the next call.
type AV1Rewriter struct{ first, second av1Writer }

// Join returns a payload with half of an empty padding OBU at one or both ends: the second half
// before it if toPrevious is set, and the first half after it if toNext is set. Two packets that
// are so joined no longer meet between OBUs.
func (r *AV1Rewriter) Join(payload []byte, toPrevious, toNext bool) []byte {
	const trailingBits = 0x80
	w := &r.first
	w.reset(payload[0])
	if toPrevious {
		w.b[0] |= av1Continues
		w.add([]byte{trailingBits}, false)
	}
	w.addAll(payload)
	if toNext {
		w.b[0] |= av1Unfinished
		w.add([]byte{obuPadding << 3}, false)
	}
	return w.b
}

// Fill moves bytes from the payload b to the one before it, a, until that has size bytes. rest is
// what remains of b, which may be nothing.
func (r *AV1Rewriter) Fill(a, b []byte, size int) (filled, rest []byte) {
	first, second := &r.first, &r.second
	first.reset(a[0] &^ av1Unfinished)
	first.addAll(a)
	second.reset(b[0] & av1Unfinished)
	continues := b[0]&av1Continues != 0
	for element := range av1Elements(b) {
		room := size - len(first.b)
		if !continues {
			room -= av1LengthSize
		}
		n := min(max(room, 0), len(element))
		switch {
		case second.last != 0:
			second.add(element, false)
		case n == len(element):
			first.add(element, continues)
		case n > 0 || continues:
			first.add(element[:n], continues)
			first.b[0] |= av1Unfinished
			second.b[0] |= av1Continues
			second.add(element[n:], false)
		default:
			second.add(element, false)
		}
		continues = false
	}
	if second.last == 0 {
		first.b[0] |= b[0] & av1Unfinished
		return first.b, nil
	}
	return first.b, second.b
}

// SetAV1NewSequence sets the N bit of an AV1 payload, which must not be empty, only if it begins a
// keyframe. libwebrtc starts to decode at every packet with that bit.
func SetAV1NewSequence(payload []byte, inKeyframe bool) {
	payload[0] &^= av1NewSequence
	if inKeyframe && payload[0]&av1Continues == 0 {
		payload[0] |= av1NewSequence
	}
}
