package sfu

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const av1Z, av1Y, av1N = 0x80, 0x40, 0x08

// divide packetizes OBUs with random sizes of packets, forms of lengths, and places between OBUs where a packet ends.
func divide(r *rand.Rand, obus [][]byte) (payloads [][]byte) {
	var elements [][]byte
	var header byte
	flush := func(unfinished bool) {
		b := []byte{header | byte(r.IntN(2))*av1N}
		if unfinished {
			b[0] |= av1Y
		}
		counted := len(elements) <= 3 && r.IntN(2) == 0
		if counted {
			b[0] |= byte(len(elements)) << 4
		}
		for i, e := range elements {
			if !counted || i < len(elements)-1 {
				b = binary.AppendUvarint(b, uint64(len(e)))
			}
			b = append(b, e...)
		}
		payloads = append(payloads, b)
		elements = nil
		header = b[0] & av1Y << 1
	}
	for i, obu := range obus {
		for len(obu) > 16 && r.IntN(2) == 0 {
			n := 2 + r.IntN(len(obu)-2)
			elements = append(elements, obu[:n])
			obu = obu[n:]
			flush(true)
		}
		elements = append(elements, obu)
		if i == len(obus)-1 || r.IntN(3) > 0 {
			flush(false)
		}
	}
	return payloads
}

// assembled is a frame as libwebrtc gives it to its decoder, without padding.
type assembled struct {
	obus        [][]byte
	key, marker bool
}

// assembleLikeLibwebrtc makes a frame of each run of packets that begins and ends between OBUs.
func assembleLikeLibwebrtc(t *testing.T, packets []*packet.Packet) (frames []assembled) {
	t.Helper()
	continues := false
	for _, p := range slices.SortedFunc(slices.Values(packets), func(a, b *packet.Packet) int { return cmp.Compare(a.Seq, b.Seq) }) {
		if len(p.Payload) == 0 {
			continue
		}
		header, b := p.Payload[0], p.Payload[1:]
		if continues != (header&av1Z != 0) || continues && header&av1N != 0 {
			t.Fatalf("packet %d has the header %x, although Y was %t", uint16(p.Seq), header, continues)
		}
		if !continues {
			frames = append(frames, assembled{key: header&av1N != 0})
		}
		f := &frames[len(frames)-1]
		for i := 1; len(b) > 0; i++ {
			size, used := uint64(len(b)), 0
			if i != int(header>>4&3) {
				size, used = binary.Uvarint(b)
			}
			if i > 1 || !continues {
				f.obus = append(f.obus, nil)
			}
			f.obus[len(f.obus)-1] = append(f.obus[len(f.obus)-1], b[used:][:size]...)
			b = b[used:][size:]
		}
		continues = header&av1Y != 0
		f.marker = p.Marker
	}
	for i := range frames {
		frames[i].obus = withoutPadding(frames[i].obus)
	}
	return frames
}

func withoutPadding(obus [][]byte) [][]byte {
	return slices.DeleteFunc(slices.Clone(obus), func(obu []byte) bool { return obu[0]>>3 == 15 })
}

// randomPicture returns the OBUs of a temporal unit.
func randomPicture(r *rand.Rand, key bool) (obus [][]byte) {
	s := av1Syntax()
	add := func(oneIn int, start ...byte) {
		if r.IntN(oneIn) == 0 {
			obus = append(obus, append(start, bytes.Repeat([]byte{byte(1 + r.IntN(255))}, 1+r.IntN(300))...))
		}
	}
	if r.IntN(4) == 0 {
		obus = append(obus, []byte{2 << 3})
	}
	flags := s.delta[1]
	if key {
		obus = append(obus, s.sets...)
		flags = s.key[1]
	}
	add(3, s.sei...)
	add(6, s.filler...)
	if !key {
		add(3, 6<<3, 0x20) // a hidden frame
	}
	if r.IntN(3) > 0 {
		add(1, 6<<3, flags)
	} else {
		add(1, 3<<3, flags)
		add(1, 4<<3)
		add(2, 4<<3)
	}
	add(2, s.filler...)
	add(6, s.filler...)
	return obus
}

func TestAV1PlaysHoweverPacketsDivideIt(t *testing.T) {
	type datagram struct {
		seq       uint16
		timestamp uint32
		marker    bool
		payload   []byte
	}
	const pictures, keyInterval = 24, 8
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		markers, reorders := seed%4 != 0, seed%2 == 1
		var sent [][][]byte
		var wire []datagram
		for n := range pictures + 1 {
			sent = append(sent, randomPicture(r, n%keyInterval == 0))
			payloads := divide(r, sent[n])
			for i, payload := range payloads {
				wire = append(wire, datagram{uint16(len(wire) + 1), uint32(n) * 3000, markers && i == len(payloads)-1, payload})
			}
		}
		// Packets of other frames than keyframes come late, and some twice.
		for i := len(wire) - 2; reorders && i >= 0; i-- {
			if d := wire[i]; d.timestamp/3000%keyInterval != 0 && r.IntN(8) == 0 {
				wire = slices.Insert(wire, min(len(wire), i+2+r.IntN(12)), d)
				if r.IntN(4) > 0 {
					wire = slices.Delete(wire, i, i+1)
				}
			}
		}
		in := newStream(t, "AV1")
		var late []*packet.Packet
		for _, d := range wire {
			if late == nil && d.timestamp == pictures*3000 {
				late = in.joined()
			}
			in.put(d.seq, d.timestamp, d.marker, d.payload)
		}
		got := assembleLikeLibwebrtc(t, in.live.packets())
		for n, obus := range sent[:pictures] {
			isWhole := n < len(got) && got[n].marker && slices.EqualFunc(got[n].obus, withoutPadding(obus), bytes.Equal)
			if !isWhole || got[n].key != (n%keyInterval == 0) {
				t.Fatalf("seed %d: frame %d is not the whole picture: %s", seed, n, outline(in.live.packets()))
			}
		}
		if len(late) == 0 || late[0].Timestamp != (pictures-keyInterval)*3000 || late[0].Payload[0]&(av1Z|av1N) != av1N {
			t.Fatalf("seed %d: a late viewer does not start with a keyframe: %s", seed, outline(late))
		}
	}
}

