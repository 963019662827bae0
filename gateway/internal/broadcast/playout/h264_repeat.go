package playout

import (
	bitio "github.com/bluenviron/mediacommon/v2/pkg/bits"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"

	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// repeatPPS is the ID of the picture parameter set of repeated pictures. Encoders count
// their IDs from 0.
const repeatPPS = 255

// h264Repeater makes pictures that show an H264 stream's last reference picture again.
// They skip every macroblock and are not references themselves, so the stream can continue
// after them. Their own PPS selects CAVLC, which needs no arithmetic coder.
type h264Repeater struct {
	sps      *h264.SPS // nil if the stream cannot be repeated
	frameNum uint64    // of the last reference picture
	order    uint64    // the latest pic_order_cnt_lsb
}

// observe reads the first slice header of a frame (H.264 section 7.3.3).
func (r *h264Repeater) observe(data []byte, key bool) {
	if key {
		r.sps = lastSPS(data)
	}
	s := r.sps
	header, slice := firstSlice(data)
	if s == nil || slice == nil || !s.FrameMbsOnlyFlag || s.SeparateColourPlaneFlag || s.PicOrderCntType == 1 ||
		s.MaxNumRefFrames == 0 || s.Log2MaxFrameNumMinus4 > 12 || s.Log2MaxPicOrderCntLsbMinus4 > 12 {
		r.sps = nil
		return
	}
	// A truncated header reads as zeros; such a frame does not decode either.
	pos := 0
	for range 3 { // first_mb_in_slice, slice_type, pic_parameter_set_id
		_, _ = bitio.ReadGolombUnsigned(slice, &pos)
	}
	frameNum, _ := bitio.ReadBits(slice, &pos, int(s.Log2MaxFrameNumMinus4+4))
	if header&0x60 != 0 {
		r.frameNum = frameNum
	}
	if h264.NALUType(header&0x1f) == h264.NALUTypeIDR {
		_, _ = bitio.ReadGolombUnsigned(slice, &pos) // idr_pic_id
	}
	if s.PicOrderCntType == 0 {
		size := int(s.Log2MaxPicOrderCntLsbMinus4 + 4)
		order, _ := bitio.ReadBits(slice, &pos, size)
		if key || (order-r.order)&(1<<size-1) < 1<<(size-1) {
			r.order = order
		}
	}
}

// lastSPS returns the newest SPS in a keyframe, or nil if it cannot be parsed.
func lastSPS(data []byte) (sps *h264.SPS) {
	for nal, rest, _ := nalu.Cut(data); len(nal) > 0; nal, rest, _ = nalu.Cut(rest) {
		if nalu.H264Type(nal) != h264.NALUTypeSPS {
			continue
		}
		sps = new(h264.SPS)
		if sps.Unmarshal(nal) != nil {
			return nil
		}
	}
	return sps
}

// firstSlice returns the NAL unit header and the first bytes of a frame's first slice.
func firstSlice(data []byte) (header byte, slice []byte) {
	const enough = 24
	for nal, rest, _ := nalu.Cut(data); len(nal) > 0; nal, rest, _ = nalu.Cut(rest) {
		if t := nalu.H264Type(nal); t == h264.NALUTypeIDR || t == h264.NALUTypeNonIDR {
			return nal[0], h264.EmulationPreventionRemove(nal[1:min(len(nal), enough)])
		}
	}
	return 0, nil
}

// picture returns a frame that repeats the picture, or nil if that is not possible.
func (r *h264Repeater) picture() []byte {
	s := r.sps
	if s == nil {
		return nil
	}
	var pps nalu.Writer // section 7.3.2.2
	pps.Golomb(repeatPPS)
	pps.Golomb(uint64(s.ID))
	pps.Bits(0b00, 2)  // CAVLC, no field order
	pps.Bits(0b111, 3) // one slice group, one reference in each list
	pps.Bits(0b000, 3) // no weighted prediction
	pps.Bits(0b111, 3) // no quantizer offsets
	pps.Bits(0b100, 3) // slices control deblocking; no constrained intra, no redundant pictures

	var slice nalu.Writer
	slice.Golomb(0) // first_mb_in_slice
	slice.Golomb(5) // only P slices
	slice.Golomb(repeatPPS)
	slice.Bits(r.frameNum+1, int(s.Log2MaxFrameNumMinus4+4))
	if s.PicOrderCntType == 0 {
		slice.Bits(r.order+1, int(s.Log2MaxPicOrderCntLsbMinus4+4))
	}
	slice.Bits(0b00, 2) // the default reference list
	slice.Golomb(0)     // slice_qp_delta
	slice.Golomb(1)     // no deblocking

	macroblocks := uint64(s.PicWidthInMbsMinus1+1) * uint64(s.PicHeightInMapUnitsMinus1+1)
	slice.Golomb(macroblocks) // mb_skip_run
	return slice.AppendTo(pps.AppendTo(nil, 0x60|byte(h264.NALUTypePPS)), byte(h264.NALUTypeNonIDR))
}
