package relay

import (
	"bytes"
	"maps"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestRedundancyCrossesNodes(t *testing.T) {
	c := newCluster(t, 0, "a", "b", "c")
	p := publish(t, c.at("a"), "main", "s1")
	p.step(true)
	ready(t, c.pull("b", "a"))
	ready(t, c.pull("c", "b"))
	p.flush(c.at("c"))
	from, to := watch(t, c.at("a"), "main", "audio"), watch(t, c.at("c"), "main", "audio")
	p.step(false)
	red := datagram(p.seq[0]+1, 4*960, false, []byte("\xe0\x0f\x00\x04\x60lostnext"))
	red[1] = 63
	p.tracks[0].write(red)
	testwait.Eventually(t, "the lost packet arrives, too", func() bool { return from.count() == 3 && to.count() == 3 })
	if !maps.Equal(from.got, to.got) {
		t.Errorf("got %v, want %v", to.got, from.got)
	}
}

// Nodes without RED support must see plain Opus, whatever the payload type.
func TestRedundancyChangesThePayloadTypeAlone(t *testing.T) {
	now := time.Now()
	p := &packet.Packet{Seq: 1 << 16, Marker: true, Payload: []byte("opus"), Arrived: now}
	want := appendPacket(nil, 1, p, false, now)
	want[frameHeaderSize+packetHeaderSize+1]++
	p.Redundant = []packet.Block{{Age: 960, Payload: []byte("before")}}
	if got := appendPacket(nil, 1, p, false, now); !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}
