package frames

import (
	"encoding/binary"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// vp9 depacketizes RFC 9628. The frames of a picture's spatial layers become one
// superframe (VP9 bitstream specification annex B).
type vp9 struct{}

const (
	superframeMarker = 0xc0 // the top three bits of the first and last byte of the index
	maxSuperframe    = 8    // frames
)

func (vp9) isFrameStart(payload []byte) bool {
	d := bitstream.ParseVP9(payload)
	return d.Begin && d.Spatial == 0
}

func (vp9) join(packets []*packet.Packet) joinResult {
	data := make([]byte, 0, payloadSize(packets)+2+4*maxSuperframe)
	var sizes []int
	start := 0 // of the current frame in data
	for _, p := range packets {
		if len(p.Payload) == 0 {
			continue
		}
		d := bitstream.ParseVP9(p.Payload)
		if d.Length == 0 || d.Begin != (start == len(data)) {
			return joinResult{}
		}
		data = append(data, p.Payload[d.Length:]...)
		if d.End {
			for _, size := range frameSizes(data[start:]) {
				sizes, start = append(sizes, size), start+size
			}
			data = data[:start]
		}
	}
	if start != len(data) || len(sizes) > maxSuperframe {
		return joinResult{}
	}
	j := joinResult{data: appendIndex(data, sizes), ok: true, hasMedia: true}
	if k, key := bitstream.ParseVP9Keyframe(data[:sizes[0]]); key {
		j.ok, j.track = k.Size.Area() > 0, describeVP9(k, bitstream.KeyframeSize(bitstream.VP9, packets[0].Payload))
	}
	return j
}

// describeVP9 takes the size from the scalability structure, which has all layers, if that is larger:
// the frame header has only the lowest.
func describeVP9(k bitstream.VP9Keyframe, size bitstream.Size) *Track {
	if size.Area() < k.Size.Area() {
		size = k.Size
	}
	return videoTrack(VP9, size, vp9Record(k, size))
}

// frameSizes returns the sizes of the frames in b. Some publishers send a whole
// superframe as one frame, and superframes do not nest.
func frameSizes(b []byte) []int {
	marker := b[len(b)-1]
	count, width := int(marker&7)+1, int(marker>>3&3)+1
	index := len(b) - 2 - count*width
	if marker&0xe0 != superframeMarker || index < 1 || b[index] != marker {
		return []int{len(b)}
	}
	sizes, sum := make([]int, count), int64(0)
	for i := range sizes {
		var field [4]byte
		copy(field[:width], b[index+1+i*width:])
		size := binary.LittleEndian.Uint32(field[:])
		sizes[i], sum = int(size), sum+int64(size)
	}
	if sum != int64(index) {
		return []int{len(b)}
	}
	return sizes
}

// appendIndex appends the superframe index if there are several frames. Three bytes
// hold any size up to maxFrame.
func appendIndex(b []byte, sizes []int) []byte {
	if len(sizes) == 1 {
		return b
	}
	marker := superframeMarker | (3-1)<<3 | byte(len(sizes)-1)
	b = append(b, marker)
	for _, size := range sizes {
		b = append(b, byte(size), byte(size>>8), byte(size>>16))
	}
	return append(b, marker)
}

// vp9Record builds the VPCodecConfigurationRecord (VP Codec ISO Media File Format Binding).
func vp9Record(k bitstream.VP9Keyframe, size bitstream.Size) []byte {
	c := k.Color()
	chroma := byte(3) // 4:4:4
	if k.SubsamplingX {
		chroma = 2 - bits(k.SubsamplingY) // 4:2:2 or 4:2:0
	}
	return []byte{k.Profile, vp9Level(size), k.BitDepth<<4 | chroma<<1 | bits(k.FullRange), c.Primaries, c.Transfer, c.Matrix, 0, 0}
}

// vp9Level returns the lowest level that allows a picture size (annex A). The bitstream
// has no level, and the frame rate is not known yet.
func vp9Level(size bitstream.Size) byte {
	for _, l := range []struct{ level, area int }{
		{10, 36864}, {11, 73728}, {20, 122880}, {21, 245760}, {30, 552960}, {31, 983040}, {40, 2228224}, {50, 8912896},
	} {
		if size.Area() <= l.area {
			return byte(l.level)
		}
	}
	return 60
}
