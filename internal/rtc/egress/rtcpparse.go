package egress

import (
	"encoding/binary"
	"math/bits"
)

// RTCP packet types (RFC 3550 section 12.1, RFC 4585 section 6.1) and the supported
// feedback formats.
const (
	typeSenderReport   = 200
	typeReceiverReport = 201
	typeSDES           = 202
	typeBye            = 203
	typeTransport      = 205
	typePayload        = 206

	formatNACK        = 1  // of typeTransport, RFC 4585 section 6.2.1
	formatTransportCC = 15 // of typeTransport, draft-holmer-rmcat-transport-wide-cc-extensions-01
	formatPLI         = 1  // of typePayload, RFC 4585 section 6.3.1
	formatFIR         = 4  // of typePayload, RFC 5104 section 4.3.1
	formatApplication = 15 // of typePayload, RFC 4585 section 6.4: REMB and others
)

// Lengths in RTCP packets.
const (
	commonHeader   = 4
	feedbackHeader = 12 // common header, SSRC of the sender and of the media
	reportSender   = 28 // common header, SSRC and sender information
	reportBlock    = 24
	nackPair       = 4
	firEntry       = 8
	rembHeader     = 20
)

// malformedError describes why an authenticated RTCP packet could not be parsed.
type malformedError string

// Error implements error.
func (m malformedError) Error() string { return "egress: malformed RTCP: " + string(m) }

const (
	errEmpty          = malformedError("empty datagram")
	errShortHeader    = malformedError("too short for a header")
	errVersion        = malformedError("the version is not 2")
	errLength         = malformedError("longer than the datagram")
	errPadding        = malformedError("invalid padding length")
	errReport         = malformedError("report too short for its blocks")
	errNACK           = malformedError("NACK without a sequence number")
	errPLI            = malformedError("PLI too short")
	errFIR            = malformedError("FIR with missing or truncated entries")
	errREMB           = malformedError("REMB with a wrong length or a nonzero media SSRC")
	errTransportShort = malformedError("truncated transport-wide feedback")
)

// feedbackKind classifies an RTCP packet from a viewer.
type feedbackKind uint8

const (
	feedbackNone feedbackKind = iota // skipped
	feedbackReports
	feedbackNACK
	feedbackPLI
	feedbackFIR
	feedbackTransport
	feedbackREMB
)

// feedback is one RTCP packet, validated but not unpacked. Its slices point into the
// datagram.
type feedback struct {
	kind      feedbackKind
	media     uint32 // SSRC, for feedbackNACK and feedbackPLI
	blocks    []byte // whole report blocks, NACK pairs or FIR entries
	transport transportFeedback
	bitrate   int64 // in bit/s, for feedbackREMB
}

// nextFeedback parses the first packet of a compound or reduced-size (RFC 5506)
// datagram and returns the remainder. Packets that are irrelevant to a sender yield
// feedbackNone.
func nextFeedback(b []byte) (f feedback, rest []byte, err error) {
	if len(b) < commonHeader {
		return f, nil, errShortHeader
	}
	if b[0]>>6 != 2 {
		return f, nil, errVersion
	}
	n := (int(binary.BigEndian.Uint16(b[2:])) + 1) * 4
	if n > len(b) {
		return f, nil, errLength
	}
	packet, rest := b[:n], b[n:]
	if packet[0]&0x20 != 0 {
		// RFC 3550 section 6.4.1. The count need not be a multiple of four, because
		// transport-wide feedback is padded by one to three bytes.
		padding := int(packet[n-1])
		if padding == 0 || padding > n-commonHeader {
			return f, nil, errPadding
		}
		packet = packet[:n-padding]
	}
	f, err = parseFeedback(packet)
	return f, rest, err
}

