package restream

import (
	"bytes"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

const (
	baselineProfile = 66
	// usualDepth covers B-pyramids. A depth that is too large only makes decoding times early.
	usualDepth = 2
	// maxParameterSets is the number of IDs that SPS and PPS can have together.
	maxParameterSets = 32 + 256
)

// parameterSets returns copies of a keyframe's SPS and PPS.
func parameterSets(data []byte) (sets [][]byte) {
	for nal, rest, ok := nalu.Cut(data); ok && len(sets) < maxParameterSets; nal, rest, ok = nalu.Cut(rest) {
		if len(nal) > 0 && (nalu.H264Type(nal) == h264.NALUTypeSPS || nalu.H264Type(nal) == h264.NALUTypePPS) {
			sets = append(sets, bytes.Clone(nal))
		}
	}
	return sets
}

// reorderDepth returns max_num_reorder_frames (H.264 section E.2.1) of the last SPS, or a guess.
func reorderDepth(sets [][]byte) (depth int) {
	for _, nal := range sets {
		var sps h264.SPS
		switch {
		case nalu.H264Type(nal) != h264.NALUTypeSPS || sps.Unmarshal(nal) != nil:
		case sps.ProfileIdc == baselineProfile || sps.PicOrderCntType == 2:
			depth = 0
		case sps.VUI != nil && sps.VUI.BitstreamRestriction != nil:
			depth = int(min(sps.VUI.BitstreamRestriction.MaxNumReorderFrames, playout.MaxReorder))
		default:
			depth = usualDepth
		}
	}
	return depth
}
