package gatewaytest

import (
	"encoding/binary"
	"sync"
)

// RTPCounter counts the RTP packets on a link by SSRC, using only the headers, which
// SRTP does not encrypt. It lets a test observe retransmissions independently of both
// ends.
type RTPCounter struct {
	mu      sync.Mutex // guards streams
	streams map[uint32]*rtpStream
}

// RTPCount holds the counters of one SSRC.
type RTPCount struct {
	Packets uint64 // packets that entered the link
	Lost    uint64 // packets lost on the link
	Repeats uint64 // packets with a sequence number seen before

	PayloadType uint8 // of the newest packet
}

type rtpStream struct {
	RTPCount
	seen [65536]uint64 // value of Packets when each sequence number was last seen; 0 if never
}

// Observe counts one packet. It is an observer for [NewUDPRelay] and [Lab.Link].
func (c *RTPCounter) Observe(packet []byte, f Fate) {
	ssrc, seq, ok := rtpHeader(packet)
	if !ok {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.streams[ssrc]
	if s == nil {
		if c.streams == nil {
			c.streams = map[uint32]*rtpStream{}
		}
		s = &rtpStream{}
		c.streams[ssrc] = s
	}
	s.Packets++
	s.PayloadType = packet[1] & 127
	if f != Passed {
		s.Lost++
	}
	// A number seen less than half a cycle ago is a repeat, not a wrap.
	if at := s.seen[seq]; at != 0 && s.Packets-at < 32768 {
		s.Repeats++
	}
	s.seen[seq] = s.Packets
}

// Counts returns the counters by SSRC.
func (c *RTPCounter) Counts() map[uint32]RTPCount {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make(map[uint32]RTPCount, len(c.streams))
	for ssrc, s := range c.streams {
		all[ssrc] = s.RTPCount
	}
	return all
}

// rtpHeader parses an RTP header. It rejects RTCP, STUN and DTLS by their first bytes
// (RFC 7983, RFC 5761 section 4).
func rtpHeader(b []byte) (ssrc uint32, seq uint16, ok bool) {
	if len(b) < 12 || b[0]>>6 != 2 || b[1] >= 192 && b[1] < 224 {
		return 0, 0, false
	}
	return binary.BigEndian.Uint32(b[8:]), binary.BigEndian.Uint16(b[2:]), true
}

// udpPayload returns the payload of an Ethernet frame with an unfragmented UDP
// packet over IPv4 or IPv6, nil for anything else.
func udpPayload(frame []byte) []byte {
	const ethernet, udp = 14, 8
	if len(frame) < ethernet+20+udp {
		return nil
	}
	ip := frame[ethernet:]
	var header int
	switch binary.BigEndian.Uint16(frame[12:]) {
	case 0x0800:
		header = int(ip[0]&15) * 4
		if ip[9] != 17 || binary.BigEndian.Uint16(ip[6:])&0x3fff != 0 {
			return nil
		}
	case 0x86dd:
		header = 40
		if ip[6] != 17 {
			return nil
		}
	default:
		return nil
	}
	if len(ip) < header+udp {
		return nil
	}
	return ip[header+udp:]
}
