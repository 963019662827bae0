package whep

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

// Each word of a case is one second. Its digit is the number of keyframe requests, k a keyframe,
// n a NACK, l a loss in a report, and o an outage, in which no report shows progress.
func TestDecodingWatch(t *testing.T) {
	for _, tt := range []struct {
		name, seconds string
		rtt           time.Duration
		want          string // for each second: x if the decoder fails
	}{
		{"from the start", "5k 5k 5 5 5k 5k 5 5", 0, "...xxxxx"},
		{"later", "0k 0 0k 5 5k 5 5k 5 5", 0, "........x"},
		{"recovery", "5k 5k 5 5 2k 0 0", 0, "...xxx."},
		{"recovery of a client with a timer", "5k 5k 5 5 1k 1n 1k 1n", 0, "...xx..."},
		{"loss after the failure", "5k 5k 5 5 5n 5k", 0, "...xxx"},
		{"no keyframe", "0k 5 5 5 5 5 5 5", 0, "........"},
		{"the second keyframe helps", "5k 5k 1 0 0", 0, "....."},
		{"a fast timer", "2k 2k 3k 2k 2k 2k 2k", 0, "......."},
		{"NACKs", "5k 5k 5n 5k 5k 5 5n 5k", 0, "........"},
		{"loss without NACKs", "5k 5k 5l 5k 5k 5 5l 5k", 0, "........"},
		{"an outage", "0k 5ko 5ko 5ko 5ko 5ko", 0, "......"},
		{"a long queue", "5k 5k 5 5 5 0 0", 3 * time.Second, "......."},
	} {
		var w decodingWatch
		var got strings.Builder
		stats := egress.ViewerStats{RTT: tt.rtt}
		for i, second := range strings.Fields(tt.seconds) {
			count := func(event string) uint64 { return uint64(strings.Count(second, event)) }
			stats.KeyframeRequests += uint64(second[0] - '0')
			stats.Keyframes += uint32(count("k"))
			stats.NACKs += count("n")
			stats.Lost += count("l")
			stats.Arrival.Progress += 1 - count("o")
			mark := "."
			if w.observe(time.Unix(int64(1000+i), 0), stats) {
				mark = "x"
			}
			got.WriteString(mark)
		}
		if got.String() != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got.String(), tt.want)
		}
	}
}
