package playout

import (
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"

	"github.com/sluicemedia/sluice/internal/media/nalu"
)

const (
	baselineProfile = 66
	macroblockSize  = 16
	// blackGOP is the number of black pictures from one keyframe to the next. frame_num has four bits.
	blackGOP = 16
	// maxBlackSide limits the size that a publisher can make the node generate.
	maxBlackSide = 8192
	reference    = 0x60 // nal_ref_idc
)

// size is that of a picture, in pixels.
type size struct{ width, height int }

// blackPicture returns picture n of black Baseline H264. It needs no encoder. An odd side is rounded up.
func blackPicture(s size, n int) (data []byte, key bool) {
	columns, rows := (s.width+macroblockSize-1)/macroblockSize, (s.height+macroblockSize-1)/macroblockSize
	if n%blackGOP == 0 {
		return appendBlackSlice(blackSets(s, columns, rows), columns, rows), true
	}
	var w nalu.Writer                // H.264 section 7.3.3
	w.Golomb(0)                      // first_mb_in_slice
	w.Golomb(5)                      // only P slices
	w.Golomb(0)                      // pic_parameter_set_id
	w.Bits(uint64(n), 4)             // frame_num
	w.Bits(0b000, 3)                 // the default reference list and marking
	w.Golomb(0)                      // slice_qp_delta
	w.Golomb(uint64(columns * rows)) // mb_skip_run
	return w.AppendTo(nil, reference|byte(h264.NALUTypeNonIDR)), false
}

// blackSets returns the SPS and the PPS (sections 7.3.2.1.1 and 7.3.2.2).
func blackSets(s size, columns, rows int) []byte {
	var sps, pps nalu.Writer
	sps.Bits(baselineProfile, 8)
	sps.Bits(0b1100_0000, 8) // constrained
	sps.Bits(levelFor(columns*rows), 8)
	sps.Golomb(0)  // seq_parameter_set_id
	sps.Golomb(0)  // log2_max_frame_num_minus4
	sps.Golomb(2)  // pictures are shown in decoding order
	sps.Golomb(1)  // max_num_ref_frames
	sps.Bits(0, 1) // no gaps in frame_num
	sps.Golomb(uint64(columns - 1))
	sps.Golomb(uint64(rows - 1))
	sps.Bits(0b111, 3) // only frames, direct_8x8_inference_flag, cropping
	for _, pixels := range []int{0, columns*macroblockSize - s.width, 0, rows*macroblockSize - s.height} {
		sps.Golomb(uint64(pixels / 2))
	}
	sps.Bits(0, 1) // no VUI

	pps.Bits(0b11, 2)  // both IDs are 0
	pps.Bits(0b00, 2)  // CAVLC, no field order
	pps.Bits(0b111, 3) // one slice group, one reference in each list
	pps.Bits(0b000, 3) // no weighted prediction
	pps.Bits(0b111, 3) // no quantizer offsets
	pps.Bits(0b000, 3) // default deblocking; no constrained intra, no redundant pictures
	return pps.AppendTo(sps.AppendTo(nil, reference|byte(h264.NALUTypeSPS)), reference|byte(h264.NALUTypePPS))
}

// levelFor returns a level_idc that allows a number of macroblocks (table A-1).
func levelFor(macroblocks int) uint64 {
	switch {
	case macroblocks <= 3600:
		return 31
	case macroblocks <= 8192:
		return 40
	case macroblocks <= 36864:
		return 51
	}
	return 60
}

// appendBlackSlice appends an IDR slice. Its first macroblock has raw samples, and each other one
// takes the mean of its neighbours (section 7.3.5).
func appendBlackSlice(frame []byte, columns, rows int) []byte {
	const rawType, meanType, luma, chroma = 25, 3, 16, 128
	var w nalu.Writer
	w.Golomb(0)     // first_mb_in_slice
	w.Golomb(7)     // only I slices
	w.Golomb(0)     // pic_parameter_set_id
	w.Bits(0, 4)    // frame_num
	w.Golomb(0)     // idr_pic_id
	w.Bits(0b00, 2) // the default marking
	w.Golomb(0)     // slice_qp_delta

	w.Golomb(rawType)
	w.Align()
	for range macroblockSize * macroblockSize {
		w.Bits(luma, 8)
	}
	for range macroblockSize * macroblockSize / 2 {
		w.Bits(chroma, 8)
	}
	for i := 1; i < columns*rows; i++ {
		w.Golomb(meanType)
		w.Bits(0b11, 2) // the mean for chroma too, and the same quantizer
		// The code for no coefficients is longer beside raw samples (table 9-5).
		if i == 1 || i == columns {
			w.Bits(0b000011, 6)
		} else {
			w.Bits(1, 1)
		}
	}
	return w.AppendTo(frame, reference|byte(h264.NALUTypeIDR))
}
