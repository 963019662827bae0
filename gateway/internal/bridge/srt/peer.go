package srt

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"time"

	"github.com/datarhei/gosrt/circular"
	"github.com/datarhei/gosrt/packet"
)

const (
	defaultLatency = 120 * time.Millisecond
	maxLatency     = 8 * time.Second
	// windowSize is how many packets may be unacknowledged.
	windowSize   = 8192
	mtu          = 1500
	headerSize   = 16
	socketBuffer = 4 << 20
	// handshakeMagic marks the induction response of handshake version 5 (section 4.3.1.1).
	handshakeMagic = 0x4a17
)

// Handshake types that reject a caller (section 4.3). libsrt reports the type minus 1000, so
// its rejection 1401 is rejectStatus + 401.
const (
	rejectUnknown    packet.HandshakeType = 1000
	rejectPeer       packet.HandshakeType = 1002
	rejectBacklog    packet.HandshakeType = 1005
	rejectVersion    packet.HandshakeType = 1008
	rejectBadSecret  packet.HandshakeType = 1010
	rejectUnsecure   packet.HandshakeType = 1011
	rejectCongestion packet.HandshakeType = 1013
	rejectStatus     packet.HandshakeType = 2000
)

// peer sends packets to the other end of a connection.
type peer struct {
	id    uint32       // its socket ID
	start time.Time    // the origin of timestamps
	write func([]byte) // a failure counts as packet loss
}

// send addresses, sends and releases a packet. It returns the datagram.
func (to peer) send(p packet.Packet) []byte {
	defer p.Decommission()
	p.Header().DestinationSocketId = to.id
	p.Header().Timestamp = uint32(time.Since(to.start).Microseconds())
	b := bytes.NewBuffer(make([]byte, 0, headerSize+p.Len()))
	_ = p.Marshal(b) // fails only for a released packet
	to.write(b.Bytes())
	return b.Bytes()
}

// control sends a control packet. body may be nil.
func (to peer) control(kind packet.CtrlType, number uint32, body packet.CIF) {
	p := packet.NewPacket(nil)
	h := p.Header()
	h.IsControlPacket, h.ControlType, h.TypeSpecific = true, kind, number
	if body == nil {
		p.SetData(make([]byte, 4)) // as libsrt pads it
	} else {
		_ = p.MarshalCIF(body) // fails only for half a range in a NAK
	}
	to.send(p)
}

// shutdown ends the connection. The packet is repeated because it is not acknowledged.
func (to peer) shutdown() {
	for range 3 {
		to.control(packet.CTRLTYPE_SHUTDOWN, 0, nil)
	}
}

// parsePacket returns a copy of the packet in a datagram.
func parsePacket(b []byte) (p packet.Packet, ok bool) {
	if len(b) < headerSize || len(b) > mtu {
		return nil, false
	}
	p, err := packet.NewPacketFromData(nil, b)
	return p, err == nil
}

func isHandshake(p packet.Packet) bool {
	return p.Header().IsControlPacket && p.Header().ControlType == packet.CTRLTYPE_HANDSHAKE
}

// parseHandshake returns the fields that precede an error even if it is not ok.
func parseHandshake(p packet.Packet) (h packet.CIFHandshake, ok bool) {
	ok = isHandshake(p) && p.UnmarshalCIF(&h) == nil
	return h, ok
}

// liveMode returns the handshake extension that both sides send.
func liveMode(latency time.Duration) *packet.CIFHandshakeExtension {
	return &packet.CIFHandshakeExtension{
		SRTVersion: 0x010401,
		SRTFlags: packet.CIFHandshakeExtensionFlags{
			TSBPDSND: true, TSBPDRCV: true, CRYPT: true, TLPKTDROP: true, PERIODICNAK: true, REXMITFLG: true,
		},
		RecvTSBPDDelay: uint16(latency.Milliseconds()),
		SendTSBPDDelay: uint16(latency.Milliseconds()),
	}
}

func checkPassphrase(s string) error {
	if s != "" && (len(s) < 10 || len(s) > 79) {
		return errors.New("an SRT passphrase must have 10 to 79 bytes")
	}
	return nil
}

// randomID returns a number that is not zero and lacks bit 30, which marks a group of sockets.
func randomID() uint32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return max(1, binary.BigEndian.Uint32(b[:])>>2)
}

// sequence returns the sequence number in the low 31 bits of n.
func sequence(n uint32) circular.Number {
	return circular.New(n&packet.MAX_SEQUENCENUMBER, packet.MAX_SEQUENCENUMBER)
}

// distance returns how far a sequence number is after base; it is negative for an earlier one.
func distance(base uint32, n circular.Number) int {
	return int(int32((n.Val()-base)<<1) >> 1)
}
