package frameio

import (
	"bytes"
	"slices"
	"testing"

	"github.com/pion/rtp"
)

// unreadPackets returns the packets that have been written to a Source.
func unreadPackets(t *testing.T, s *Source) (packets []rtp.Packet) {
	t.Helper()
	for s.unread.Len() > 0 {
		var p rtp.Packet
		b := make([]byte, 1500)
		n, err := s.Read(b)
		if err == nil {
			err = p.Unmarshal(b[:n])
		}
		if err != nil {
			t.Fatal(err)
		}
		packets = append(packets, p)
	}
	return packets
}

func TestLargeOpusPackets(t *testing.T) {
	const toc = 0xfc // 20 ms of stereo
	a, b, largest := bytes.Repeat([]byte{1}, 600), bytes.Repeat([]byte{2}, 600), bytes.Repeat([]byte{3}, 1275)
	length := []byte{252, 87} // of a
	for name, c := range map[string]struct {
		packet []byte
		want   [][]byte // nil for an error
	}{
		"one frame":       {slices.Concat([]byte{toc}, largest), [][]byte{largest}},
		"two equal":       {slices.Concat([]byte{toc | 1}, a, b), [][]byte{a, b}},
		"two different":   {slices.Concat([]byte{toc | 2}, length, a, largest), [][]byte{a, largest}},
		"constant rate":   {slices.Concat([]byte{toc | 3, 3}, a, b, a), [][]byte{a, b, a}},
		"variable rate":   {slices.Concat([]byte{toc | 3, 0x84}, length, []byte{0, 1}, a, b[:1], largest), [][]byte{a, {}, b[:1], largest}},
		"padding":         {slices.Concat([]byte{toc | 3, 0x42, 255, 6}, a, b, make([]byte, 260)), [][]byte{a, b}},
		"too large":       {slices.Concat([]byte{toc, 0}, largest), nil},
		"odd size":        {slices.Concat([]byte{toc | 1, 0}, a, b), nil},
		"no frames":       {slices.Concat([]byte{toc | 3, 0}, a, b), nil},
		"beyond 120 ms":   {slices.Concat([]byte{toc | 3, 8}, a, b), nil},
		"length too long": {slices.Concat([]byte{toc | 2, 255, 255}, a, b), nil},
		"only padding":    {slices.Concat([]byte{toc | 3, 0x41}, bytes.Repeat([]byte{255}, 1200)), nil},
	} {
		s := NewSource(opusCodec, nil, nil)
		err := s.WriteFrame(100, c.packet)
		got := unreadPackets(t, s)
		if (err == nil) != (c.want != nil) || len(got) != len(c.want) {
			t.Errorf("%s: got %d packets and %v, want %d", name, len(got), err, len(c.want))
			continue
		}
		for i, p := range got {
			if !bytes.Equal(p.Payload, append([]byte{toc}, c.want[i]...)) || p.Timestamp != uint32(100+960*i) {
				t.Errorf("%s: packet %d has %d bytes at %d, want its frame at %d", name, i, len(p.Payload), p.Timestamp, 100+960*i)
			}
		}
	}
}

func FuzzOpusPackets(f *testing.F) {
	f.Add([]byte{0xff, 0xc3, 255, 6, 252, 87, 0})
	f.Fuzz(func(t *testing.T, header []byte) {
		s := NewSource(opusCodec, nil, nil)
		err := s.WriteFrame(0, slices.Concat(header, make([]byte, maxPayload)))
		if got := unreadPackets(t, s); (err == nil) != (len(got) > 0) {
			t.Errorf("got %d packets and %v", len(got), err)
		}
	})
}
