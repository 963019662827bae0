package egress

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/pion/rtcp"
	"github.com/pion/rtp/codecs"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// numbering describes a source's VP8 descriptor: a 15-bit, 7-bit or no picture ID, and
// an optional TL0PICIDX.
type numbering struct {
	id    uint16
	tl0   uint8
	kinds string // of "i" or "I" (15 bits), and "l"
}

// packet returns a VP8 packet with this descriptor.
func (n numbering) packet(src *track, seq uint64, timestamp uint32, body string) *packet.Packet {
	b := []byte{0x90, 0}
	p := src.packet(seq, timestamp, "")
	if strings.ContainsAny(n.kinds, "iI") {
		p.PictureID = uint8(len(b))
		b[1] |= 0x80
	}
	switch {
	case strings.Contains(n.kinds, "I"):
		b = append(b, 0x80|byte(n.id>>8&0x7f), byte(n.id))
	case strings.Contains(n.kinds, "i"):
		b = append(b, byte(n.id&0x7f))
	}
	if strings.Contains(n.kinds, "l") {
		p.TL0 = uint8(len(b))
		b[1] |= 0x60
		b = append(b, n.tl0, 0x20)
	}
	p.Payload, p.Marker = append(b, body...), true
	return p
}

// parseVP8 parses a payload with pion.
func parseVP8(t *testing.T, payload []byte) *codecs.VP8Packet {
	t.Helper()
	var v codecs.VP8Packet
	if _, err := v.Unmarshal(payload); err != nil {
		t.Fatalf("%x: %v", payload, err)
	}
	return &v
}

// Picture IDs and TL0PICIDX continue across source changes, and the shared payload is
// not modified.
func TestPictureIDsContinue(t *testing.T) {
	for _, tc := range []struct {
		name   string
		second numbering
		ids    []uint16 // of all frames: two, then two of the second source
		tl0    []uint8
	}{
		{"a step back", numbering{5, 7, "Il"}, []uint16{32766, 32767, 0, 1}, []uint8{254, 255, 0, 1}},
		{"a leap", numbering{20000, 90, "Il"}, []uint16{32766, 32767, 0, 1}, []uint8{254, 255, 0, 1}},
		{"7 bits", numbering{126, 7, "il"}, []uint16{32766, 32767, 0, 1}, []uint8{254, 255, 0, 1}},
		{"ids only", numbering{5, 0, "I"}, []uint16{32766, 32767, 0, 1}, []uint8{254, 255, 0, 0}},
		{"TL0PICIDX only", numbering{0, 9, "l"}, []uint16{32766, 32767, 0, 0}, []uint8{254, 255, 0, 1}},
		{"none", numbering{0, 0, ""}, []uint16{32766, 32767, 0, 0}, []uint8{254, 255, 0, 0}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, v, client := start(t, gcm, defaultStreams())
			s := v.Stream("video")
			var shared []*packet.Packet
			var before [][]byte
			play := func(src *track, n numbering) {
				for i := range 2 {
					p := n.packet(src, base+uint64(i), uint32(i)*3000, "content")
					p.Key = i == 0
					shared, before = append(shared, p), append(before, bytes.Clone(p.Payload))
					s.Write(p)
					n.id, n.tl0 = n.id+1, n.tl0+1
				}
			}
			first, second := newTrack(90000), newTrack(90000)
			s.Bind(first, videoFormat, nil)
			play(first, numbering{32766, 254, "Il"})
			s.Bind(second, videoFormat, nil)
			play(second, tc.second)
			got := client.takeRTP(videoSSRC)
			if len(got) != 4 {
				t.Fatalf("got %d packets", len(got))
			}
			for i, p := range got {
				v := parseVP8(t, p.Payload)
				if v.PictureID != tc.ids[i] || v.TL0PICIDX != tc.tl0[i] || string(v.Payload) != "content" {
					t.Errorf("frame %d: id %d, TL0PICIDX %d, %q, want %d and %d", i, v.PictureID, v.TL0PICIDX, v.Payload, tc.ids[i], tc.tl0[i])
				}
				if !bytes.Equal(shared[i].Payload, before[i]) {
					t.Errorf("frame %d: the shared payload is %x and was %x", i, shared[i].Payload, before[i])
				}
			}
		})
	}
}

