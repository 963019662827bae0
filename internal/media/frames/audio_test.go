package frames_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

func TestOpusDuration(t *testing.T) {
	track := frames.Track{Codec: frames.Opus}
	for packet, ms := range map[string]float64{
		"00": 10, "08": 20, "10": 40, "18": 60, "5c": 60, // SILK
		"60": 10, "68": 20, "70": 10, "7c": 20, // hybrid
		"80": 2.5, "88": 5, "f0": 10, "fc": 20, // CELT
		"f9": 40, "1a": 120, "fb03": 60, "fbc6": 120, "8330": 120, // several frames
		"": 0, "fb": 0, "fb00": 0, "fb07": 0, // malformed
	} {
		if got, want := track.Duration(unhex(packet)), time.Duration(ms*1e6); got != want {
			t.Errorf("%q: got %v, want %v", packet, got, want)
		}
	}
}

func TestSilenceDuration(t *testing.T) {
	for _, codec := range []string{frames.Opus, frames.PCMU, frames.PCMA, frames.G722} {
		track := frames.Track{Codec: codec}
		whole, half := track.Duration(frames.Silence(codec)), track.Duration(frames.HalfSilence(codec))
		if whole != 20*time.Millisecond || half != whole/2 {
			t.Errorf("%s: got %v and %v, want 20 and 10 ms", codec, whole, half)
		}
	}
}
