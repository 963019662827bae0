package packager

import (
	"bytes"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

var videoCodecs = []string{frames.H264, frames.H265, frames.VP9, frames.AV1}

// isBlack reports whether a sample is black H264 of a size that the tests use.
func isBlack(data []byte) bool {
	for _, width := range []int{0, 160, 320} {
		black := playout.NewBlack(frames.Track{Codec: frames.H264, Width: width, Height: width / 2})
		for n := range 16 {
			if picture, _ := black.Picture(n); bytes.Equal(data, picture) {
				return true
			}
		}
	}
	return false
}

func FuzzDecodeHandover(f *testing.F) {
	b := newBench(f, minTarget, frames.AAC, frames.H264)
	b.feed(2500*time.Millisecond, 1, 25)
	var seed bytes.Buffer
	b.window.update(b.endSegment)
	if b.window.handover(b.at, b.at).Encode(&seed) != nil {
		f.Fatal("no seed")
	}
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		h, err := DecodeHandover(bytes.NewReader(data))
		if err != nil {
			return
		}
		w := h.window(time.Now())
		for _, o := range w.objects {
			if o.part >= 0 && len(o.bytes()) == 0 {
				t.Error("got an empty part")
			}
		}
	})
}
