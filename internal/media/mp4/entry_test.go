package mp4_test

import (
	"bytes"
	"io"
	"reflect"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/mp4"
)

// resized returns a movie whose third and fourth of five frames are larger.
func resized() *frames.Movie {
	small, large := video, video
	large.Width, large.Height = 1280, 720
	m := timed(video, 0, 10*ms, 20*ms, 30*ms, 40*ms)
	m.Changes = []frames.Change{{To: &small}, {From: 2, To: &large}, {From: 4, To: &small}}
	return m
}

func TestChangesSelectSampleEntries(t *testing.T) {
	m := resized()
	file := write(t, m)
	checkWords(t, file, "stsc", 0, 3, 1, 2, 1, 2, 2, 2, 3, 1, 1)
	checkWords(t, file, "pasp", 1, 1)
	if tkhd := words(t, file, "tkhd"); body(t, file, "stsd")[7] != 2 || tkhd[len(tkhd)-1] != 720<<16 {
		t.Errorf("got stsd %x and tkhd %x, want two entries and the larger size", body(t, file, "stsd"), tkhd)
	}
	got := read(t, file)
	checkSame(t, got, m)
	if !reflect.DeepEqual(got.Changes, m.Changes) || !bytes.Equal(write(t, got), file) {
		t.Errorf("got the changes %+v, want %+v and the same file", got.Changes, m.Changes)
	}
}

func TestTrackHeaderKeepsTheFirstShape(t *testing.T) {
	m := resized()
	m.Changes[1].To.Height = 1280
	if tkhd := words(t, write(t, m), "tkhd"); tkhd[len(tkhd)-1] != 360<<16 {
		t.Errorf("got a height of %d, want 360", tkhd[len(tkhd)-1]>>16)
	}
}

func TestInvalidChanges(t *testing.T) {
	for name, c := range map[string]frames.Change{
		"no configuration": {From: 4}, "another codec": {From: 4, To: &audio}, "out of order": {From: 1, To: &video},
		"no such sample": {From: 5, To: &video}, "an empty record": {From: 4, To: &frames.Track{Codec: frames.H264}},
	} {
		m := resized()
		m.Changes = append(m.Changes, c)
		if err := mp4.Write(io.Discard, m); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
