//go:build e2e

package picture

import "testing"

type cell struct{ codec, output string }

// table has the largest difference that was seen in each cell.
type table map[cell]int

// nearest returns the picture of a reference that is most like got, and their difference.
func nearest(reference []grid, got grid) (n, difference int) {
	for i, want := range reference {
		if got.difference(want) < got.difference(reference[n]) {
			n = i
		}
	}
	return n, got.difference(reference[n])
}

// add notes a difference, and fails the test if it is too large.
func (results table) add(t *testing.T, codec, output string, difference int) {
	t.Helper()
	if difference > tolerance {
		t.Errorf("%s in %s: got colors that are off by %d, want at most %d", output, codec, difference, tolerance)
	}
	results[cell{codec, output}] = max(results[cell{codec, output}], difference)
}
