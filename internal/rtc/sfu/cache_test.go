package sfu

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func seqsOf(packets []*packet.Packet) []uint64 {
	var s []uint64
	for _, p := range packets {
		s = append(s, p.Seq)
	}
	return s
}

func TestCacheKeepsOrder(t *testing.T) {
	var c keyframeCache
	at := time.Now()
	add := func(seqs ...uint64) {
		for _, s := range seqs {
			c.add(&packet.Packet{Seq: s, Payload: []byte{1}, Arrived: at})
		}
	}
	add(9) // no keyframe yet
	if c.share() != nil {
		t.Error("got cached packets without a keyframe")
	}
	c.start(&packet.Packet{Seq: 10, Payload: []byte{1}, Arrived: at})
	add(11, 14, 13, 16, 9)
	shared := c.share()
	add(12, 15)
	if got := seqsOf(shared); !slices.Equal(got, []uint64{10, 11, 13, 14, 16}) {
		t.Errorf("the shared slice changed: %v", got)
	}
	if got := seqsOf(c.share()); !slices.Equal(got, []uint64{10, 11, 12, 13, 14, 15, 16}) {
		t.Errorf("got %v", got)
	}
	if c.bytes != 7 || c.age(at.Add(time.Second)) != time.Second {
		t.Errorf("%d bytes, age %v", c.bytes, c.age(at.Add(time.Second)))
	}
	shared = c.share()
	c.start(&packet.Packet{Seq: 20, Arrived: at})
	add(21)
	if got := seqsOf(shared); !slices.Equal(got, []uint64{10, 11, 12, 13, 14, 15, 16}) {
		t.Errorf("the shared slice changed with the next keyframe: %v", got)
	}
	if got := seqsOf(c.share()); !slices.Equal(got, []uint64{20, 21}) {
		t.Errorf("got %v", got)
	}
	shared = c.share()
	if cap(shared) != len(shared) {
		t.Error("appending to the shared slice would overwrite the cache")
	}
}

func TestCacheDiscardsOversizedGOP(t *testing.T) {
	at := time.Now()
	big := make([]byte, 1<<20)
	cases := map[string]func(i uint64) *packet.Packet{
		"packets": func(i uint64) *packet.Packet { return &packet.Packet{Seq: i, Arrived: at} },
		"bytes":   func(i uint64) *packet.Packet { return &packet.Packet{Seq: i, Arrived: at, Payload: big} },
		"age": func(i uint64) *packet.Packet {
			return &packet.Packet{Seq: i, Arrived: at.Add(time.Duration(i) * time.Second)}
		},
	}
	limits := map[string]uint64{"packets": maxCachePackets, "bytes": maxCacheBytes >> 20, "age": uint64(maxCacheAge/time.Second) + 1}
	for name, packet := range cases {
		t.Run(name, func(t *testing.T) {
			var c keyframeCache
			c.start(packet(0))
			for i := uint64(1); i < limits[name]; i++ {
				c.add(packet(i))
			}
			if len(c.packets) != int(limits[name]) {
				t.Fatalf("%d packets at the limit, want %d", len(c.packets), limits[name])
			}
			c.add(packet(limits[name]))
			if c.share() != nil || c.bytes != 0 {
				t.Errorf("beyond the limit: %d packets, %d bytes", len(c.packets), c.bytes)
			}
			c.add(packet(limits[name] + 1))
			if c.share() != nil {
				t.Error("got cached packets after the GOP was discarded")
			}
		})
	}
}
