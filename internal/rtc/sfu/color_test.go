package sfu

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// putColored receives the next packet, with a color-space extension in the two-byte form unless color is "".
func (s *stream) putColored(t *testing.T, timestamp uint32, marker bool, payload []byte, color string) {
	t.Helper()
	const id = 200
	s.forwarded[id] = packet.ExtensionColorSpace
	s.seq++
	p := rtp.Packet{Version: 2, Marker: marker, SequenceNumber: s.seq, Timestamp: timestamp, Payload: payload}
	if color != "" {
		p.Extension = true
		p.ExtensionProfile = twoByteProfile
		if err := p.SetExtension(id, []byte(color)); err != nil {
			t.Fatal(err)
		}
	}
	b, err := p.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	s.receive(b, time.Now())
}

func wantColors(t *testing.T, packets []*packet.Packet, want string) {
	t.Helper()
	var got []string
	for _, p := range packets {
		got = append(got, fmt.Sprintf("[%x]", p.Extension(packet.ExtensionColorSpace)))
	}
	if strings.Join(got, "") != want {
		t.Errorf("got the colors %s, want %s", got, want)
	}
}

func TestColorEndsEveryLayer(t *testing.T) {
	const begins, ends, layered, predicted = 0x08, 0x04, 0x20, 0x40
	layer := func(flags, spatial byte) []byte {
		return []byte{flags | layered, spatial << 1, 0, 0x82, 0x49, 0x83, 0x42}
	}
	in := newStream(t, "VP9")
	in.putColored(t, 0, false, layer(begins|ends, 0), "\x01\x0d\x06\x20")
	in.putColored(t, 0, false, layer(begins|ends, 1), "")
	in.putColored(t, 0, false, layer(begins, 2), "")
	in.putColored(t, 0, true, layer(ends, 2), "")
	in.putColored(t, 3000, true, layer(begins|ends|predicted, 0), "")
	const want = "[010d0620][010d0620][][010d0620][]"
	wantColors(t, in.live.packets(), want)
	wantColors(t, in.joined(), want)
}

// libwebrtc would keep the color of the publisher that a viewer had before.
func TestKeyframeWithoutColorResetsIt(t *testing.T) {
	av1, h264, h265 := av1Syntax(), h264Syntax(), h265Syntax()
	for _, tt := range []struct {
		codec string
		key   []byte
		want  string
	}{
		{"VP8", vp8Key, "[02020200]"},
		{"AV1", av1.aggregate(av1.withHeaders(av1.key)...)[0], "[02020210]"},
		{"H264", h264.aggregate(h264.withHeaders(h264.key)...)[0], "[02020210]"},
		{"H265", h265.aggregate(h265.withHeaders(h265.key)...)[0], "[]"},
	} {
		in := newStream(t, tt.codec)
		in.putColored(t, 0, true, tt.key, "\x01\x01\x01\x20")
		in.putColored(t, 3000, true, tt.key, "")
		wantColors(t, in.live.packets(), "[01010120]"+tt.want)
	}
}
