package ffmpeg

import (
	"cmp"
	"math"
	"strconv"
)

// DefaultMaxPixels is the largest picture that a child decodes, as width times height.
const DefaultMaxPixels = 4096 * 2160

const pixelOption = "-max_pixels"

// WithMaxPixels sets the largest picture that children decode, and returns t. Zero means the
// default. A higher limit raises that on memory in proportion. Call it before the first Start.
func (t *Tool) WithMaxPixels(n int) *Tool {
	t.maxPixels = cmp.Or(n, DefaultMaxPixels)
	t.childMemory = int64(childMemory * min(max(1, float64(t.maxPixels)/DefaultMaxPixels), 1<<10))
	return t
}

// MaxPixels returns the size of the largest picture that children decode.
func (t *Tool) MaxPixels() int { return t.maxPixels }

// PixelLimit returns the options that give an input a limit of its own instead of the Tool's,
// for example because the node draws its pictures.
func PixelLimit(pixels int) []string {
	// ffmpeg applies the limit to sizes that it has rounded up for alignment.
	n := min(int64(pixels), math.MaxInt32)
	return []string{pixelOption, strconv.FormatInt(min(n+n/8+64<<10, math.MaxInt32), 10)}
}

// limitPixels returns args with a limit for each input. ffmpeg checks it for every frame, so it
// also holds for a picture that grows.
func (t *Tool) limitPixels(args []string) (limited []string) {
	hasLimit := false
	for _, arg := range args {
		switch arg {
		case pixelOption:
			hasLimit = true
		case "-i":
			if !hasLimit {
				limited = append(limited, PixelLimit(t.maxPixels)...)
			}
			hasLimit = false
		}
		limited = append(limited, arg)
	}
	return limited
}
