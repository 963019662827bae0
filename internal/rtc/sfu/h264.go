package sfu

import (
	"encoding/hex"
	"strings"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// hasUnannouncedProfile reports whether the stream has a profile beyond Baseline, Main
// and High that was not announced. Those three need no announcement: OBS always
// announces Baseline, and viewers' payload types are chosen from the SPS. The level is
// wrong in most offers and is ignored.
func hasUnannouncedProfile(s *bitstream.H264SPS, announced uint8) bool {
	return !isCommonProfile(s.Profile) && s.Profile != announced
}

// isCommonProfile reports whether every H264 decoder in use plays the profile_idc.
func isCommonProfile(profile uint8) bool {
	const baseline, main, high = 66, 77, 100
	return profile == baseline || profile == main || profile == high
}

// announcedH264Profile returns the profile_idc of an fmtp line. The default is Baseline
// (RFC 6184 section 8.1).
func announcedH264Profile(fmtp string) uint8 {
	const baseline = 66
	for param := range strings.SplitSeq(fmtp, ";") {
		key, value, _ := strings.Cut(strings.TrimSpace(param), "=")
		if !strings.EqualFold(key, "profile-level-id") {
			continue
		}
		if id, err := hex.DecodeString(strings.TrimSpace(value)); err == nil && len(id) == 3 {
			return id[0]
		}
	}
	return baseline
}

// reorderDetector detects H264 B-frames, which are displayed before a frame sent
// earlier. The slice type alone is not enough, because low-delay encoders use B slices
// that reference only past frames. Only non-reference frames are counted.
type reorderDetector struct {
	sps          bitstream.H264SPS
	known        bool   // sps is valid
	timestamp    uint32 // of the last frame examined
	hasTimestamp bool   // timestamp is valid
	highest      uint32 // the highest pic_order_cnt_lsb so far
	ordered      bool   // highest is valid
}

// setSPS parses and stores a sequence parameter set.
func (r *reorderDetector) setSPS(nal []byte) {
	r.sps, r.known = bitstream.ParseH264SPS(nal)
}

// observe reports whether payload starts a frame that is displayed before one sent
// earlier. Packets must be passed in sequence number order.
func (r *reorderDetector) observe(payload []byte, timestamp uint32) bool {
	if r.hasTimestamp && r.timestamp == timestamp || !r.known || r.sps.OrderType == 2 {
		return false
	}
	s, ok := bitstream.FindH264Slice(payload, &r.sps)
	if !ok {
		return false
	}
	r.timestamp, r.hasTimestamp = timestamp, true
	if !s.Ordered {
		return s.B && !s.Reference
	}
	half := uint32(1) << (r.sps.OrderBits - 1)
	ahead := (s.Order-r.highest)&(2*half-1) < half
	if s.IDR || !r.ordered || ahead {
		r.highest, r.ordered = s.Order, true
		return false
	}
	return s.B && !s.Reference
}
