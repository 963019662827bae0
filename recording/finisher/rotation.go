package finisher

import (
	"slices"

	"github.com/sluicemedia/sluice/recording/spool"
)

// dominantRotation returns the rotation of most frames, in degrees. MP4 and Matroska hold
// only one for a whole track.
func dominantRotation(segments []*segment) int {
	var rotated spool.Rotated
	total := 0
	for _, s := range segments {
		rotated.Add(s.Rotated)
		total += len(s.samples)
	}
	counts := []int{total - rotated[0] - rotated[1] - rotated[2], rotated[0], rotated[1], rotated[2]}
	return 90 * slices.Index(counts, slices.Max(counts))
}

// turns returns the rotation of the first frame and each change. It returns nil if all frames
// have the rotation of the file.
func (a *assembly) turns(segments []*segment, ofFile int) (list []Turn) {
	for _, s := range segments {
		for i, turn := range s.Turns {
			from := max(turn.From, s.from)
			if from >= s.to || i+1 < len(s.Turns) && s.Turns[i+1].From <= from {
				continue
			}
			next := Turn{max(0, s.samples[from].Time-a.begin).Milliseconds(), turn.Rotation}
			if n := len(list); n == 0 {
				list = append(list, next)
			} else if list[n-1].Rotation != next.Rotation && n < maxListed {
				next.At = max(next.At, list[n-1].At) // frames may be reordered
				list = append(list, next)
			}
		}
	}
	if len(list) == 1 && list[0].Rotation == ofFile {
		return nil
	}
	return list
}
