package frames

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// A color that RTP states overrides the bitstream, but decoders of files prefer the bitstream to the
// container. So the color is written into the frames' headers as far as the codec has fields for it,
// and in full into Track.Config.

// vpRecordSize is the size of a vpcC.
const vpRecordSize = 8

// Color returns the color in the track's configuration, or the zero Color if that states none.
func (t *Track) Color() bitstream.Color {
	var c bitstream.Color
	switch b := t.Config; {
	case t.isVPX() && len(b) == vpRecordSize:
		c = vpRecordColor(b)
	case t.Codec == AV1 && len(b) > 4:
		if _, payload, _, ok := cutOBU(b[4:]); ok {
			s, _ := bitstream.ParseAV1Sequence(payload)
			c = s.Color
		}
	default:
		c = bitstream.SPSColor(t.sps())
	}
	undescribed := c
	undescribed.Range = bitstream.UnknownRange
	if c.Range != bitstream.FullRange && undescribed.Known() == (bitstream.Color{}) {
		return bitstream.Color{}
	}
	return c.Known()
}

// OuterColor returns the Color of VP8 and VP9, whose frames cannot state all of it. For other codecs
// it returns the zero Color.
func (t *Track) OuterColor() bitstream.Color {
	if !t.isVPX() {
		return bitstream.Color{}
	}
	return t.Color()
}

// SetOuterColor gives a track of VP8 or VP9 a new configuration with the fields that c knows.
func (t *Track) SetOuterColor(c bitstream.Color) {
	if !t.isVPX() || c.Known() == (bitstream.Color{}) {
		return
	}
	b := slices.Clone(t.Config)
	if len(b) != vpRecordSize {
		const bt601 = 1 // the only color_space of VP8 (RFC 6386 section 9.2)
		k := bitstream.VP9Keyframe{BitDepth: 8, ColorSpace: bt601, SubsamplingX: true, SubsamplingY: true}
		b = vp9Record(k, bitstream.Size{Width: t.Width, Height: t.Height})
	}
	c = c.Over(vpRecordColor(b))
	copy(b[2:], []byte{b[2]&^1 | bits(c.Range == bitstream.FullRange), c.Primaries, c.Transfer, c.Matrix})
	t.Config = b
}

func (t *Track) isVPX() bool { return t.Codec == VP8 || t.Codec == VP9 }

func vpRecordColor(b []byte) bitstream.Color {
	return bitstream.Color{Primaries: b[3], Transfer: b[4], Matrix: b[5], Range: bitstream.LimitedRange + bitstream.Range(b[2]&1)}
}

// colorOf returns the color that a frame's packets state in the color-space extension. Without one
// the result is previous.
func colorOf(packets []*packet.Packet, previous bitstream.Color) bitstream.Color {
	for _, p := range packets {
		if c, ok := bitstream.ParseColor(p.Extension(packet.ExtensionColorSpace)); ok {
			return c.Known()
		}
	}
	return previous
}

// recolor writes the fields that c knows into the headers in a frame, and reports whether their
// content changed. It may modify data. VP8 has no such fields.
func recolor(codec string, data []byte, c bitstream.Color) (result []byte, changed bool) {
	switch {
	case c == bitstream.Color{}:
	case codec == VP9:
		before, _ := bitstream.ParseVP9Keyframe(data)
		bitstream.RecolorVP9(data, c)
		after, _ := bitstream.ParseVP9Keyframe(data)
		return data, after != before
	case codec == AV1:
		return recolorTemporalUnit(data, c)
	case codec == H264:
		return recolorAccessUnit(bitstream.H264, data, c)
	case codec == H265:
		return recolorAccessUnit(bitstream.H265, data, c)
	}
	return data, false
}

func recolorTemporalUnit(data []byte, c bitstream.Color) (result []byte, changed bool) {
	copied := 0
	for rest := data; ; {
		header, payload, next, ok := cutOBU(rest)
		if !ok {
			break
		}
		if header[0]>>3&0x0f == obuSequenceHeader {
			if sequence := bitstream.RecolorAV1(payload, c); !bytes.Equal(sequence, payload) {
				result = append(result, data[copied:len(data)-len(rest)+len(header)]...)
				result = append(binary.AppendUvarint(result, uint64(len(sequence))), sequence...)
				copied = len(data) - len(next)
			}
		}
		rest = next
	}
	if copied == 0 {
		return data, false
	}
	return append(result, data[copied:]...), true
}

// cutOBU splits off the OBU at the start of a stored frame.
func cutOBU(b []byte) (header, payload, rest []byte, ok bool) {
	if len(b) < 2 || b[0]&obuSized == 0 {
		return nil, nil, nil, false
	}
	header = b[:1+bits(b[0]&obuExtended != 0)]
	payload, rest, ok = cutSized(b[len(header):])
	return header, payload, rest, ok
}

func recolorAccessUnit(codec bitstream.Codec, data []byte, c bitstream.Color) (result []byte, changed bool) {
	copied := 0
	for at, nal := range nalUnits(data) {
		if len(nal) == 0 || len(nal) > maxSetSize {
			continue
		}
		if isSPS := codec == bitstream.H264 && nal[0]&0x1f == h264SPS || codec == bitstream.H265 && nal[0]>>1&0x3f == h265SPS; !isSPS {
			continue
		}
		if sps := bitstream.RecolorSPS(codec, nal, c); !bytes.Equal(sps, nal) {
			result = append(result, data[copied:at]...)
			result = append(binary.BigEndian.AppendUint32(result, uint32(len(sps))), sps...)
			copied = at + lengthSize + len(nal)
		}
	}
	if copied == 0 {
		return data, false
	}
	return append(result, data[copied:]...), true
}
