package segmenter

import (
	"hash/crc32"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
)

// The times of two nodes may differ by more than a frame of audio.
func TestAudioContinuesAfterTheLastFrameOfAHandover(t *testing.T) {
	const end, firstNew = time.Minute, 8
	for skew := -40 * time.Millisecond; skew <= 40*time.Millisecond; skew += 10 * time.Millisecond {
		a := audioTrack{timeline: &timeline{}, input: &input{}, source: playout.OpusTrack(), end: end}
		for age := range a.recent {
			a.recent[age] = crc32.ChecksumIEEE([]byte{byte(firstNew - 1 - age)})
		}
		for n := range firstNew + 1 {
			f := frame{at: end + skew + time.Duration(n-firstNew)*audioInterval, data: []byte{byte(n)}}
			if got := !a.skipHandedOver(f) && a.align(t.Context(), f, audioInterval, 0); got != (n == firstNew) || a.end != end {
				t.Errorf("skew %v, frame %d: got stored = %t at %v, want only frame %d at %v", skew, n, got, a.end, firstNew, end)
			}
		}
	}
}
