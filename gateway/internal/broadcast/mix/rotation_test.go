package mix

import "testing"

// A decoder returns a frame after later ones have been written to it.
func TestFrameKeepsItsRotationInsideTheDecoder(t *testing.T) {
	var r rotations
	r.put(0, 90)
	r.put(33, 0)
	r.put(66, 270)
	for ms, want := range map[int64]int{0: 90, 33: 0, 66: 270, 34: 270, 33 + 2048: 270} {
		if got := r.at(ms); got != want {
			t.Errorf("at %d ms: got %d degrees, want %d", ms, got, want)
		}
	}
}
