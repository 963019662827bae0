//go:build e2e && linux

package harness

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// PlaybackSummary sums up what several viewers received. Pause is the longest of any
// viewer.
type PlaybackSummary struct {
	Viewers, Frames, Missing int
	Pause                    time.Duration
	PauseAt                  time.Time
	Pauses                   []time.Duration // of all viewers, sorted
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

// Percentile returns the p-th percentile of d, which need not be sorted.
func Percentile(d []time.Duration, p int) time.Duration {
	sorted := slices.Sorted(slices.Values(d))
	return sorted[min(len(sorted)-1, len(sorted)*p/100)].Round(100 * time.Microsecond)
}

// SettleTime is how long the tests let media settle before and after a fault.
const SettleTime = time.Second
