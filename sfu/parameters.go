package sfu

import (
	"encoding/binary"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/sfu/bitstream"
)

// parameterSets keeps the last parameter sets of a track. Publishers may send
// them once, or only in the SDP, while a viewer needs them at each keyframe.
type parameterSets struct {
	codec         bitstream.Codec
	vps, sps, pps []byte
	timestamp     uint32 // of the frame that sps arrived with
	inBand        bool   // timestamp is valid
}

// maxParameterSets limits the size in bytes of the parameter sets in an inserted
// packet, so that it is no larger than other packets.
const maxParameterSets = 1100

// fromSDP stores the parameter sets from the fmtp line, if any.
func (p *parameterSets) fromSDP(c webrtc.RTPCodecCapability) {
	for _, nal := range bitstream.Announced(p.codec, c.SDPFmtpLine) {
		var s bitstream.NALs
		switch {
		case len(nal) > maxParameterSets:
		case p.codec == bitstream.H265:
			s = bitstream.ScanH265(nal)
		default:
			s = bitstream.ScanH264(nal)
		}
		p.store(&s)
	}
}

// observe stores the parameter sets of a packet. It retains the slices, which must not
// change.
func (p *parameterSets) observe(s *bitstream.NALs, timestamp uint32) {
	if s.SPS != nil {
		p.timestamp, p.inBand = timestamp, true
	}
	p.store(s)
}

func (p *parameterSets) store(s *bitstream.NALs) {
	if s.VPS != nil {
		p.vps = s.VPS
	}
	if s.SPS != nil {
		p.sps = s.SPS
	}
	if s.PPS != nil {
		p.pps = s.PPS
	}
}

// known reports whether the parameter sets needed to decode a keyframe have been
// received, in band or in the SDP.
func (p *parameterSets) known() bool {
	return p.codec != bitstream.H264 && p.codec != bitstream.H265 || p.sps != nil
}

// cameWith reports whether the last SPS was sent with the frame of that timestamp.
func (p *parameterSets) cameWith(timestamp uint32) bool { return p.inBand && p.timestamp == timestamp }

// missing returns an aggregation packet with all parameter sets if the frame of that
// timestamp arrived without them. It returns nil if the frame had them, or if they are
// unknown or too large.
func (p *parameterSets) missing(timestamp uint32) []byte {
	if p.cameWith(timestamp) || p.sps == nil || p.pps == nil {
		return nil
	}
	var head []byte
	sets := [][]byte{p.sps, p.pps}
	switch {
	case p.codec == bitstream.H264:
		head = []byte{p.sps[0]&0x60 | 24}
	case p.codec == bitstream.H265 && p.vps != nil:
		head = []byte{48 << 1, 1} // layer 0, temporal id 0
		sets = [][]byte{p.vps, p.sps, p.pps}
	default:
		return nil
	}
	if len(p.vps)+len(p.sps)+len(p.pps) > maxParameterSets {
		return nil
	}
	for _, set := range sets {
		head = binary.BigEndian.AppendUint16(head, uint16(len(set)))
		head = append(head, set...)
	}
	return head
}

// ParameterSets returns the last parameter sets of an H264 or H265 track. Those that are not known
// are nil. The caller must not modify them.
func (t *Track) ParameterSets() (vps, sps, pps []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.params.vps, t.params.sps, t.params.pps
}
