package conformance

import (
	"maps"
	"math/bits"
	"slices"
)

func keys(set map[string]bool) []string { return slices.Sorted(maps.Keys(set)) }

// entropy estimates the number of random bits in strings from one generator. Each
// position contributes log2, rounded up, of the number of distinct characters seen
// there. With a hundred strings in a common encoding the estimate is within two bits.
func entropy(texts []string) int {
	if len(texts) == 0 {
		return 0
	}
	shortest := len(slices.MinFunc(texts, func(a, b string) int { return len(a) - len(b) }))
	total := 0
	for i := range shortest {
		seen := map[byte]bool{}
		for _, text := range texts {
			seen[text[i]] = true
		}
		total += bits.Len(uint(len(seen) - 1))
	}
	return total
}
