package egress

import "encoding/binary"

// The functions of this file append RTCP packets (RFC 3550 section 6) to a
// compound.

const (
	sdesCNAME = 1
	// maxCNAME is the maximum length of an SDES item.
	maxCNAME = 255
	// maxCompound is the maximum size of an outgoing compound packet: sender reports
	// and SDES for two streams.
	maxCompound = maxStreams*(reportSender+10+maxCNAME) + commonHeader + maxStreams*8
)

// appendCommonHeader starts a packet. patchLength fills in its length later.
func appendCommonHeader(b []byte, count int, kind uint8) []byte {
	return append(b, 0x80|uint8(count), kind, 0, 0)
}

// patchLength sets the length field of the packet b[start:].
func patchLength(b []byte, start int) []byte {
	binary.BigEndian.PutUint16(b[start+2:], uint16((len(b)-start)/4-1))
	return b
}

// senderReport is the sender information of RFC 3550 section 6.4.1.
type senderReport struct {
	ssrc            uint32
	ntp             uint64
	timestamp       uint32 // RTP timestamp corresponding to ntp
	packets, octets uint32 // sent so far
}

// appendSenderReport appends a sender report without report blocks: nothing is
// received from a viewer.
func appendSenderReport(b []byte, r senderReport) []byte {
	start := len(b)
	b = appendCommonHeader(b, 0, typeSenderReport)
	b = binary.BigEndian.AppendUint32(b, r.ssrc)
	b = binary.BigEndian.AppendUint64(b, r.ntp)
	b = binary.BigEndian.AppendUint32(b, r.timestamp)
	b = binary.BigEndian.AppendUint32(b, r.packets)
	b = binary.BigEndian.AppendUint32(b, r.octets)
	return patchLength(b, start)
}

// appendEmptyReport appends an empty receiver report, because a compound packet must
// start with a report (RFC 3550 section 6.1).
func appendEmptyReport(b []byte, ssrc uint32) []byte {
	start := len(b)
	b = appendCommonHeader(b, 0, typeReceiverReport)
	b = binary.BigEndian.AppendUint32(b, ssrc)
	return patchLength(b, start)
}

// appendSDES appends an SDES packet for up to 31 SSRCs with one CNAME (RFC 3550 section
// 6.5), truncated to maxCNAME.
func appendSDES(b []byte, cname string, ssrcs []uint32) []byte {
	start := len(b)
	cname = cname[:min(len(cname), maxCNAME)]
	b = appendCommonHeader(b, len(ssrcs), typeSDES)
	for _, ssrc := range ssrcs {
		b = binary.BigEndian.AppendUint32(b, ssrc)
		b = append(b, sdesCNAME, uint8(len(cname)))
		b = append(b, cname...)
		for { // terminate the item list and pad to a word boundary
			b = append(b, 0)
			if (len(b)-start)%4 == 0 {
				break
			}
		}
	}
	return patchLength(b, start)
}

// appendBye appends a BYE of up to 31 SSRCs (RFC 3550 section 6.6).
func appendBye(b []byte, ssrcs []uint32) []byte {
	start := len(b)
	b = appendCommonHeader(b, len(ssrcs), typeBye)
	for _, ssrc := range ssrcs {
		b = binary.BigEndian.AppendUint32(b, ssrc)
	}
	return patchLength(b, start)
}
