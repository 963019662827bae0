package whep

import (
	"testing"
	"time"
)

// Each character of a case is one second: r a keyframe request, k a keyframe, b both. The
// viewer joins at the start.
func TestRequestSeries(t *testing.T) {
	for _, tt := range []struct {
		name, seconds string
		want          bool
	}{
		{"requests from the start", "rrr", true},
		{"requests outlast a keyframe", "......rrbrr", true},
		{"requests while joining", "rr", false},
		{"waiting for a keyframe after a loss", "...k.rrrrrrrr", false},
		{"the keyframe helps", "......rrrrbr", false},
		{"a request every three seconds", "r.kr.kr.kr", false},
		{"requests have stopped", "rrrrr...", false},
	} {
		var r requestSeries
		var count uint64
		var got bool
		joined := time.Unix(1000, 0)
		keyframe := joined.Add(-time.Second)
		for i, event := range tt.seconds {
			now := joined.Add(time.Duration(i+1) * time.Second)
			if event == 'r' || event == 'b' {
				count++
			}
			if event == 'k' || event == 'b' {
				keyframe = now.Add(-time.Millisecond)
			}
			got = r.active(now, count) && r.unsatisfied(joined, keyframe)
		}
		if got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