// parseFeedback reads one packet without its padding.
func parseFeedback(b []byte) (f feedback, err error) {
	count := int(b[0] & 0x1f) // or format
	switch b[1] {
	case typeSenderReport:
		return parseReports(b, reportSender, count)
	case typeReceiverReport:
		return parseReports(b, commonHeader+4, count)
	case typeTransport:
		switch count {
		case formatNACK:
			if len(b) < feedbackHeader+nackPair {
				return f, errNACK
			}
			f = feedback{kind: feedbackNACK, media: binary.BigEndian.Uint32(b[8:])}
			f.blocks = b[feedbackHeader : len(b)-len(b)%nackPair]
		case formatTransportCC:
			f.kind = feedbackTransport
			f.transport, err = parseTransportFeedback(b)
		}
	case typePayload:
		switch count {
		case formatPLI:
			if len(b) < feedbackHeader {
				return f, errPLI
			}
			f = feedback{kind: feedbackPLI, media: binary.BigEndian.Uint32(b[8:])}
		case formatFIR: // RFC 5104 section 4.3.1.1: the media SSRC is in the entries
			if len(b) < feedbackHeader+firEntry || (len(b)-feedbackHeader)%firEntry != 0 {
				return f, errFIR
			}
			f = feedback{kind: feedbackFIR, blocks: b[feedbackHeader:]}
		case formatApplication:
			return parseREMB(b)
		}
	}
	return f, err
}

// parseReports parses count report blocks at b[start:]. Profile-specific extensions may
// follow them (RFC 3550 section 6.4.3).
func parseReports(b []byte, start, count int) (feedback, error) {
	end := start + count*reportBlock
	if end > len(b) {
		return feedback{}, errReport
	}
	return feedback{kind: feedbackReports, blocks: b[start:end]}, nil
}

// parseREMB reads a receiver's estimate (draft-alvestrand-rmcat-remb-03 section 2.2).
func parseREMB(b []byte) (f feedback, err error) {
	if len(b) < feedbackHeader+4 || string(b[feedbackHeader:feedbackHeader+4]) != "REMB" {
		return f, nil // other application-layer feedback
	}
	if len(b) < rembHeader || len(b) != rembHeader+4*int(b[16]) || binary.BigEndian.Uint32(b[8:]) != 0 {
		return f, errREMB
	}
	const maxExponent = 30 // more than any link, and far from overflowing
	mantissa := int64(binary.BigEndian.Uint32(b[16:]) & (1<<18 - 1))
	return feedback{kind: feedbackREMB, bitrate: mantissa << min(b[17]>>2, maxExponent)}, nil
}

// receptionReport holds the fields of a report block (RFC 3550 section 6.4.1).
type receptionReport struct {
	ssrc         uint32
	fractionLost uint8
	lost         uint32 // 24 bits, signed
	highest      uint32 // extended sequence number
	jitter       uint32 // units of the clock rate
	lastReport   uint32 // middle 32 bits of the NTP time of our last report
	delay        uint32 // since then, in 1/65536 s
}

// readReport parses the report block at the start of b.
func readReport(b []byte) receptionReport {
	b = b[:reportBlock]
	return receptionReport{
		ssrc:         binary.BigEndian.Uint32(b),
		fractionLost: b[4],
		lost:         binary.BigEndian.Uint32(b[4:]) & 0xffffff,
		highest:      binary.BigEndian.Uint32(b[8:]),
		jitter:       binary.BigEndian.Uint32(b[12:]),
		lastReport:   binary.BigEndian.Uint32(b[16:]),
		delay:        binary.BigEndian.Uint32(b[20:]),
	}
}

// nackPairs iterates over the sequence numbers of a NACK (RFC 4585 section 6.2.1).
type nackPairs struct {
	pairs []byte
	seq   uint16
	mask  uint32 // remaining bits of the current pair; bit n is seq+n
}

// next returns the next sequence number, or false at the end.
func (n *nackPairs) next() (uint16, bool) {
	if n.mask == 0 {
		if len(n.pairs) < nackPair {
			return 0, false
		}
		n.seq = binary.BigEndian.Uint16(n.pairs)
		n.mask = uint32(binary.BigEndian.Uint16(n.pairs[2:]))<<1 | 1
		n.pairs = n.pairs[nackPair:]
	}
	bit := bits.TrailingZeros32(n.mask)
	n.mask &= n.mask - 1
	return n.seq + uint16(bit), true
}
