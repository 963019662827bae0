package egress

import (
	"bytes"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

var redFormat = packet.Format{PayloadType: 109, REDPayloadType: 63, ClockRate: 48000, NACK: true}

// redPacket returns the n-th 20 ms packet with redundant blocks, newest first.
func (t *track) redPacket(n uint64, payload string, blocks ...string) *packet.Packet {
	p := t.packet(base+n, uint32(n)*960, payload)
	for i, b := range blocks {
		p.Redundant = append(p.Redundant, packet.Block{Age: uint32(i+1) * 960, Payload: []byte(b)})
	}
	return p
}

func TestREDPayloads(t *testing.T) {
	const one, two = "\xed\x0f\x00\x02\x6dbbc", "\xed\x1e\x00\x01\xed\x0f\x00\x02\x6dabbc"
	long := bytes.Repeat([]byte("x"), maxBlockSize+1)
	for _, c := range []struct {
		name   string
		format packet.Format
		first  uint64 // the source's first packet for this viewer; packet 5 is checked
		change func(*packet.Packet)
		pt     uint8
		want   string
	}{
		{"two blocks", redFormat, 3, nil, 63, two},
		{"second of a source", redFormat, 4, nil, 63, one},
		{"first of a source", redFormat, 5, nil, 109, "c"},
		{"not negotiated", audioFormat, 3, nil, 111, "c"},
		{"no blocks", redFormat, 3, func(p *packet.Packet) { p.Redundant = nil }, 109, "c"},
		{"too old", redFormat, 3, func(p *packet.Packet) { p.Redundant[1].Age = maxBlockAge + 1 }, 63, one},
		{"not earlier", redFormat, 3, func(p *packet.Packet) { p.Redundant[0].Age = 0 }, 109, "c"},
		{"long block", redFormat, 3, func(p *packet.Packet) { p.Redundant[1].Payload = long }, 63, one},
		{"long packet", redFormat, 3, func(p *packet.Packet) { p.Payload, p.Redundant[0].Payload = long[:600], long[:600] }, 109, strings.Repeat("x", 600)},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, v, client := start(t, gcm, defaultStreams())
			s, before, src := v.Stream("audio"), newTrack(48000), newTrack(48000)
			s.Bind(before, c.format, nil)
			s.Write(before.redPacket(0, "-"))
			s.Bind(src, c.format, nil)
			for n := c.first; n < 5; n++ {
				s.Write(src.redPacket(n, "-"))
			}
			client.take()
			counted := v.Stats().Bytes
			p := src.redPacket(5, "c", "bb", "a")
			if c.change != nil {
				c.change(p)
			}
			s.Write(p)
			got := client.takeRTP(audioSSRC)
			if len(got) != 1 {
				t.Fatalf("got %d packets, want 1", len(got))
			}
			if got[0].PayloadType != c.pt || string(got[0].Payload) != c.want {
				t.Errorf("got %d %q, want %d %q", got[0].PayloadType, got[0].Payload, c.pt, c.want)
			}
			if n := v.Stats().Bytes - counted; n != uint64(len(c.want)) {
				t.Errorf("got %d bytes counted, want %d", n, len(c.want))
			}
		})
	}
}

func TestREDRetransmissionIsIdentical(t *testing.T) {
	for _, tc := range profiles {
		t.Run(tc.name, func(t *testing.T) {
			_, v, client := start(t, tc.profile, defaultStreams())
			s, src, next := v.Stream("audio"), newTrack(48000), newTrack(48000)
			var ciphertext [][]byte
			var seqs []uint16
			s.Bind(src, redFormat, nil)
			for n := range uint64(5) {
				s.Write(src.redPacket(n, "c", "b", "a"))
			}
			for _, r := range client.take() {
				if r.rtp != nil {
					ciphertext, seqs = append(ciphertext, r.ciphertext), append(seqs, r.rtp.SequenceNumber)
				}
			}
			s.Bind(next, audioFormat, nil)
			s.Write(next.redPacket(100, "d"))
			client.take()
			// The source now returns different blocks for the last two packets.
			src.redPacket(3, "c", "b", "x")
			src.redPacket(4, "c", "b", "a").Redundant[0].Age++
			client.nack(v, audioSSRC, seqs...)
			var again [][]byte
			for _, r := range client.take() {
				if r.rtp != nil {
					again = append(again, r.ciphertext)
				}
			}
			if !bytes.Equal(bytes.Join(again, nil), bytes.Join(ciphertext[:3], nil)) {
				t.Errorf("got %x, want %x", again, ciphertext[:3])
			}
		})
	}
}

func TestREDAllocations(t *testing.T) {
	plane := newPlane(discard, discardSocket{})
	t.Cleanup(func() { _ = plane.Close() })
	v := plane.NewViewer(ViewerConfig{CNAME: "gateway", Streams: defaultStreams()})
	if err := v.Start(testKeys(t, gcm), viewerAddr); err != nil {
		t.Fatal(err)
	}
	s, src := v.Stream("audio"), newTrack(48000)
	s.Bind(src, redFormat, nil)
	p := src.redPacket(0, "c", "b", "a")
	got := testing.AllocsPerRun(500, func() {
		*p = packet.Packet{Seq: p.Seq + 1, Timestamp: p.Timestamp, Payload: p.Payload, Redundant: p.Redundant} // without its checksum
		s.Write(p)
		plane.flushAll()
	})
	if st := v.Stats(); got != 0 || st.Bytes <= st.Packets {
		t.Errorf("got %v allocations a packet and %d bytes in %d packets, want none, and blocks", got, st.Bytes, st.Packets)
	}
}
