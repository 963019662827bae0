package packager

import (
	"bytes"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/hlstest"
)

// A plain reload of a lost generation is redirected to the next one.
func TestNumbersRiseAcrossGenerations(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v", gop: 25})
		s.start()
		s.mute(sfu.Muted{Video: true})
		s.run(2 * time.Second)
		s.mute(sfu.Muted{})
		s.run(3 * time.Second)
		before := s.of("source").text
		s.packager.Close()
		s.start()
		if err := hlstest.CheckRestart(before, s.of("source").text); err != nil {
			t.Error(err)
		}
	})
}

func TestFirstVariantIsNearestTo2Mbit(t *testing.T) {
	w := newWindow(time.Now())
	add := func(name, codecs string, height, kbits int) {
		w.renditions = append(w.renditions, &rendition{
			Name: name, Codecs: codecs, Width: 2 * height, Height: height,
			Segments: []*segment{{Closed: true, Duration: 2 * time.Second, Frames: 60, Parts: make([]part, 1), Data: make([]byte, 250*kbits)}},
		})
	}
	add("source", "vp09", 1080, 2000)
	add("t360", "avc1", 360, 700)
	add("t1080", "avc1", 1080, 6000)
	add("t720", "avc1", 720, 2500)
	text := w.renderMultivariant()
	if err := new(hlstest.Checker).Check("index.m3u8", text); err != nil {
		t.Error(err)
	}
	last := 0
	for _, name := range []string{"t720", "t1080", "t360", "source"} {
		at := bytes.Index(text, []byte("/"+name+playlistSuffix))
		if at < last {
			t.Errorf("%s is out of order:\n%s", name, text)
		}
		last = at
	}
}

func TestOnlyAudioPromisesIndependentSegments(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		s.onAir(&stream{tag: "v", gop: 25})
		if index := s.start(); index.IndependentSegments || s.of("source").playlist.IndependentSegments || !s.of("audio").playlist.IndependentSegments {
			t.Errorf("got:\n%s\n%s", s.of("source").text, s.of("audio").text)
		}
	})
}
