package sfu

import (
	"encoding/binary"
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

func TestCacheReaderReturnsEachPacketOnce(t *testing.T) {
	track := &Track{}
	track.inserted.insert(10)
	reader := track.NewCacheReader(96)
	for _, step := range []struct {
		key      uint64
		added    []uint64
		want     []uint16
		replaces bool
	}{
		{key: 11, added: []uint64{12}, want: []uint16{10, 11}},
		{added: []uint64{14}, want: []uint16{13}},
		{},
		{added: []uint64{13}, want: []uint16{10, 11, 12, 13}, replaces: true},
		{key: 15, want: []uint16{14}, replaces: true},
	} {
		if step.key > 0 {
			track.cache.start(&packet.Packet{Seq: step.key})
		}
		for _, seq := range step.added {
			track.cache.add(&packet.Packet{Seq: seq})
		}
		list, replaces := reader.Read()
		var got []uint16
		for _, b := range list {
			got = append(got, binary.BigEndian.Uint16(b[2:]))
		}
		if !slices.Equal(got, step.want) || replaces != step.replaces {
			t.Errorf("%+v: got the numbers %v and replaces=%t", step, got, replaces)
		}
	}
}
