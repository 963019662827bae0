package playout

import (
	"bytes"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// SEI messages, with their types and sizes.
const (
	captionMessage = "\x04\x0e" + captionProvider + captionPrefix + "\x41\xff\xfc\x94\x20\xff"
	escapedMessage = "\x05\x03\x00\x00\x03\x01" // its payload needs an emulation prevention byte
	barDataMessage = "\x04\x09" + captionProvider + "GA94\x06\x0f"
)

func joinUnits(units ...string) (frame []byte) {
	for _, unit := range units {
		frame = nalu.Append(frame, []byte(unit))
	}
	return frame
}

func TestWithoutCaptions(t *testing.T) {
	const slice = "\x65" + captionMessage // not an SEI unit, whatever it contains
	for _, c := range []struct {
		name, codec string
		in, want    []byte
	}{
		{"alone", frames.H264, joinUnits("\x06"+captionMessage+"\x80", slice), joinUnits(slice)},
		{
			"among others", frames.H264,
			joinUnits("\x06"+escapedMessage+captionMessage+barDataMessage+"\x80", slice), joinUnits("\x06"+escapedMessage+barDataMessage+"\x80", slice),
		},
		{"truncated", frames.H264, joinUnits("\x06"+captionMessage[:12], slice), joinUnits(slice)},
		{"H265", frames.H265, joinUnits("\x4e\x01"+captionMessage+escapedMessage+"\x80", "\x26\x01"), joinUnits("\x4e\x01"+escapedMessage+"\x80", "\x26\x01")},
		{"AV1", frames.AV1, joinUnits("\x06" + captionMessage + "\x80"), joinUnits("\x06" + captionMessage + "\x80")},
	} {
		if got := withoutCaptions(c.codec, c.in); !bytes.Equal(got, c.want) {
			t.Errorf("%s: got %x, want %x", c.name, got, c.want)
		}
	}
}

func FuzzWithoutCaptions(f *testing.F) {
	f.Add(joinUnits("\x06"+escapedMessage+captionMessage+"\x80", "\x4e\x01"+captionMessage+"\x80", "\x65"))
	f.Fuzz(func(t *testing.T, data []byte) {
		before := bytes.Clone(data)
		for _, codec := range []string{frames.H264, frames.H265} {
			withoutCaptions(codec, data)
			if !bytes.Equal(data, before) {
				t.Fatalf("%s: got the input changed to %x, want %x", codec, data, before)
			}
		}
	})
}

func FuzzRepeat(f *testing.F) {
	black, _ := NewBlack(frames.Track{Codec: frames.H264}).Picture(0)
	f.Add(black)
	f.Fuzz(func(t *testing.T, data []byte) {
		var s Still
		s.Show(frames.H264, data, true)
		if picture := s.Repeat(); picture != nil {
			if header, slice := firstSlice(picture); header != 1 || slice == nil {
				t.Errorf("got the repeated picture %x, want a slice that is no reference", picture)
			}
		}
	})
}
