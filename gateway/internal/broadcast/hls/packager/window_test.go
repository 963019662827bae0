package packager

import (
	"bytes"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// A stream that starts at an old keyframe replays it for every part since then, in one update.
func TestWindowIsBoundedWhileCatchingUp(t *testing.T) {
	w, r := newWindow(time.Now()), &rendition{Name: "source"}
	w.renditions, w.maxBytes = []*rendition{r}, 10<<10
	f := fragment{format: &cmaf.Format{}, duration: defaultPart, samples: []cmaf.Sample{{Key: true, Data: make([]byte, 1<<10)}}}
	peak := 0
	w.update(func() {
		for i := range 100 {
			w.add(r, time.Duration(i)*defaultPart, f)
			w.endSegment()
			peak = max(peak, w.bytes)
		}
	})
	if peak > w.maxBytes {
		t.Errorf("got %d bytes, want at most %d", peak, w.maxBytes)
	}
}

func TestInconsistentHandover(t *testing.T) {
	b := newBench(t, minTarget, frames.AAC, frames.H264)
	b.feed(2500*time.Millisecond, 1, 25)
	b.window.update(b.endSegment)
	for name, corrupt := range map[string]func(*handoverState){
		"a position that overflows": func(s *handoverState) { s.Position = math.MaxInt64 },
		"a name used twice":         func(s *handoverState) { s.Renditions = append(s.Renditions, &rendition{Name: s.Renditions[0].Name}) },
		"an unknown audio codec": func(s *handoverState) {
			s.Renditions = []*rendition{{Name: "audio", Audio: true, Codec: frames.H264}}
		},
	} {
		h := b.window.handover(b.at, b.at)
		corrupt(&h.state)
		var wire bytes.Buffer
		if err := h.Encode(&wire); err != nil {
			t.Fatal(err)
		}
		if _, err := DecodeHandover(&wire); !errors.Is(err, errHandover) {
			t.Errorf("%s: got %v, want %v", name, err, errHandover)
		}
	}
}
