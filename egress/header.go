package egress

import "encoding/binary"

const (
	rtpHeader     = 12
	maxExtension  = 16 // longest value of a one-byte header extension
	maxHeader     = rtpHeader + 4 + int(extensionKinds)*(1+maxExtension) + 3
	oneByteHeader = 0xBEDE // RFC 8285 section 4.2
)

// extensionKinds is one more than the highest ExtensionKind.
const extensionKinds = ExtensionColorSpace + 1

// extensionIDs holds the negotiated ID of each kind, or 0.
type extensionIDs [extensionKinds]uint8

func newExtensionIDs(negotiated map[ExtensionKind]uint8) (ids extensionIDs) {
	for kind, id := range negotiated {
		if kind < extensionKinds && id >= 1 && id <= 14 { // RFC 8285 section 4.2
			ids[kind] = id
		}
	}
	return ids
}

// header is the RTP header of an outgoing packet.
type header struct {
	payloadType uint8
	marker      bool
	seq         uint16
	timestamp   uint32
	ssrc        uint32
	mid         string
	ids         *extensionIDs
	forward     []HeaderExtension
	// transportSeq is written when hasTransport is set.
	transportSeq uint16
	hasTransport bool
	playoutDelay uint32 // the whole extension element, or 0
}

// put writes the header to b, which must hold maxHeader bytes, and returns its length.
// It omits extensions that were not negotiated or do not fit the one-byte form, and all
// but the first of each kind.
func (h *header) put(b []byte) int {
	b[0], b[1] = 0x80, h.payloadType&0x7f
	if h.marker {
		b[1] |= 0x80
	}
	binary.BigEndian.PutUint16(b[2:], h.seq)
	binary.BigEndian.PutUint32(b[4:], h.timestamp)
	binary.BigEndian.PutUint32(b[8:], h.ssrc)

	const start = rtpHeader + 4
	n := start
	if id := h.ids[ExtensionMID]; id != 0 && len(h.mid) >= 1 && len(h.mid) <= maxExtension {
		b[n] = id<<4 | uint8(len(h.mid)-1)
		n += 1 + copy(b[n+1:], h.mid)
	}
	if id := h.ids[ExtensionTransportCC]; id != 0 && h.hasTransport {
		b[n] = id<<4 | 1
		binary.BigEndian.PutUint16(b[n+1:], h.transportSeq)
		n += 3
	}
	if h.playoutDelay != 0 {
		binary.BigEndian.PutUint32(b[n:], h.playoutDelay)
		n += 4
	}
	n = h.putForwarded(b, n)
	if n == start {
		return rtpHeader
	}
	for n%4 != 0 {
		b[n] = 0
		n++
	}
	b[0] |= 0x10
	binary.BigEndian.PutUint16(b[rtpHeader:], oneByteHeader)
	binary.BigEndian.PutUint16(b[rtpHeader+2:], uint16((n-start)/4))
	return n
}

// putForwarded writes the incoming packet's extensions at b[n:] and returns the new
// length.
func (h *header) putForwarded(b []byte, n int) int {
	var seen [extensionKinds]bool
	for _, e := range h.forward {
		switch e.Kind {
		case ExtensionAudioLevel, ExtensionOrientation, ExtensionAbsCaptureTime,
			ExtensionPlayoutDelay, ExtensionDependencyDescriptor:
		default: // MID and transport-cc are the gateway's own
			continue
		}
		id := h.ids[e.Kind]
		if id == 0 || seen[e.Kind] || len(e.Value) < 1 || len(e.Value) > maxExtension {
			continue
		}
		seen[e.Kind] = true
		b[n] = id<<4 | uint8(len(e.Value)-1)
		n += 1 + copy(b[n+1:], e.Value)
	}
	return n
}
