package mp4

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

const (
	maxUint32 = math.MaxUint32

	// movieRate is the movie's timescale in Hz, used for the start and duration of
	// tracks. It equals the Opus clock rate, so that audio starts at an exact sample.
	movieRate = 48000

	// maxRate is the highest clock rate of a track in Hz. Above it, a tick is less than
	// a nanosecond.
	maxRate = 1e9

	// maxDuration keeps sums of ticks within 64 bits.
	maxDuration = 366 * 24 * time.Hour
)

// ticks converts d, which is at most maxDuration, to the nearest number of ticks.
func ticks(d time.Duration, rate uint32) int64 {
	return rtptime.NearestTicks(d, int64(rate))
}

// span converts n ticks to the nearest nanosecond. Passing the result to ticks yields n
// again.
func span(n int64, rate uint32) time.Duration {
	return rtptime.NearestDuration(n, int64(rate))
}
