//go:build e2e && linux

package gatewaytest

import (
	"slices"
	"testing"

	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"
)

func TestAssembly(t *testing.T) {
	codec := numberedCodec(false)
	packetizer := rtp.NewPacketizer(1200, 96, 1, &codecs.VP8Payloader{}, rtp.NewFixedSequencer(65530), 90000)
	var packets []*rtp.Packet
	parts := make([]int, 600) // packets of each frame
	for n := range parts {
		frame := packetizer.Packetize(codec.Frame(n, n%10 == 0), 3000)
		parts[n] = len(frame)
		packets = append(packets, frame...)
	}
	seen := func(list []*rtp.Packet) (numbers []int) {
		var a frameAssembler
		for _, p := range list {
			if n := a.add(p, webrtc.MimeTypeVP8); n >= 0 {
				numbers = append(numbers, n)
			}
		}
		return numbers
	}
	if got := seen(packets); len(got) != len(parts) || !slices.IsSorted(got) || got[599] != 599 {
		t.Errorf("in order: got %v", got)
	}
	backwards := slices.Clone(packets)
	slices.Reverse(backwards)
	if got := seen(backwards); len(got) != len(parts) || got[0] != 599 {
		t.Errorf("backwards: got %v", got)
	}
	if parts[10] < 3 {
		t.Fatalf("a keyframe has %d packets only", parts[10])
	}
	first := 0
	for _, n := range parts[:10] {
		first += n
	}
	for i := range parts[10] { // drop each packet of the frame in turn
		got := seen(slices.Delete(slices.Clone(packets), first+i, first+i+1))
		if len(got) != len(parts)-1 || slices.Contains(got, 10) {
			t.Errorf("without packet %d of frame 10: got %v", i, got)
		}
	}
}
