package transcode

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/flagvalue"
)

// Limits of a ladder.
const (
	maxSteps         = 4
	minSide, maxSide = 16, 4320
	minRate, maxRate = 20_000, 50_000_000 // bit/s
)

// Step is one entry of a Ladder.
type Step struct {
	Side    int // the shorter side in pixels; even
	Bitrate int // bit/s
}

// Ladder lists the rungs that may be made, largest first.
type Ladder []Step

// ParseLadder parses entries such as "720:2500k" or "1080p:4.5M", in any order. Without
// entries it returns the default ladder.
func ParseLadder(entries []string) (Ladder, error) {
	if len(entries) == 0 {
		return Ladder{{720, 2_500_000}, {360, 700_000}, {180, 200_000}}, nil
	}
	if len(entries) > maxSteps {
		return nil, fmt.Errorf("got %d renditions, want at most %d", len(entries), maxSteps)
	}
	var l Ladder
	for _, entry := range entries {
		s, err := parseStep(entry)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", entry, err)
		}
		l = append(l, s)
	}
	slices.SortFunc(l, func(a, b Step) int { return b.Side - a.Side })
	for i, s := range l[1:] {
		switch above := l[i]; {
		case s.Side == above.Side:
			return nil, fmt.Errorf("the side %d is listed twice", s.Side)
		case s.Bitrate >= above.Bitrate:
			return nil, fmt.Errorf("the rendition %d must have a lower bit rate than the rendition %d", s.Side, above.Side)
		}
	}
	return l, nil
}

func parseStep(entry string) (Step, error) {
	sideText, rateText, ok := strings.Cut(strings.ToLower(entry), ":")
	if !ok {
		return Step{}, errors.New("want SIDE:RATE, such as 360:700k")
	}
	side, err := strconv.Atoi(strings.TrimSuffix(strings.TrimSpace(sideText), "p"))
	if err != nil || side < minSide || side > maxSide || side%2 != 0 {
		return Step{}, fmt.Errorf("want the shorter side as an even number of pixels from %d to %d", minSide, maxSide)
	}
	rate, ok := flagvalue.Bitrate(rateText, minRate, maxRate)
	if !ok {
		return Step{}, fmt.Errorf("want a bit rate from %dk to %dM, such as 700k or 2.5M", minRate/1000, maxRate/1_000_000)
	}
	return Step{Side: side, Bitrate: rate}, nil
}
