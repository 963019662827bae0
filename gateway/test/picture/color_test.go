package picture

import (
	"fmt"
	"math"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/av1"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/vp9"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// tolerance is the largest difference from the reference in red, green or blue, of 255.
const tolerance = 4

// Code points of ITU-T H.273.
const (
	bt709       = 1
	unspecified = 2
	bt601       = 6
	bt2020      = 9
	sRGB        = 13
)

// color says how to display samples. The zero value states nothing.
type color struct {
	primaries, transfer, matrix uint8
	isFull                      bool
}

var (
	limited709  = color{bt709, bt709, bt709, false}
	full709     = color{bt709, sRGB, bt709, true}
	full601     = color{bt709, sRGB, bt601, true}
	limited2020 = color{bt2020, bt709, bt2020, false}
)

// colorOf returns the zero color for values that say no more than a decoder assumes.
func colorOf(primaries, transfer, matrix uint8, isFull bool) color {
	if matrix == unspecified && !isFull {
		return color{}
	}
	return color{primaries, transfer, matrix, isFull}
}

// ffmpegNames returns the matrix and the range. Decoders assume limited BT.601 for small pictures.
func (c color) ffmpegNames() (matrix, sampleRange string) {
	matrix = "bt601"
	switch c.matrix {
	case bt709:
		matrix = "bt709"
	case bt2020:
		matrix = "bt2020"
	}
	if c.isFull {
		return matrix, "full"
	}
	return matrix, "limited"
}

func (c color) String() string {
	if c == (color{}) {
		return "unstated"
	}
	matrix, sampleRange := c.ffmpegNames()
	return matrix + "-" + sampleRange
}

// GoString includes the values that do not affect the conversion to RGB.
func (c color) GoString() string {
	return fmt.Sprintf("%v (%d/%d/%d)", c, c.primaries, c.transfer, c.matrix)
}

// rgb converts Y, Cb and Cr (H.273 section 8.3).
func (c color) rgb(sample pixel) (p pixel) {
	kr, kb := 0.299, 0.114
	switch c.matrix {
	case bt709:
		kr, kb = 0.2126, 0.0722
	case bt2020:
		kr, kb = 0.2627, 0.0593
	}
	y, cb, cr := float64(sample[0]), float64(sample[1]-128), float64(sample[2]-128)
	if !c.isFull {
		y, cb, cr = (y-16)*255/219, cb*255/224, cr*255/224
	}
	r, b := y+2*(1-kr)*cr, y+2*(1-kb)*cb
	for i, value := range []float64{r, (y - kr*r - kb*b) / (1 - kr - kb), b} {
		p[i] = int(math.Round(min(max(value, 0), 255)))
	}
	return p
}

// extension returns the value of a color-space header extension.
func (c color) extension() []byte {
	sampleRange := byte(1)
	if c.isFull {
		sampleRange = 2
	}
	return []byte{c.primaries, c.transfer, c.matrix, sampleRange << 4}
}

// bitstreamColor returns the color that the units of a keyframe state.
func bitstreamColor(codec string, units [][]byte) (c color, err error) {
	for _, unit := range units {
		switch {
		case codec == frames.H264 && unitType(codec, unit) == int(h264.NALUTypeSPS):
			var sps h264.SPS
			err = sps.Unmarshal(unit)
			if v := sps.VUI; v != nil && v.ColourDescriptionPresentFlag {
				c = colorOf(v.ColourPrimaries, v.TransferCharacteristics, v.MatrixCoefficients, v.VideoFullRangeFlag)
			}
		case codec == frames.H265 && unitType(codec, unit) == int(h265.NALUType_SPS_NUT):
			var sps h265.SPS
			err = sps.Unmarshal(unit)
			if v := sps.VUI; v != nil && v.ColourDescriptionPresentFlag {
				c = colorOf(v.ColourPrimaries, v.TransferCharacteristics, v.MatrixCoefficients, v.VideoFullRangeFlag)
			}
		case codec == frames.AV1 && unitType(codec, unit) == obuSequenceHeader:
			var header av1.SequenceHeader
			err = header.Unmarshal(unit)
			v := header.ColorConfig
			c = colorOf(uint8(v.ColorPrimaries), uint8(v.TransferCharacteristics), uint8(v.MatrixCoefficients), v.ColorRange)
		case codec == frames.VP9:
			var header vp9.Header
			err = header.Unmarshal(unit)
			if v := header.ColorConfig; v != nil {
				matrix := [8]uint8{unspecified, bt601, bt709, bt601, 7, bt2020, unspecified, 0}[v.ColorSpace]
				c = colorOf(unspecified, unspecified, matrix, v.ColorRange)
			}
		}
	}
	return c, err
}
