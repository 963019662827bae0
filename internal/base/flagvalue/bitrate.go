package flagvalue

import (
	"math"
	"strconv"
	"strings"
)

// Bitrate parses bit/s such as 700k or 2.5M. It reports false unless they are from least to most.
func Bitrate(text string, least, most int) (int, bool) {
	text, unit := strings.ToLower(strings.TrimSpace(text)), 1.0
	if number, ok := strings.CutSuffix(text, "k"); ok {
		text, unit = number, 1e3
	} else if number, ok := strings.CutSuffix(text, "m"); ok {
		text, unit = number, 1e6
	}
	rate, err := strconv.ParseFloat(text, 64)
	rate *= unit
	return int(math.Round(rate)), err == nil && rate >= float64(least) && rate <= float64(most)
}