func TestAV1PaddingIsDropped(t *testing.T) {
	s := av1Syntax()
	in := newStream(t, "AV1")
	in.frame(0, s.aggregate(s.withHeaders(s.key)...)...)
	delta := s.single(s.delta)[0]
	in.putColored(t, 1, false, delta, "")
	in.putColored(t, 1, false, s.fragmented(s.filler)[0], "")
	in.putColored(t, 1, true, s.fragmented(s.filler)[1], "\x01\x01\x01\x10")
	got := in.live.packets()
	if want := "1@0KM 2@1M 3@1- 4@1-"; outline(got) != want || !bytes.Equal(got[1].Payload, delta) {
		t.Errorf("got %s with %x, want %s with %x", outline(got), got[1].Payload, want, delta)
	}
	wantColors(t, got[1:2], "[01010110]")
}

func TestAV1PacketsAreFilled(t *testing.T) {
	s := av1Syntax()
	in := newStream(t, "AV1")
	in.frame(0, s.aggregate(s.withHeaders(s.key)...)...)
	tiles := append([]byte{4 << 3}, make([]byte, 999)...)
	in.frame(1, s.single([]byte{3 << 3, 0x30}, tiles, tiles[:300], tiles, tiles[:100], tiles[:400])...)
	var sizes []int
	for _, p := range in.live.packets()[1:] {
		sizes = append(sizes, len(p.Payload))
	}
	if want := []int{1001, 1001, 0, 819, 0, 0}; !slices.Equal(sizes, want) {
		t.Errorf("got packets of %v bytes, want %v", sizes, want)
	}
}

func TestAV1LayersKeepTheirPackets(t *testing.T) {
	s := av1Syntax()
	in := newStream(t, "AV1")
	in.frame(0, s.aggregate(s.withHeaders(s.key)...)...)
	lower, upper := []byte{6<<3 | 4, 0, 0x30, 1}, []byte{6<<3 | 4, 1 << 3, 0x30, 2}
	in.frame(1, s.single(lower, upper)...)
	got := in.live.packets()[1:]
	if len(assembleLikeLibwebrtc(t, got)) != 1 || !bytes.Contains(got[0].Payload, lower) || !bytes.Contains(got[1].Payload, upper) {
		t.Errorf("got %x and %x, want one frame with a packet for each layer", got[0].Payload, got[1].Payload)
	}
}

// A packet that never arrives holds back only its neighbors, and no keyframe.
func TestAV1JoinerOutlastsLoss(t *testing.T) {
	s := av1Syntax()
	in := newStream(t, "AV1")
	key := s.single(s.withHeaders(s.key)...)
	in.frame(0, key...)
	for n := range uint32(2 * maxJoints) {
		in.seq++
		in.frame(1+n, s.single(s.delta)...)
	}
	if held := len(in.joiner.held); held != maxJoints {
		t.Errorf("got %d held packets, want %d", held, maxJoints)
	}
	in.seq++
	in.frame(1000, key...)
	in.frame(1001, s.single(s.delta, s.filler)...)
	if got := assembleLikeLibwebrtc(t, in.joined()); len(got) != 2 || !got[0].key || !got[1].marker {
		t.Errorf("got %v, want a keyframe and the next frame", got)
	}
}

func TestAV1JoinerDoesNotAllocate(t *testing.T) {
	s := av1Syntax()
	in := newStream(t, "AV1")
	in.frame(0, s.aggregate(s.withHeaders(s.key)...)...)
	var picture [][]byte
	for i, payload := range s.single(s.sei, []byte{3 << 3, 0x30}, []byte{4 << 3, 1}, s.filler) {
		picture = append(picture, datagram(0, 0, payload))
		picture[i][1] |= byte(i / 3 << 7)
	}
	now := in.added
	perPicture := testing.AllocsPerRun(1000, func() {
		for _, b := range picture {
			in.seq++
			binary.BigEndian.PutUint16(b[2:], in.seq)
			binary.BigEndian.PutUint32(b[4:], uint32(in.seq+2)/4*3000)
			in.receive(b, now)
		}
	})
	if perPicture > 0 {
		t.Errorf("got %v allocations for each picture, want none", perPicture)
	}
}
