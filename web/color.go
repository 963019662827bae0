package web

import (
	"encoding/hex"
	"fmt"
	"math"
	"strings"
)

// minContrast is the ratio that WCAG 2 requires of text (success criterion 1.4.3).
const minContrast = 4.5

// color is an sRGB color.
type color [3]byte

// parseColor also accepts the digits alone, because # begins a comment in YAML and in shells.
func parseColor(text string) (color, error) {
	digits := strings.TrimPrefix(text, "#")
	if len(digits) == 3 {
		digits = string([]byte{digits[0], digits[0], digits[1], digits[1], digits[2], digits[2]})
	}
	rgb, err := hex.DecodeString(digits)
	if err != nil || len(rgb) != 3 {
		return color{}, fmt.Errorf("%q is not a color such as #0a7d74", text)
	}
	return color(rgb), nil
}

func (c color) String() string { return "#" + hex.EncodeToString(c[:]) }

// mix returns c with a percentage of another color.
func (c color) mix(other color, percent int) color {
	for i := range c {
		c[i] = byte((int(c[i])*(100-percent) + int(other[i])*percent) / 100)
	}
	return c
}

// luminance returns the relative luminance of WCAG 2.
func (c color) luminance() (sum float64) {
	for i, weight := range [3]float64{0.2126, 0.7152, 0.0722} {
		if v := float64(c[i]) / 255; v <= 0.04045 {
			sum += weight * v / 12.92
		} else {
			sum += weight * math.Pow((v+0.055)/1.055, 2.4)
		}
	}
	return sum
}

func contrast(a, b color) float64 {
	x, y := a.luminance()+0.05, b.luminance()+0.05
	return max(x, y) / min(x, y)
}

// accentRules returns CSS that replaces the accent of style.css. The backgrounds are those
// of each theme that give the least contrast.
func accentRules(c color) string {
	black, white := color{}, color{255, 255, 255}
	light := accentProperties(c, color{0xf5, 0xf6, 0xf7}, black, white)
	dark := accentProperties(c, color{0x1b, 0x22, 0x28}, white, black)
	return fmt.Sprintf(":root { %s }\n@media (prefers-color-scheme: dark) { :root { %s } }\n.player[data-picture=true] .stage { %[2]s }\n", light, dark)
}

// accentProperties moves c towards the text's color until it is legible on its own tint.
func accentProperties(c, background, text, onAccent color) string {
	const tint, hover = 10, 18 // percent
	accent := c
	for percent := 1; contrast(accent, background.mix(accent, tint)) < minContrast; percent++ {
		accent = c.mix(text, percent)
	}
	return fmt.Sprintf("--accent: %s; --accent-hover: %s; --on-accent: %s; --tint: %s;", accent, accent.mix(text, hover), onAccent, background.mix(accent, tint))
}
