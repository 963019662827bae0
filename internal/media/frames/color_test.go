package frames_test

import (
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestColorChangesAtKeyframes(t *testing.T) {
	const key, delta = "\x10\x00\x00\x00\x9d\x01\x2a\xa0\x00\x5a\x00", "\x10\x01\x00\x00"
	full := bitstream.Color{Primaries: 1, Transfer: 13, Matrix: 1, Range: bitstream.FullRange}
	limited := bitstream.Color{Primaries: 1, Transfer: 1, Matrix: 6, Range: bitstream.LimitedRange}
	unspecified := bitstream.Color{Primaries: 2, Transfer: 2, Matrix: 2}
	a, err := frames.New(frames.Config{Codec: webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}, TrustMarker: true})
	if err != nil {
		t.Fatal(err)
	}
	var got bitstream.Color
	for i, step := range []struct {
		payload      string
		stated, want bitstream.Color
		needKeyframe bool
	}{
		{payload: key, stated: full, want: full},
		{payload: delta, want: full},
		{payload: delta, stated: limited, want: full, needKeyframe: true},
		{payload: delta, want: full, needKeyframe: true},
		{payload: key, stated: limited, want: limited},
		{payload: key},
		{payload: key, stated: unspecified},
	} {
		p := &packet.Packet{Seq: uint64(i + 1), Timestamp: uint32(3000 * i), Marker: true, Key: step.payload == key, Payload: []byte(step.payload)}
		if step.stated != (bitstream.Color{}) {
			p.Extensions = []packet.HeaderExtension{{Kind: packet.ExtensionColorSpace, Value: step.stated.Append(nil)}}
		}
		a.Push(p)
		u, _ := a.Next(time.Time{}.Add(time.Hour))
		if u.Data == nil {
			t.Fatalf("frame %d is lost", i)
		}
		if u.Track != nil {
			got = u.Track.Color()
		}
		if got != step.want || a.NeedKeyframe() != step.needKeyframe {
			t.Errorf("frame %d: got %v and NeedKeyframe %t, want %v and %t", i, got, a.NeedKeyframe(), step.want, step.needKeyframe)
		}
	}
}
