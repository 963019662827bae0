package rtspout

import (
	"encoding/binary"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/ntp"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// batchSize is about the most bytes of one stream in one write.
const batchSize = 32 << 10

// appendBatch appends a sender report if one is due, and queued packets.
func (s *stream) appendBatch(b []byte, now time.Time) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release(now)
	if s.next != 0 && now.Sub(s.reported) >= reportInterval {
		b = s.appendReport(b, now)
	}
	for limit := len(b) + batchSize; s.queue.size > 0; {
		if len(b) >= limit {
			s.wake()
			break
		}
		p := s.queue.pop()
		var header [12]byte
		h := rtp.Header{Version: 2, Marker: p.packet.Marker, PayloadType: s.payloadType, SequenceNumber: p.sequence, Timestamp: p.timestamp, SSRC: s.ssrc}
		_, _ = h.MarshalTo(header[:]) // it fits
		b = appendInterleaved(b, s.channels[0], header[:], p.packet.Payload)
		s.packets++
		s.octets += uint32(len(p.packet.Payload))
	}
	s.charge(now)
	return b
}

func (s *stream) appendReport(b []byte, now time.Time) []byte {
	timestamp, ok := s.timeline.current(s.source, now)
	if !ok {
		return b
	}
	s.reported = now
	report, _ := rtcp.Marshal([]rtcp.Packet{ // both are valid
		&rtcp.SenderReport{SSRC: s.ssrc, NTPTime: ntp.Encode(now), RTPTime: timestamp, PacketCount: s.packets, OctetCount: s.octets},
		rtcp.NewCNAMESourceDescription(s.ssrc, "sluice"),
	})
	return appendInterleaved(b, s.channels[1], report, nil)
}

// appendInterleaved appends a packet in the framing of RFC 2326 section 10.12.
func appendInterleaved(b []byte, channel int, header, payload []byte) []byte {
	b = binary.BigEndian.AppendUint16(append(b, base.InterleavedFrameMagicByte, byte(channel)), uint16(len(header)+len(payload)))
	return append(append(b, header...), payload...)
}
