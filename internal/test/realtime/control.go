package realtime

import (
	"fmt"
	"slices"
	"testing"
)

// Pairs is the number of times that a test with a control measures each side.
const Pairs = 5

// decisive is the number of pairs that must exceed a margin for the test to fail.
const decisive = 4

// number is a count, a rate or a duration.
type number interface{ ~int | ~int64 | ~float64 }

// Compare checks [Pairs] measurements against those of a control, which were taken at the same
// time or in alternation. Lower values are better. The test fails if at least four of them
// exceed their control by more than margin.
//
// It is inconclusive instead if the control fails too, which means that two of its values exceed
// its own best by more than margin. That is no excuse for exceeding even its worst.
func Compare[T number](t testing.TB, what string, got, control []T, margin T) {
	t.Helper()
	if len(got) != Pairs || len(control) != Pairs {
		t.Fatalf("%s: got %d values and %d of the control, want %d of each", what, len(got), len(control), Pairs)
	}
	summary := fmt.Sprintf("%s: %v, and %v in the control", what, got, control)
	t.Log(summary)
	var abovePair, aboveWorst, unsteady int
	for i, value := range got {
		if value > control[i]+margin {
			abovePair++
		}
		if value > slices.Max(control)+margin {
			aboveWorst++
		}
		if control[i] > slices.Min(control)+margin {
			unsteady++
		}
	}
	if abovePair < decisive {
		return
	}
	failure := fmt.Sprintf("%s; %d pairs differ by more than %v", summary, abovePair, margin)
	if unsteady >= 2 && aboveWorst < decisive {
		inconclusive(t, failure, "so do the control's own values")
		return
	}
	t.Error(failure)
}
