package fidelity

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// markOf returns the text with which a frame ends.
func markOf(f *frame) []byte { return fmt.Appendf(nil, "<%v %d>", f.kind, f.n) }

// identify returns the frame whose mark is in data, or nil for black and silence.
func (s *script) identify(data []byte) *frame {
	for k, track := range s.tracks {
		if _, rest, ok := bytes.Cut(data, []byte("<"+kind(k).String()+" ")); ok {
			digits, _, _ := bytes.Cut(rest, []byte(">"))
			if n, err := strconv.Atoi(string(digits)); err == nil && n < len(track) {
				return track[n]
			}
		}
	}
	return nil
}

// picture describes a frame of video that has valid headers, followed by its mark.
type picture struct {
	position                 int // in the GOP, in the order of display
	isB, resized, mayReorder bool
}

func (p picture) encode(codec string, mark []byte) (units [][]byte) {
	switch codec {
	case frames.H264:
		units = p.h264()
	case frames.H265:
		units = p.h265()
	default:
		units = p.av1(len(mark))
	}
	units[len(units)-1] = slices.Concat(units[len(units)-1], mark)
	return units
}

// h264 follows H.264 section 7.3.3.
func (p picture) h264() (units [][]byte) {
	header, sliceType := byte(0x41), uint64(5)
	if p.position == 0 {
		units, header, sliceType = [][]byte{p.h264SPS(), {0x68, 0xce, 0x3c, 0x80}}, 0x65, 7
	} else if p.isB {
		header, sliceType = 0x01, 6
	}
	var w nalu.Writer
	w.Golomb(0) // first_mb_in_slice
	w.Golomb(sliceType)
	w.Golomb(0)                   // pic_parameter_set_id
	w.Bits(uint64(p.position), 4) // frame_num
	if p.position == 0 {
		w.Golomb(0) // idr_pic_id
	}
	w.Bits(uint64(2*p.position), 8) // pic_order_cnt_lsb
	return append(units, w.AppendTo(nil, header)[4:])
}

func (p picture) h264SPS() []byte {
	profile, columns := uint64(0x42e01f), uint64(10)
	if p.mayReorder {
		profile = 0x4d401f
	}
	if p.resized {
		columns = 20
	}
	var w nalu.Writer
	w.Bits(profile, 24)
	for _, v := range []uint64{0, 0, 0, 4, 2} { // the ID, 4 bits of frame_num, an order count of 8 bits, two references
		w.Golomb(v)
	}
	w.Bits(0, 1) // no gaps in frame_num
	w.Golomb(columns - 1)
	w.Golomb(5)       // 96 lines
	w.Bits(0b1100, 4) // only frames, no cropping, no VUI
	return w.AppendTo(nil, 0x67)[4:]
}

func (p picture) h265() [][]byte {
	switch {
	case p.isB:
		return [][]byte{{0x00, 0x01, 0xe0}}
	case p.position > 0:
		return [][]byte{{0x02, 0x01, 0xd0}}
	}
	units, _ := nalu.Split(p.keyframe(frames.H265, "\xa0\x0a\x08", "\xa0\x0c\x08"))
	return units
}

func (p picture) av1(markSize int) [][]byte {
	const frameOBU, shownKey, shownInter = 0x32, 0x10, 0x30
	if p.position > 0 {
		return [][]byte{{frameOBU, byte(1 + markSize), shownInter}}
	}
	data := p.keyframe(frames.AV1, "\x3c\xfe", "\x3c\x7e")
	return [][]byte{data[:2+data[1]], {frameOBU, byte(2 + markSize), shownKey, 0}}
}

// keyframe returns a real keyframe. It resizes that by replacing the bytes that hold the width.
func (p picture) keyframe(codec, width, otherWidth string) []byte {
	data, _ := playout.NewBlack(frames.Track{Codec: codec}).Picture(0)
	if p.resized {
		return bytes.Replace(data, []byte(width), []byte(otherWidth), 1)
	}
	return data
}

func isG711(codec string) bool { return codec == frames.PCMU || codec == frames.PCMA }

func encodeAudio(codec string, mark []byte) []byte {
	if isG711(codec) {
		return append(bytes.Repeat([]byte{0x80}, 160-len(mark)), mark...)
	}
	return append([]byte{0xfc}, mark...) // for Opus, 20 ms of stereo
}

// join returns the units of a frame as containers store them.
func join(codec string, units [][]byte) (data []byte) {
	if codec != frames.H264 && codec != frames.H265 {
		return slices.Concat(units...)
	}
	for _, unit := range units {
		data = nalu.Append(data, unit)
	}
	return data
}
