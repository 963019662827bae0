package egress

import (
	"encoding/binary"
	"slices"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	rtpHeader     = 12
	maxExtension  = 16 // longest value of a one-byte header extension
	maxOneByteID  = 14
	maxHeader     = rtpHeader + 4 + int(packet.ExtensionKinds)*(2+maxExtension) + 3
	oneByteHeader = 0xBEDE // RFC 8285 section 4.2
	twoByteHeader = 0x1000 // section 4.3

	// The color-space extension has a short form, which is the start of the one for HDR.
	colorSize, hdrColorSize = 4, 28
)

// extensionIDs holds the negotiated ID of each kind, or 0.
type extensionIDs [packet.ExtensionKinds]uint8

func newExtensionIDs(negotiated map[packet.ExtensionKind]uint8) (ids extensionIDs) {
	for kind, id := range negotiated {
		if kind < packet.ExtensionKinds {
			ids[kind] = id
		}
	}
	return ids
}

// headerForm says which forms of header extensions a stream uses (RFC 8285 section 6).
type headerForm uint8

const (
	oneByteForm headerForm = iota
	mixedForm              // two bytes only for the packets that need them
	twoByteForm
)

// form returns the form that can express the IDs. mixed is StreamConfig.MixedExtensions.
func (ids *extensionIDs) form(mixed bool) headerForm {
	switch {
	case slices.Max(ids[:]) > maxOneByteID:
		return twoByteForm
	case mixed:
		return mixedForm
	}
	return oneByteForm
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
	form        headerForm
	forward     []packet.HeaderExtension
	// transportSeq is written when hasTransport is set.
	transportSeq uint16
	hasTransport bool
	playoutDelay uint32 // the extension's ID and its three bytes, or 0
}

// put writes the header to b, which must hold maxHeader bytes, and returns its length.
// It omits extensions that were not negotiated or are too long, and all but the first of
// each kind.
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
	wide := h.form == twoByteForm || h.form == mixedForm && slices.ContainsFunc(h.forward, isHDR)
	if id := h.ids[packet.ExtensionMID]; id != 0 && len(h.mid) >= 1 && len(h.mid) <= maxExtension {
		n = putElement(b, n, id, len(h.mid), wide)
		n += copy(b[n:], h.mid)
	}
	if id := h.ids[packet.ExtensionTransportCC]; id != 0 && h.hasTransport {
		n = putElement(b, n, id, 2, wide)
		binary.BigEndian.PutUint16(b[n:], h.transportSeq)
		n += 2
	}
	if h.playoutDelay != 0 {
		n = putElement(b, n, uint8(h.playoutDelay>>24), 3, wide)
		binary.BigEndian.PutUint32(b[n:], h.playoutDelay<<8)
		n += 3
	}
	n = h.putForwarded(b, n, wide)
	if n == start {
		return rtpHeader
	}
	for n%4 != 0 {
		b[n] = 0
		n++
	}
	profile := uint16(oneByteHeader)
	if wide {
		profile = twoByteHeader
	}
	b[0] |= 0x10
	binary.BigEndian.PutUint16(b[rtpHeader:], profile)
	binary.BigEndian.PutUint16(b[rtpHeader+2:], uint16((n-start)/4))
	return n
}

// putElement writes the ID and size of an extension at b[n:], in two bytes if wide, and
// returns the position of its value.
func putElement(b []byte, n int, id uint8, size int, wide bool) int {
	if wide {
		b[n] = id
		b[n+1] = uint8(size)
		return n + 2
	}
	b[n] = id<<4 | uint8(size-1)
	return n + 1
}

func isHDR(e packet.HeaderExtension) bool {
	return e.Kind == packet.ExtensionColorSpace && len(e.Value) == hdrColorSize
}

// putForwarded writes the incoming packet's extensions at b[n:] and returns the new
// length.
func (h *header) putForwarded(b []byte, n int, wide bool) int {
	var seen [packet.ExtensionKinds]bool
	for _, e := range h.forward {
		if !e.Kind.IsForwarded() {
			continue
		}
		value := e.Value
		if isHDR(e) && !wide {
			value = value[:colorSize]
		}
		id := h.ids[e.Kind]
		fits := len(value) >= 1 && len(value) <= maxExtension || isHDR(e)
		if id == 0 || seen[e.Kind] || !fits {
			continue
		}
		seen[e.Kind] = true
		n = putElement(b, n, id, len(value), wide)
		n += copy(b[n:], value)
	}
	return n
}
