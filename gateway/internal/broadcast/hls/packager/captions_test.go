package packager

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/bluenviron/gohlslib/v2/pkg/playlist"

	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// captionUnit is an SEI unit with a caption.
const captionUnit = "\x06\x04\x0e\xb5\x00\x31" + captionPrefix + "\x41\xff\xfc\x94\x20\xff\x80"

const captionPrefix = "GA94\x03"

func TestReplayedFramesLoseCaptions(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		video := &stream{frames: func(n int) ([]byte, int) {
			picture, _ := (&stream{tag: "v", gop: 25}).frame(n, false)
			return slices.Concat(nalu.Append(nil, []byte(captionUnit)), picture), n
		}}
		s.onAir(video)
		s.start()
		video.paused.Store(true)
		s.run(10 * time.Second)
		replays, seen := 0, map[int]bool{}
		for _, f := range s.of("source").tagged("v") {
			if got, want := bytes.Contains(f.data, []byte(captionPrefix)), !seen[f.n]; got != want {
				t.Errorf("frame %d at %v has captions: got %t, want %t", f.n, f.dts, got, want)
			}
			if seen[f.n] {
				replays++
			}
			seen[f.n] = true
		}
		if replays == 0 {
			t.Error("got no replayed frame")
		}
	})
}

func TestCaptionsAreDeclared(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v", gop: 25})
		s.start()
		for _, language := range []string{"en", "pt-BR", ""} {
			s.packager.SetCaptions(language)
			p := s.multivariant()
			var got, want string
			for _, r := range p.Renditions {
				if r.Type == playlist.MultivariantRenditionTypeClosedCaptions && r.GroupID == p.Variants[0].ClosedCaptions {
					got = *r.InStreamID + " " + r.Language
				}
			}
			if language != "" {
				want = "CC1 " + language
			}
			if got != want || (p.Variants[0].ClosedCaptions == "NONE") != (language == "") {
				t.Errorf("got the captions %q in the group %q, want %q", got, p.Variants[0].ClosedCaptions, want)
			}
		}
	})
}
