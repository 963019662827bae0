package recordingtest

import (
	"fmt"
	"image"
	"math"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// ColorID is the ID of the color-space extension in the packets of a Sender.
const ColorID = 14

// Colors with the primaries and the transfer of BT.709.
var (
	Limited601 = bitstream.Color{Primaries: 1, Transfer: 1, Matrix: 6, Range: bitstream.LimitedRange}
	Full601    = bitstream.Color{Primaries: 1, Transfer: 1, Matrix: 6, Range: bitstream.FullRange}
	Limited709 = bitstream.Color{Primaries: 1, Transfer: 1, Matrix: 1, Range: bitstream.LimitedRange}
	Full709    = bitstream.Color{Primaries: 1, Transfer: 1, Matrix: 1, Range: bitstream.FullRange}
)

// The color of a Swatch, which a wrong matrix or range changes by more than 10.
const swatchRed, swatchGreen, swatchBlue = 40, 180, 60

// Swatch encodes plain green with the range of c, and its matrix of BT.601 or BT.709. Only Clip.Color
// states them, as with Chromium.
func Swatch(t testing.TB, codec string, c bitstream.Color) *Clip {
	t.Helper()
	red, blue := 0.299, 0.114
	if c.Matrix == 1 {
		red, blue = 0.2126, 0.0722
	}
	y := red*swatchRed + (1-red-blue)*swatchGreen + blue*swatchBlue
	u := (swatchBlue - y) / (2 - 2*blue)
	v := (swatchRed - y) / (2 - 2*red)
	if c.Range != bitstream.FullRange {
		y, u, v = 16+y*219/255, u*224/255, v*224/255
	}
	source := fmt.Sprintf("color=s=%dx%d:r=30,format=yuv420p,lutyuv=y=%.0f:u=%.0f:v=%.0f,setparams=range=unknown:colorspace=unknown", Small.Width, Small.Height, y, 128+u, 128+v)
	clip := encode(t, codec, source, 30, "-g", "30", "-keyint_min", "30", "-crf", "4", "-qmax", "4", "-b:v", "1M")
	clip.Color = c
	return clip
}

// SwatchError returns an error unless the middle of a picture is within 4 of 255 of a Swatch.
func SwatchError(picture image.Image) error {
	middle := picture.Bounds().Size().Div(2)
	r, g, b, _ := picture.At(middle.X, middle.Y).RGBA()
	distance := func(got uint32, want float64) float64 { return math.Abs(float64(got>>8) - want) }
	if max(distance(r, swatchRed), distance(g, swatchGreen), distance(b, swatchBlue)) > 4 {
		return fmt.Errorf("got RGB %d,%d,%d, want %d,%d,%d", r>>8, g>>8, b>>8, swatchRed, swatchGreen, swatchBlue)
	}
	return nil
}
