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
