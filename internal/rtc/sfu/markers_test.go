package sfu

import (
	"cmp"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestWrongMarkersAreRepaired(t *testing.T) {
	h264, h265 := h264Syntax(), h265Syntax()
	for later, s := range map[string]syntax{"\x41\x41\x84": h264, string(h265NAL(1, "0 1 0101 0101")): h265} {
		for _, marked := range []bool{true, false} {
			in := newStream(t, s.codec)
			in.frame(0, s.aggregate(s.withHeaders(s.key)...)...)
			picture := slices.Concat([][]byte{s.delta}, s.fragmented([]byte(later)), [][]byte{[]byte(later)})
			const learning, pictures = minWrongMarkers, minWrongMarkers + 8
			for n := range pictures + 1 {
				order := []int{0, 1, 2, 3}
				if n > learning { // each packet is late once
					order = append(slices.Delete(order, n%4, n%4+1), n%4)
				}
				for _, i := range order {
					in.put(uint16(2+4*n+i), uint32(1+n), marked, picture[i])
				}
			}
			got := in.live.packets()
			slices.SortFunc(got, func(a, b *packet.Packet) int { return cmp.Compare(a.Seq, b.Seq) })
			if len(got) < 1+4*pictures {
				t.Fatalf("%s, markers %t: got only %s", s.codec, marked, outline(got))
			}
			for i, p := range got[1+4*learning : 1+4*pictures] {
				if p.Marker != (i%4 == 3) {
					t.Fatalf("%s, markers %t: got %s, want one at the end of each picture", s.codec, marked, outline(got))
				}
			}
		}
	}
}
