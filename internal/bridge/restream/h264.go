package restream

import (
	"bytes"
	"encoding/binary"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
)

const (
	baselineProfile = 66
	// usualDepth covers B-pyramids. A depth that is too large only makes decoding times early.
	usualDepth = 2
	// maxParameterSets is the number of IDs that SPS and PPS can have together.
	maxParameterSets = 32 + 256
)

func nalType(nal []byte) h264.NALUType { return h264.NALUType(nal[0] & 0x1f) }

// parameterSets returns copies of a keyframe's SPS and PPS.
func parameterSets(data []byte) (sets [][]byte) {
	for len(data) > 4 && uint64(binary.BigEndian.Uint32(data)) <= uint64(len(data)-4) && len(sets) < maxParameterSets {
		nal := data[4:][:binary.BigEndian.Uint32(data)]
		if len(nal) > 0 && (nalType(nal) == h264.NALUTypeSPS || nalType(nal) == h264.NALUTypePPS) {
			sets = append(sets, bytes.Clone(nal))
		}
		data = data[4+len(nal):]
	}
	return sets
}

// reorderDepth returns max_num_reorder_frames (H.264 section E.2.1) of the last SPS, or a guess.
func reorderDepth(sets [][]byte) (depth int) {
	for _, nal := range sets {
		var sps h264.SPS
		switch {
		case nalType(nal) != h264.NALUTypeSPS || sps.Unmarshal(nal) != nil:
		case sps.ProfileIdc == baselineProfile || sps.PicOrderCntType == 2:
			depth = 0
		case sps.VUI != nil && sps.VUI.BitstreamRestriction != nil:
			depth = int(min(sps.VUI.BitstreamRestriction.MaxNumReorderFrames, maxReorder))
		default:
			depth = usualDepth
		}
	}
	return depth
}
