package fidelity

import (
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const reportInterval = time.Second

// packetizer makes the RTP and RTCP of one track.
type packetizer struct {
	ssrc       uint32
	sequence   uint16
	nextReport time.Duration
}

func (p *packetizer) packets(s *script, f *frame) (packets []*rtp.Packet) {
	payloads := f.units
	switch s.codec[f.kind] {
	case frames.AV1:
		payloads = new(codecs.AV1Payloader).Payload(1200, join(frames.AV1, f.units))
	case frames.AAC: // RFC 3640 section 3.3.6
		payloads = [][]byte{append([]byte{0, 16, 0, byte(len(f.body()) << 3)}, f.body()...)}
	}
	for i, payload := range payloads {
		p.sequence++
		packets = append(packets, &rtp.Packet{
			Payload: payload,
			Version: 2, PayloadType: 96 + uint8(f.kind), SSRC: p.ssrc, Marker: i == len(payloads)-1,
			SequenceNumber: p.sequence - 100, Timestamp: uint32(s.timestamp(f, f.pts, f.rate, 32)),
		})
	}
	return packets
}

// report returns the sender report that goes with a frame, or nil.
func (p *packetizer) report(s *script, f *frame) *rtcp.SenderReport {
	now := time.Hour + f.dts
	if now < p.nextReport {
		return nil
	}
	p.nextReport = now + reportInterval
	return &rtcp.SenderReport{SSRC: p.ssrc, NTPTime: uint64(rtptime.Ticks(now, rtptime.NTPRate)), RTPTime: uint32(s.timestamp(f, f.dts, f.rate, 32))}
}
