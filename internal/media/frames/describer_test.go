package frames_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// The configuration in a stored keyframe is the one that the assembler found in its packets.
func TestDescriberAgreesWithAssembler(t *testing.T) {
	for _, codec := range []string{frames.H264, frames.H265, frames.VP9, frames.AV1} {
		c := syntheticClip(codec)
		u := c.run(t, c.send())[0]
		got := frames.NewDescriber(codec).Describe(u.Frame, 0, 0)
		if got == nil || got.Width != u.Track.Width || got.Height != u.Track.Height || !bytes.Equal(got.Config, u.Track.Config) {
			t.Errorf("%s: got %+v, want %+v", codec, got, u.Track)
		}
	}
}

func TestDescriberUsesSizeOfSpatialLayers(t *testing.T) {
	got := frames.NewDescriber(frames.VP9).Describe(frames.Frame{Key: true, Data: unhex(vp9Key)}, 1280, 720)
	if got.Width != 1280 || got.Height != 720 || got.Config[1] != 31 {
		t.Errorf("got %+v, want 1280x720 at level 3.1", got)
	}
}

func TestDescriberFollowsParameterSets(t *testing.T) {
	d := frames.NewDescriber(frames.H265)
	for i, c := range []struct {
		sent, kept  string
		key, change bool
	}{
		{"460110 " + hevcSets + "4e0101 2601af", "460110 4e0101 2601af", true, true},
		{hevcSets + "0201af", "0201af", false, false},
		{"0201af 440141", "0201af", false, false}, // a second PPS, for the next frame
		{"0201af", "0201af", false, true},
		{hevcSets + "2601af", "2601af", true, false},
		{"4401c2 0201af", "0201af", false, true}, // the first PPS is replaced
	} {
		data := prefixed(c.sent)
		track := d.Describe(frames.Frame{Key: c.key, Data: data}, 0, 0)
		var kept []byte
		at := 0
		for from, to := range d.Sets() {
			kept, at = append(kept, data[at:from]...), to
		}
		kept = append(kept, data[at:]...)
		if (track != nil) != c.change || !bytes.Equal(kept, prefixed(c.kept)) {
			t.Errorf("frame %d: got %x and %+v, want %s and a change: %v", i, kept, track, c.kept, c.change)
		}
	}
}

// FuzzDescriber checks that for arbitrary frames the containers accept every
// configuration, parameter sets lie within their frame, and no audio frame is longer
// than Opus allows.
func FuzzDescriber(f *testing.F) {
	names := []string{frames.H264, frames.H265, frames.VP9, frames.AV1}
	for i, key := range [][]byte{prefixed(avcSets + "6588"), prefixed(hevcSets + "2601af"), unhex(vp9Key), unhex("0a0b" + av1Sequence + "320110")} {
		f.Add(uint8(i), key, slices.Clone(key[:len(key)/2]))
	}
	f.Fuzz(func(t *testing.T, codec uint8, key, delta []byte) {
		d := frames.NewDescriber(names[int(codec)%len(names)])
		for i, data := range [][]byte{key, delta} {
			if track := d.Describe(frames.Frame{Key: i == 0, Data: data}, 0, 0); track != nil {
				track.Rate = 90000
				checkAccepted(t, *track)
			}
			end := 0
			for from, to := range d.Sets() {
				if from < end || to <= from || to > len(data) {
					t.Fatalf("got a set from %d to %d of %d bytes", from, to, len(data))
				}
				end = to
			}
			if got := (&frames.Track{Codec: frames.Opus}).Duration(data); got < 0 || got.Milliseconds() > 120 {
				t.Fatalf("got an Opus packet of %v", got)
			}
		}
	})
}