// pion's IDs have 7 bits up to 127, and then 15. libwebrtc reads both as one 15-bit sequence, and
// decodes nothing after a step in it. Other sources wrap at 7 bits, and keep doing so.
func TestShortPictureIDs(t *testing.T) {
	for name, tt := range map[string]struct {
		source []numbering
		want   []uint16
	}{
		"growing":     {[]numbering{{126, 1, "il"}, {127, 2, "il"}, {128, 3, "Il"}, {129, 4, "Il"}}, []uint16{301, 302, 303, 304}},
		"wrapping":    {[]numbering{{126, 1, "il"}, {127, 2, "il"}, {0, 3, "il"}, {1, 4, "il"}}, []uint16{301, 302, 303 % 128, 304 % 128}},
		"15-bit wrap": {[]numbering{{32766, 1, "Il"}, {32767, 2, "Il"}, {0, 3, "il"}, {1, 4, "il"}}, []uint16{301, 302, 303, 304}},
	} {
		for repair, format := range map[string]packet.Format{"RTX": videoFormat, "plain": plainFormat} {
			t.Run(name+"/"+repair, func(t *testing.T) {
				_, v, client := start(t, gcm, defaultStreams())
				s := v.Stream("video")
				play := func(frames ...numbering) []clientDatagram {
					src := newTrack(90000)
					s.Bind(src, format, nil)
					for i, n := range frames {
						p := n.packet(src, base+uint64(i), uint32(i)*3000, "content")
						p.Key = i == 0
						s.Write(p)
					}
					return slices.DeleteFunc(client.take(), func(d clientDatagram) bool { return d.rtp == nil })
				}
				play(numbering{300, 50, "Il"})
				sent := play(tt.source...)
				var ids, nacks []uint16
				for i, d := range sent {
					got := parseVP8(t, d.payload)
					ids, nacks = append(ids, got.PictureID), append(nacks, d.rtp.SequenceNumber)
					if want := 51 + uint8(i); got.TL0PICIDX != want || string(got.Payload) != "content" {
						t.Errorf("frame %d: got %+v, want TL0PICIDX %d and the same content", i, got, want)
					}
				}
				if !slices.Equal(ids, tt.want) {
					t.Errorf("got the IDs %v, want %v", ids, tt.want)
				}
				request := &rtcp.TransportLayerNack{MediaSSRC: videoSSRC, Nacks: rtcp.NackPairsFromSequenceNumbers(nacks)}
				if err := v.HandleRTCP(client.encrypt(request)); err != nil {
					t.Fatal(err)
				}
				if !slices.EqualFunc(client.take(), sent, func(again, first clientDatagram) bool {
					return bytes.Equal(again.ciphertext, first.ciphertext) || repair == "RTX" && bytes.Equal(again.payload[2:], first.payload)
				}) {
					t.Error("the retransmissions differ from the packets")
				}
			})
		}
	}
}

// A retransmission keeps its picture IDs, even after another source change. Without RTX
// it is byte for byte identical.
func TestPictureIDsInRetransmissions(t *testing.T) {
	for name, format := range map[string]packet.Format{"RTX": videoFormat, "plain": plainFormat} {
		t.Run(name, func(t *testing.T) {
			_, v, client := start(t, gcm, defaultStreams())
			s := v.Stream("video")
			for i, n := range []numbering{{100, 50, "Il"}, {9000, 200, "Il"}, {3, 20, "Il"}} {
				src := newTrack(90000)
				s.Bind(src, format, nil)
				p := n.packet(src, base+uint64(i), 0, "content")
				p.Key = true
				s.Write(p)
			}
			var sent []clientDatagram
			for _, r := range client.take() {
				if r.rtp != nil {
					sent = append(sent, r)
				}
			}
			var nacks []uint16
			for _, r := range sent {
				nacks = append(nacks, r.rtp.SequenceNumber)
			}
			request := &rtcp.TransportLayerNack{MediaSSRC: videoSSRC, Nacks: rtcp.NackPairsFromSequenceNumbers(nacks)}
			if err := v.HandleRTCP(client.encrypt(request)); err != nil {
				t.Fatal(err)
			}
			again := client.take()
			if len(sent) != 3 || len(again) != 3 {
				t.Fatalf("got %d packets and %d retransmissions, want 3 and 3", len(sent), len(again))
			}
			for i, r := range again {
				if got := parseVP8(t, sent[i].payload); got.PictureID != 100+uint16(i) || got.TL0PICIDX != 50+uint8(i) {
					t.Errorf("frame %d: got %+v", i, got)
				}
				if name == "plain" && !bytes.Equal(r.ciphertext, sent[i].ciphertext) {
					t.Errorf("frame %d was retransmitted as %x, want %x", i, r.ciphertext, sent[i].ciphertext)
				}
				if name == "RTX" && !bytes.Equal(r.payload[2:], sent[i].payload) {
					t.Errorf("frame %d was retransmitted as %x, want %x", i, r.payload, sent[i].payload)
				}
			}
		})
	}
}

// Offsets beyond the payload are ignored.
func TestPictureIDOffsetsOutOfRange(t *testing.T) {
	_, v, client := start(t, gcm, defaultStreams())
	s := v.Stream("video")
	for range 2 {
		for n := range 6 {
			src := newTrack(90000)
			s.Bind(src, videoFormat, nil)
			p := numbering{5, 7, "Il"}.packet(src, base, 0, "")
			p.Key, p.Payload = true, p.Payload[:n+1]
			s.Write(p)
		}
	}
	if got := client.takeRTP(videoSSRC); len(got) != 12 {
		t.Errorf("got %d packets", len(got))
	}
}

// Rewriting picture IDs does not allocate.
func TestPictureIDAllocations(t *testing.T) {
	if got := testing.AllocsPerRun(500, newRenumberedSender(t)); got > 0 {
		t.Errorf("got %v allocations a packet, want none", got)
	}
}

func BenchmarkWriteRenumbered(b *testing.B) {
	next := newRenumberedSender(b)
	b.SetBytes(1200)
	b.ReportAllocs()
	for b.Loop() {
		next()
	}
}

// newRenumberedSender returns a function that sends one packet whose picture IDs are
// rewritten.
func newRenumberedSender(t testing.TB) (next func()) {
	t.Helper()
	plane := newPlane(discard, discardSocket{})
	t.Cleanup(func() { _ = plane.Close() })
	v := plane.NewViewer(ViewerConfig{CNAME: "gateway", Streams: defaultStreams()})
	if err := v.Start(testKeys(t, gcm), viewerAddr); err != nil {
		t.Fatal(err)
	}
	s := v.Stream("video")
	var p *packet.Packet
	for id := range uint16(2) {
		src := newTrack(90000)
		p = numbering{100 * id, 7, "Il"}.packet(src, base, 0, strings.Repeat("v", 1194))
		p.Key = true
		s.Bind(src, videoFormat, nil)
		s.Write(p)
	}
	return func() {
		p.Seq++
		p.Timestamp += 3000
		s.Write(p)
		plane.flushAll()
	}
}
