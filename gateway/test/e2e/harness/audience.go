//go:build e2e && linux

package harness

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// PlaybackSummary sums up what several viewers received. Pause is the longest of any
// viewer.
type PlaybackSummary struct {
	Viewers, Frames, Missing int
	// BeforeKeyframe counts the missing frames that directly precede a keyframe of a studio
	// without a film. They do no harm to a decoder.
	BeforeKeyframe int
	Pause          time.Duration
	PauseAt        time.Time
	Pauses         []time.Duration // of all viewers, sorted
}

func (w PlaybackSummary) String() string {
	return fmt.Sprintf("%d viewers, %d frames, %d missing, longest pause %v, median %v",
		w.Viewers, w.Frames, w.Missing, w.Pause.Round(time.Millisecond), w.Pauses[len(w.Pauses)/2].Round(time.Millisecond))
}

// SummarizePlayback compares the frames that the viewers received between from and to
// with those sent.
func SummarizePlayback(t *testing.T, from, to time.Time, all ...Audience) (sum PlaybackSummary) {
	t.Helper()
	for i, a := range all {
		for k, seen := range a.Seen {
			w := seen.Compare(&a.Studio.Sent, from, to)
			sum.Viewers++
			sum.Frames += w.Frames
			sum.Missing += len(w.Missing)
			sum.BeforeKeyframe += countBeforeKeyframe(w.Missing)
			sum.Pauses = append(sum.Pauses, w.Pause)
			if w.Pause > sum.Pause {
				sum.Pause, sum.PauseAt = w.Pause, w.PauseAt
			}
			if len(w.Missing) > 0 {
				t.Logf("viewer %d of room %d: %d frames missing, the first of them %v", k, i, len(w.Missing), w.Missing[:min(5, len(w.Missing))])
			}
		}
	}
	slices.Sort(sum.Pauses)
	return sum
}

// studioRate is the frames per second of a studio, and its keyframe interval without a film.
const studioRate = 30

// countBeforeKeyframe returns how many of the sorted frame numbers are in runs that end just
// before a keyframe.
func countBeforeKeyframe(missing []int) (count int) {
	runStart := -1 // the first frame of the run being counted
	for _, n := range slices.Backward(missing) {
		if n%studioRate != 0 && ((n+1)%studioRate == 0 || n+1 == runStart) {
			count, runStart = count+1, n
		}
	}
	return count
}

// AwaitFlow waits until every viewer has received a frame that is sent a second from now, or
// later. By then a joining viewer has caught up, and earlier frames have arrived or are lost.
func AwaitFlow(t *testing.T, all ...Audience) {
	t.Helper()
	var wanted []int
	for _, a := range all {
		wanted = append(wanted, a.Studio.Sent.Last()+studioRate)
	}
	for i, a := range all {
		for _, seen := range a.Seen {
			testwait.Eventually(t, "a viewer receives new frames", func() bool { return seen.Last() >= wanted[i] })
		}
	}
}

// AwaitPlayback waits until the viewers receive new frames, and sums up what they have
// received since from.
func AwaitPlayback(t *testing.T, from time.Time, all ...Audience) PlaybackSummary {
	t.Helper()
	AwaitFlow(t, all...)
	to := time.Now()
	AwaitFlow(t, all...)
	return SummarizePlayback(t, from, to, all...)
}

// Percentile returns the p-th percentile of d, which need not be sorted.
func Percentile(d []time.Duration, p int) time.Duration {
	sorted := slices.Sorted(slices.Values(d))
	return sorted[min(len(sorted)-1, len(sorted)*p/100)].Round(100 * time.Microsecond)
}

// SettleTime is how long the tests let media settle before and after a fault.
const SettleTime = time.Second
