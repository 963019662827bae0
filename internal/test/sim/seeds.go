package sim

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// ParseSeeds returns the seeds of a list such as 0-99,417. An item such as +500 stands for that
// many consecutive seeds from a random start, which is logged.
func ParseSeeds(t *testing.T, list string) (seeds []uint64) {
	t.Helper()
	for item := range strings.SplitSeq(list, ",") {
		first, last, ok := parseSeedRange(item)
		if !ok {
			t.Fatalf("-seeds: got %q, want a number, a range such as 0-99, or a count of new seeds such as +500", item)
		}
		if strings.HasPrefix(item, "+") {
			t.Logf("new seeds: -seeds=%d-%d", first, last)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

func parseSeedRange(item string) (first, last uint64, ok bool) {
	if text, isNew := strings.CutPrefix(item, "+"); isNew {
		count, err := strconv.ParseUint(text, 10, 20)
		first = rand.Uint64N(1 << 30)
		return first, first + count - 1, err == nil && count > 0
	}
	from, to, isRange := strings.Cut(item, "-")
	if !isRange {
		to = from
	}
	first, firstErr := strconv.ParseUint(from, 10, 32)
	last, lastErr := strconv.ParseUint(to, 10, 32)
	return first, last, firstErr == nil && lastErr == nil && first <= last
}
