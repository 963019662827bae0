package turnsrv

import (
	"crypto/rand"
	"encoding/binary"
	"net/netip"
)

// Constants of STUN messages (RFC 8489 section 5) and ChannelData (RFC 8656 section
// 12.4).
const (
	headerSize  = 20
	channelSize = 4 // ChannelData header
	magicCookie = 0x2112A442

	bindingRequest    = 0x0001
	allocateRequest   = 0x0003
	refreshRequest    = 0x0004
	permissionRequest = 0x0008
	channelRequest    = 0x0009
	sendIndication    = 0x0016
	dataIndication    = 0x0017

	attrIntegrity  = 0x0008
	attrChannel    = 0x000C // CHANNEL-NUMBER
	attrPeer       = 0x0012 // XOR-PEER-ADDRESS
	attrData       = 0x0013
	attrFamily     = 0x0017 // REQUESTED-ADDRESS-FAMILY
	attrTransport  = 0x0019 // REQUESTED-TRANSPORT
	protocolUDP    = 17
	family4        = 1
	family6        = 2
	firstChannel   = 0x4000
	lastChannel    = 0x7FFF
	maxPayload     = 1500
	maxHeadroom    = headerSize + 4 + 20 + 4 // of a Data indication: header, peer address and DATA attribute header
	datagramBuffer = maxHeadroom + maxPayload + 4
)

// isChannelData reports whether b starts like a ChannelData message (RFC 8656 section
// 12).
func isChannelData(b []byte) bool { return len(b) >= channelSize && b[0]>>6 == 1 }

// channelData parses a ChannelData message and ignores any padding.
func channelData(b []byte) (number uint16, data []byte, ok bool) {
	number, n := binary.BigEndian.Uint16(b), int(binary.BigEndian.Uint16(b[2:]))
	if number < firstChannel || number > lastChannel || n > len(b)-channelSize {
		return 0, nil, false
	}
	return number, b[channelSize : channelSize+n], true
}

// isMessage reports whether b has a valid STUN header whose length matches len(b).
func isMessage(b []byte) bool {
	return len(b) >= headerSize && b[0]>>6 == 0 && b[3]&3 == 0 &&
		binary.BigEndian.Uint32(b[4:]) == magicCookie && int(binary.BigEndian.Uint16(b[2:])) == len(b)-headerSize
}

func messageType(b []byte) uint16 { return binary.BigEndian.Uint16(b) }

// attribute returns the value of the first attribute of the given type in a STUN
// message, or nil.
func attribute(m []byte, kind uint16) []byte {
	for rest := m[headerSize:]; len(rest) >= 4; {
		n := int(binary.BigEndian.Uint16(rest[2:]))
		if n > len(rest)-4 {
			return nil
		}
		if binary.BigEndian.Uint16(rest) == kind {
			return rest[4 : 4+n : 4+n]
		}
		rest = rest[min(len(rest), 4+(n+3)&^3):]
	}
	return nil
}

// hasValidAttributes reports whether the attributes exactly fill the message and each
// XOR-PEER-ADDRESS has the right length, which the stun package does not check.
func hasValidAttributes(m []byte) bool {
	rest := m[headerSize:]
	for len(rest) >= 4 {
		n := int(binary.BigEndian.Uint16(rest[2:]))
		if len(rest) < 4+(n+3)&^3 {
			return false
		}
		if binary.BigEndian.Uint16(rest) == attrPeer && (n != 8 || rest[5] != family4) && (n != 20 || rest[5] != family6) {
			return false
		}
		rest = rest[4+(n+3)&^3:]
	}
	return len(rest) == 0
}

// peerOf returns the XOR-PEER-ADDRESS of a message without unmapping it, or the zero
// AddrPort.
func peerOf(m []byte) netip.AddrPort {
	v := attribute(m, attrPeer)
	if len(v) < 4 {
		return netip.AddrPort{}
	}
	port := binary.BigEndian.Uint16(v[2:]) ^ magicCookie>>16
	switch {
	case v[1] == family4 && len(v) == 8:
		var a [4]byte
		binary.BigEndian.PutUint32(a[:], binary.BigEndian.Uint32(v[4:])^magicCookie)
		return netip.AddrPortFrom(netip.AddrFrom4(a), port)
	case v[1] == family6 && len(v) == 20:
		var a [16]byte
		for i := range a {
			a[i] = v[4+i] ^ m[4+i] // the magic cookie and the transaction ID
		}
		return netip.AddrPortFrom(netip.AddrFrom16(a), port)
	default:
		return netip.AddrPort{}
	}
}

// putPeer writes an XOR-PEER-ADDRESS attribute to b and returns the rest of b. header
// is the start of the message.
func putPeer(b, header []byte, a netip.AddrPort) []byte {
	binary.BigEndian.PutUint16(b, attrPeer)
	binary.BigEndian.PutUint16(b[6:], a.Port()^magicCookie>>16)
	if a.Addr().Is4() {
		ip := a.Addr().As4()
		binary.BigEndian.PutUint16(b[2:], 8)
		binary.BigEndian.PutUint16(b[4:], family4)
		binary.BigEndian.PutUint32(b[8:], binary.BigEndian.Uint32(ip[:])^magicCookie)
		return b[12:]
	}
	ip := a.Addr().As16()
	binary.BigEndian.PutUint16(b[2:], 20)
	binary.BigEndian.PutUint16(b[4:], family6)
	for i := range ip {
		b[8+i] = ip[i] ^ header[4+i]
	}
	return b[24:]
}

// dataMessage writes a Data indication (RFC 8656 section 11.6) to b, which must be
// large enough, and returns its length.
func dataMessage(b []byte, from netip.AddrPort, data []byte) int {
	binary.BigEndian.PutUint16(b, dataIndication)
	binary.BigEndian.PutUint32(b[4:], magicCookie)
	_, _ = rand.Read(b[8:headerSize]) // never fails
	rest := putPeer(b[headerSize:], b, from)
	binary.BigEndian.PutUint16(rest, attrData)
	binary.BigEndian.PutUint16(rest[2:], uint16(len(data)))
	padded := (len(data) + 3) &^ 3
	clear(rest[4+copy(rest[4:], data) : 4+padded])
	n := len(b) - len(rest) + 4 + padded
	binary.BigEndian.PutUint16(b[2:], uint16(n-headerSize))
	return n
}

// channelMessage writes a ChannelData message to b and returns its length. Only streams
// need padding.
func channelMessage(b []byte, number uint16, data []byte, padded bool) int {
	binary.BigEndian.PutUint16(b, number)
	binary.BigEndian.PutUint16(b[2:], uint16(len(data)))
	n := channelSize + copy(b[channelSize:], data)
	if !padded {
		return n
	}
	end := (n + 3) &^ 3
	clear(b[n:end])
	return end
}
