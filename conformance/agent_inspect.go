package conformance

import (
	"slices"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp/codecs"
)

// missing returns the number of missing and of expected sequence numbers of a payload
// type. It ignores packets younger than age.
func (h *receiveLog) missing(payloadType int, age time.Duration) (missing, all int) {
	limit := time.Now().Add(-age)
	seen := map[uint16]bool{}
	var first, last uint16
	for _, p := range h.packets(payloadType) {
		if p.at.After(limit) {
			break
		}
		if len(seen) == 0 {
			first, last = p.SequenceNumber, p.SequenceNumber
		}
		if p.SequenceNumber-last < 1<<15 {
			last = p.SequenceNumber
		}
		seen[p.SequenceNumber] = true
	}
	for seq := first; len(seen) > 0; seq++ {
		all++
		if !seen[seq] {
			missing++
		}
		if seq == last {
			break
		}
	}
	return missing, all
}

// countRTCP returns the number of received RTCP packets that satisfy is.
func (h *receiveLog) countRTCP(is func(rtcp.Packet) bool) int {
	n := 0
	for _, r := range h.reports() {
		for _, p := range r.packets {
			if is(p) {
				n++
			}
		}
	}
	return n
}

// keyframesH264 returns the arrival times of the packets that start an IDR slice.
func (h *receiveLog) keyframesH264() []time.Time {
	var list []time.Time
	for _, p := range h.packets(ptH264) {
		if slices.Contains(nalTypes(p.Payload), 5) {
			list = append(list, p.at)
		}
	}
	return list
}

// nalTypes returns the types of the NAL units that start in a payload (RFC 6184
// sections 5.6 to 5.8).
func nalTypes(b []byte) []byte {
	if len(b) < 2 {
		return nil
	}
	switch kind := b[0] & 0x1f; kind {
	case 24: // STAP-A
		var list []byte
		for b = b[1:]; len(b) > 2; {
			size := int(b[0])<<8 | int(b[1])
			if size == 0 || len(b) < 2+size {
				break
			}
			list = append(list, b[2]&0x1f)
			b = b[2+size:]
		}
		return list
	case 28: // FU-A
		if b[1]&0x80 == 0 {
			return nil
		}
		return []byte{b[1] & 0x1f}
	default:
		return []byte{kind}
	}
}

// width returns the width of the latest VP8 keyframe that arrived after the given time,
// or 0.
func (h *receiveLog) width(after time.Time) int {
	list := h.packets(ptVP8)
	for i := len(list) - 1; i >= 0 && list[i].at.After(after); i-- {
		var p codecs.VP8Packet
		frame, err := p.Unmarshal(list[i].Payload)
		if err == nil && p.S == 1 && p.PID == 0 {
			if w := widthVP8(frame); w > 0 {
				return w
			}
		}
	}
	return 0
}

// ssrcs returns the packet count of each SSRC that carried the payload type.
func (h *receiveLog) ssrcs(payloadType int) map[uint32]int {
	set := map[uint32]int{}
	for _, p := range h.packets(payloadType) {
		set[p.SSRC]++
	}
	return set
}

// reportFor returns the latest sender report for the stream of a payload type, or nil.
func (h *receiveLog) reportFor(payloadType int) *rtcp.SenderReport {
	ssrc := h.lastOf(payloadType).SSRC
	var last *rtcp.SenderReport
	for _, r := range h.reports() {
		for _, p := range r.packets {
			if sr, ok := p.(*rtcp.SenderReport); ok && sr.SSRC == ssrc && ssrc != 0 {
				last = sr
			}
		}
	}
	return last
}

// keyframeNALTypes returns the set of NAL unit types in each H264 frame that contains
// an IDR slice.
func (h *receiveLog) keyframeNALTypes() []map[byte]bool {
	var list []map[byte]bool
	byTime := map[uint32]map[byte]bool{}
	for _, p := range h.packets(ptH264) {
		types := byTime[p.Timestamp]
		if types == nil {
			types = map[byte]bool{}
			byTime[p.Timestamp] = types
		}
		for _, n := range nalTypes(p.Payload) {
			if n == 5 && !types[5] {
				list = append(list, types)
			}
			types[n] = true
		}
	}
	return list
}
