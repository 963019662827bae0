package sim

import (
	"strconv"
	"strings"
	"testing"
)

// ParseSeeds returns the seeds of a list such as 0-99,417.
func ParseSeeds(t *testing.T, list string) (seeds []uint64) {
	t.Helper()
	for item := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(item, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.ParseUint(from, 10, 32)
		last, lastErr := strconv.ParseUint(to, 10, 32)
		if firstErr != nil || lastErr != nil || first > last {
			t.Fatalf("-seeds: got %q, want a number or a range such as 0-99", item)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}
