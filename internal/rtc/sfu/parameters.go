package sfu

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// parameterSets keeps the last parameter sets of a track. Publishers may send
// them once, or only in the SDP, while a viewer needs them at each keyframe.
type parameterSets struct {
	codec         bitstream.Codec
	vps, sps, pps []byte
	allPPS        []storedPPS // one for each ID, the oldest first
	pictures      uint64      // counts the packets of picture data, which separate groups of sets
	spsAt         uint64      // the value of pictures when sps arrived
	timestamp     uint32      // of the frame that sps arrived with
	inBand        bool        // timestamp is valid
}

type storedPPS struct {
	nal []byte
	id  uint32
	at  uint64 // like parameterSets.spsAt
	// followsSPS marks a set that the next one after an SPS replaces, whatever its ID. Some
	// encoders choose new IDs for each keyframe.
	followsSPS bool
}

// maxPPS limits the picture parameter sets that are kept.
const maxPPS = 16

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
		p.pictures++ // they precede no keyframe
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
		if !bytes.Equal(s.SPS, p.sps) {
			for i := range p.allPPS {
				p.allPPS[i].followsSPS = true
			}
		}
		p.sps = s.SPS
		p.spsAt = p.pictures
	}
	for _, pps := range s.EarlierPPS {
		p.storePPS(pps)
	}
	if s.PPS != nil {
		p.storePPS(s.PPS)
	}
}

func (p *parameterSets) storePPS(nal []byte) {
	added := storedPPS{nal: nal, id: bitstream.PPSID(p.codec, nal), at: p.pictures, followsSPS: p.spsAt == p.pictures}
	p.allPPS = slices.DeleteFunc(p.allPPS, func(old storedPPS) bool {
		isReplaced := added.followsSPS && old.followsSPS && old.at != added.at
		return old.id == added.id || isReplaced
	})
	if len(p.allPPS) == maxPPS {
		p.allPPS = slices.Delete(p.allPPS, 0, 1)
	}
	p.allPPS = append(p.allPPS, added)
	p.pps = nal
}

// known reports whether the parameter sets needed to decode a keyframe have been
// received, in band or in the SDP.
func (p *parameterSets) known() bool {
	return p.codec != bitstream.H264 && p.codec != bitstream.H265 || p.sps != nil
}

// cameWith reports whether the last SPS was sent with the frame of that timestamp.
func (p *parameterSets) cameWith(timestamp uint32) bool { return p.inBand && p.timestamp == timestamp }

// missing returns the result of packet if the frame of that timestamp arrived without some of the
// parameter sets, and otherwise nil.
func (p *parameterSets) missing(timestamp uint32) []byte {
	lacksPPS := slices.ContainsFunc(p.allPPS, func(pps storedPPS) bool { return pps.at != p.pictures })
	if p.cameWith(timestamp) && !lacksPPS {
		return nil
	}
	return p.packet()
}

// packet returns an aggregation packet with all parameter sets, or nil if they are unknown or too large.
func (p *parameterSets) packet() []byte {
	if p.sps == nil || p.pps == nil {
		return nil
	}
	var head []byte
	sets := [][]byte{p.sps}
	switch {
	case p.codec == bitstream.H264:
		head = []byte{p.sps[0]&0x60 | 24}
	case p.codec == bitstream.H265 && p.vps != nil:
		head = []byte{48 << 1, 1} // layer 0, temporal id 0
		sets = [][]byte{p.vps, p.sps}
	default:
		return nil
	}
	size := len(p.vps) + len(p.sps)
	for _, pps := range p.allPPS {
		sets = append(sets, pps.nal)
		size += len(pps.nal)
	}
	if size > maxParameterSets {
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
