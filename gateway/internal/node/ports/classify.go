package ports

import "encoding/binary"

// kind is the protocol that the first bytes of a connection indicate.
type kind uint8

const (
	kindIncomplete kind = iota // more bytes are needed
	kindUnknown                // not a supported protocol
	kindTLS                    // a TLS record
	kindHTTP                   // an HTTP request
	kindSTUN                   // a STUN or TURN message
	kindICE                    // a STUN message in an RFC 4571 frame
	kindRTMP                   // an RTMP handshake
)

const (
	magicCookie   = 0x2112A442 // RFC 8489 section 5
	stunHeaderLen = 20         // bytes of a STUN message without attributes
	rtmpVersion   = 3          // the first byte of an RTMP handshake
	// sniffLen bytes always suffice: a two-byte length and a STUN header up to the end
	// of its cookie.
	sniffLen = 10
)

// classify returns the kind of a connection that begins with b. A STUN message begins
// with its type and an RFC 4571 frame with its length. Both can be the same small
// number, so the position of the magic cookie decides. RTMP has no signature but its version.
func classify(b []byte) kind {
	if len(b) == 0 {
		return kindIncomplete
	}
	switch first := b[0]; {
	case first == 0x16: // a handshake; the version is 3.x
		if len(b) == 1 {
			return kindIncomplete
		}
		if b[1] == 3 {
			return kindTLS
		}
		return kindUnknown
	case first >= 'A' && first <= 'Z', first >= 'a' && first <= 'z': // a method
		return kindHTTP
	case first > 0x07: // too large for a STUN request type or a packet's length
		return kindUnknown
	}
	if len(b) < 8 {
		return kindIncomplete
	}
	if binary.BigEndian.Uint32(b[4:]) == magicCookie {
		return kindSTUN
	}
	if len(b) < sniffLen {
		return kindIncomplete
	}
	if binary.BigEndian.Uint32(b[6:]) == magicCookie && binary.BigEndian.Uint16(b) >= stunHeaderLen {
		return kindICE
	}
	if b[0] == rtmpVersion {
		return kindRTMP
	}
	return kindUnknown
}
