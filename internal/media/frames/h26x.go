package frames

import (
	"encoding/binary"
	"slices"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// role classifies a NAL unit or payload type for frame assembly.
type role uint8

const (
	roleOther       role = iota // kept without being read
	roleUnsupported             // interleaved packetization, PACI, undefined types
	roleAggregate
	roleFragment
	roleDelimiter
	roleSet
	roleSlice
	roleKeySlice
)

// syntax holds the differences between H.264 and H.265. Its functions receive at least
// a complete NAL unit header.
type syntax struct {
	header      int     // size of a NAL unit header in bytes
	shift, mask uint8   // locate the type in the header's first byte
	required    []uint8 // types of the parameter sets that a keyframe needs, in order

	role func(nal []byte) role
	// open reports whether a NAL unit marks its picture as the keyframe of an open GOP.
	open func(nal []byte) bool
	// setID returns the ID of a parameter set, or false if the set cannot be parsed.
	setID func(nal []byte) (uint32, bool)
	// describe builds a Track from valid parameter sets of each required type.
	describe func(paramSets) *Track
}

func (s *syntax) kind(nal []byte) uint8 { return nal[0] >> s.shift & s.mask }

// h26x depacketizes H.264 and H.265: single NAL units, aggregation packets and
// fragmentation units.
type h26x struct {
	*syntax
	sets   paramSets
	inBand bool // the publisher has sent parameter sets in RTP
}

// accessUnit is a frame that is being assembled.
type accessUnit struct {
	nalWriter
	sets      paramSets // parameter sets in this access unit
	slices    bool
	first     bool // the picture's first slice is present
	key, open bool
}

// Flags of the FU header.
const fragmentStart, fragmentEnd = 0x80, 0x40

// newH26x returns a depacketizer that starts with the parameter sets announced in the
// SDP.
func newH26x(s *syntax, announced [][]byte) *h26x {
	h := &h26x{syntax: s}
	for _, nal := range announced {
		h.inspect(&accessUnit{}, nal)
	}
	return h
}

// isFrameStart only rules out lost parameter sets. A missing first slice is detected by
// join.
func (h *h26x) isFrameStart(b []byte) bool {
	if len(b) > h.header && h.role(b) == roleAggregate {
		b, _ = bitstream.NextNAL(b[h.header:])
	}
	if len(b) < h.header {
		return false
	}
	return !h.inBand || h.role(b) == roleDelimiter || h.kind(b) == h.required[0]
}

func (h *h26x) join(packets []*packet.Packet) joinResult {
	u := accessUnit{nalWriter: newNALWriter(packets)}
	for _, p := range packets {
		if len(p.Payload) > 0 && !h.add(&u, p.Payload) {
			return joinResult{}
		}
	}
	h.inBand = h.inBand || u.sets.has(h.required[0])
	switch key := u.slices && (u.key || u.open); {
	case u.fragment >= 0, key && !u.first, key && !h.sets.has(h.required...):
		return joinResult{}
	case !key:
		return joinResult{data: u.out, ok: true, hasMedia: u.slices}
	case u.sets.has(h.required...):
		h.sets = u.sets // OpenH264 uses new IDs for every keyframe, so old sets would accumulate
	default:
		u.out = h.insertSets(u.out)
	}
	return joinResult{data: u.out, ok: true, hasMedia: true, open: u.open, track: h.describe(h.sets)}
}

// add adds a payload to u. It returns false if the payload is malformed.
func (h *h26x) add(u *accessUnit, b []byte) bool {
	switch {
	case len(b) < h.header:
		return false
	case h.role(b) == roleFragment:
		return len(b) > h.header && h.addFragment(u, b)
	case u.fragment >= 0:
		return false
	case h.role(b) != roleAggregate:
		return h.inspect(u, u.appendUnit(b))
	}
	for b = b[h.header:]; len(b) > 0; {
		var nal []byte
		nal, b = bitstream.NextNAL(b)
		if !h.inspect(u, u.appendUnit(nal)) {
			return false
		}
	}
	return true
}

// addFragment adds a fragmentation unit (RFC 6184 section 5.8, RFC 7798 section 4.4.3).
func (h *h26x) addFragment(u *accessUnit, b []byte) (ok bool) {
	fu, piece := b[h.header], b[h.header+1:]
	if fu&fragmentStart != 0 {
		header := [2]byte{b[0]&^(h.mask<<h.shift) | fu&h.mask<<h.shift, b[1]}
		ok = u.startFragment(piece, header[:h.header]...)
	} else {
		ok = u.appendFragment(piece)
	}
	return ok && (fu&fragmentEnd == 0 || h.inspect(u, u.endFragment()))
}

// inspect updates u and the known parameter sets from a NAL unit. It returns false if
// the NAL unit is malformed.
func (h *h26x) inspect(u *accessUnit, nal []byte) bool {
	if len(nal) < h.header {
		return false
	}
	switch r := h.role(nal); r {
	case roleUnsupported, roleAggregate, roleFragment:
		return false
	case roleSet:
		id, ok := h.setID(nal)
		if !ok || len(nal) > maxSetSize {
			h.sets.forget(h.kind(nal)) // the invalid set replaced one of them
			return false
		}
		h.sets.put(h.kind(nal), id, nal)
		u.sets.put(h.kind(nal), id, nal)
	case roleSlice, roleKeySlice:
		u.slices, u.key = true, u.key || r == roleKeySlice
		// first_mb_in_slice is 0, or first_slice_segment_in_pic_flag is set.
		u.first = u.first || len(nal) > h.header && nal[h.header]&0x80 != 0
	case roleDelimiter, roleOther:
	}
	u.open = u.open || h.open(nal)
	return true
}

// insertSets puts the known parameter sets in front of a keyframe, after the access unit
// delimiter, which must be first.
func (h *h26x) insertSets(data []byte) []byte {
	at := 0
	if h.role(data[lengthSize:]) == roleDelimiter {
		at = lengthSize + int(binary.BigEndian.Uint32(data))
	}
	return slices.Insert(data, at, h.sets.units()...)
}
