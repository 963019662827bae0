package sfu

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// eachPacketization runs a test for every codec and packetization.
func eachPacketization(t *testing.T, test func(t *testing.T, s syntax, pack func(...[]byte) [][]byte)) {
	t.Helper()
	eachSyntax(t, func(t *testing.T, s syntax) {
		t.Helper()
		for name, pack := range map[string]func(...[]byte) [][]byte{
			"single": s.single, "aggregated": s.aggregate, "fragmented": s.fragmented,
			"headers aggregated": func(units ...[]byte) [][]byte {
				last := len(units) - 1
				return append(s.aggregate(units[:last]...), s.fragmented(units[last])...)
			},
		} {
			t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, s, pack) }) })
		}
	})
}

func keys(packets []*packet.Packet) string {
	return outline(slices.DeleteFunc(slices.Clone(packets), func(p *packet.Packet) bool { return !p.Key }))
}

// Viewers, other nodes and recorders start at the last keyframe, also if every picture has
// parameter sets.
func TestRepeatedHeadersAreNotKeyframes(t *testing.T) {
	eachPacketization(t, func(t *testing.T, s syntax, pack func(...[]byte) [][]byte) {
		t.Helper()
		in := newStream(t, s.codec)
		in.frame(1, pack(s.withHeaders(s.delta)...)...)
		before := int(in.seq)
		for n, picture := range [][]byte{s.key, s.delta, s.delta} {
			time.Sleep(time.Second)
			in.frame(uint32(2+n), pack(s.withHeaders(picture)...)...)
		}
		all := in.live.packets()
		if got, want := keys(all), outline(all[before:before+1]); len(all) != int(in.seq) || got != want {
			t.Fatalf("got the keyframes %q in %s, want %q", got, outline(all), want)
		}
		relayed, recorded := &viewer{}, &viewer{}
		defer in.Feed(relayed, 0)()
		defer in.Feed(recorded, in.Before(time.Now()))()
		for name, got := range map[string][]*packet.Packet{"viewer": in.joined(), "node": relayed.packets(), "recorder": recorded.packets()} {
			if !slices.Equal(got, all[before:]) {
				t.Errorf("%s: got %s, want %s", name, outline(got), outline(all[before:]))
			}
		}
	})
}

// With intra refresh or an open GOP, parameter sets recur and keyframes do not.
func TestHeadersWithoutKeyframes(t *testing.T) {
	eachPacketization(t, func(t *testing.T, s syntax, pack func(...[]byte) [][]byte) {
		t.Helper()
		in := newStream(t, s.codec)
		in.frame(0, pack(s.withHeaders(s.key)...)...)
		for n := range uint32(keyframeTimeout / time.Second) {
			wantTrouble(t, "soon after a keyframe", in.claim.Diagnose(time.Now()), "")
			time.Sleep(time.Second)
			in.frame((1+n)*90000, pack(s.withHeaders(s.delta)...)...)
		}
		wantTrouble(t, "without keyframes", in.claim.Diagnose(time.Now()), NoKeyframe)
		in.frame(uint32(keyframeTimeout/time.Second)*90000+3000, pack(s.withHeaders(s.key)...)...)
		wantTrouble(t, "with a keyframe", in.claim.Diagnose(time.Now()), "")
	})
}

// Whichever packet of a keyframe is retransmitted, a viewer that joins gets its parameter
// sets and its picture.
func TestKeyframeWithALatePacket(t *testing.T) {
	eachSyntax(t, func(t *testing.T, s syntax) {
		t.Helper()
		for _, picture := range [][][]byte{s.single(s.key), s.fragmented(append(slices.Clone(s.key), 1))} {
			frame := slices.Concat(s.single(s.sets...), s.single(s.sei), picture)
			for late := range frame {
				in := newStream(t, s.codec)
				in.frame(1, s.aggregate(s.withHeaders(s.key)...)...)
				for i, payload := range frame {
					if i != late {
						in.put(uint16(2+i), 2, i == len(frame)-1, payload)
					}
				}
				in.seq += uint16(len(frame))
				in.frame(3, s.single(s.withHeaders(s.delta)...)...)
				in.put(uint16(2+late), 2, late == len(frame)-1, frame[late])
				got, recorded := in.joined(), &viewer{}
				in.Feed(recorded, in.Before(time.Now().Add(time.Second)))()
				if len(got) < int(in.seq)-1 || keys(got[:1]) != "2@2K" || !slices.Equal(seqsOf(recorded.packets()), seqsOf(got)) {
					t.Errorf("packet %d of %d is late: a viewer got %s and a recorder %v, want all from 2@2K", late, len(frame), outline(got), recorded.seqs())
				}
			}
		}
	})
}

// libwebrtc would take parameter sets that are inserted before a later slice for the start of the picture.
func TestLaterSlicesStartNoKeyframe(t *testing.T) {
	h264, h265 := h264Syntax(), h265Syntax()
	for later, s := range map[string]syntax{"\x65\x41\x84": h264, string(h265NAL(19, "0 0 1 011 0101 0101")): h265} {
		for _, pack := range []func(...[]byte) [][]byte{s.single, s.aggregate, s.fragmented} {
			in := newStream(t, s.codec)
			in.frame(1, s.aggregate(s.withHeaders(s.key)...)...)
			in.seq += 2
			in.frame(2, slices.Concat(pack([]byte(later)), pack([]byte(later)))...)
			in.put(2, 2, false, s.aggregate(s.sets...)[0])
			in.put(3, 2, false, s.key)
			if got := in.joined(); len(got) != int(in.seq)-1 || keys(got[:1]) != "2@2K" {
				t.Errorf("%s: got %s, want the %d packets that were sent, from 2@2K", s.codec, outline(got), in.seq-1)
			}
		}
	}
}

func TestKeyframeTypes(t *testing.T) {
	h264, h265, av1 := h264Syntax(), h265Syntax(), av1Syntax()
	for _, tt := range []struct {
		name, codec string
		frame       [][]byte
		want        bool
	}{
		{"I slice at a recovery point", "H264", append(h264.sets, []byte("\x06\x06\x01\xc4\x80"), []byte("\x41\x88\x80")), false},
		{"CRA", "H265", h265.withHeaders(h265NAL(21, "1 0 1 011 00000000")), true},
		{"IDR of an alpha layer", "H265", h265.withHeaders([]byte{19 << 1, 1<<3 | 1, 0xac}), false},
		{"intra-only frame", "AV1", av1.aggregate(av1.sets[0], []byte{6 << 3, 0x50}), false},
		{"hidden key frame", "AV1", av1.aggregate(av1.sets[0], []byte{6 << 3, 0x00}), false},
		{"key frame without a sequence header", "AV1", av1.single(av1.key), false},
		{"frame header with an extension and a size", "AV1", av1.aggregate(av1.sets[0], []byte{3<<3 | 6, 0, 1, 0x10}), true},
		{"encrypted", "AV1", av1.aggregate([]byte{1 << 3, 0xff}, []byte{6 << 3, 0xff}), true},
		{"key frame", "VP9", [][]byte{{0x0c, 0x82, 0x49, 0x83, 0x42}}, true},
		{"inter frame without the P bit", "VP9", [][]byte{{0x0c, 0x86, 0}}, false},
		{"encrypted, with a scalability structure", "VP9", [][]byte{{0x0e, 0x00, 0x86, 0}}, true},
	} {
		in := newStream(t, tt.codec)
		if tt.codec == "AV1" {
			in.frame(1, av1.aggregate(av1.sets[0], av1.delta)...)
		}
		in.frame(2, tt.frame...)
		if got := keys(in.live.packets()); (got != "") != tt.want {
			t.Errorf("%s, %s: got the keyframes %q, want one: %t", tt.codec, tt.name, got, tt.want)
		}
	}
}

// Repeated parameter sets go between the delimiter and the picture, and the frame begins with
// the delimiter.
func TestRepeatedSetsFollowTheDelimiter(t *testing.T) {
	for _, s := range []syntax{h264Syntax(), h265Syntax()} {
		in := newStream(t, s.codec)
		in.frame(1, s.fragmented(s.withHeaders(s.key)...)...)
		in.frame(2, s.delimiter, s.key)
		got := in.joined()
		if want := fmt.Sprintf("%d@2K %d@2 %d@2M", in.seq-1, in.seq, in.seq+1); outline(got) != want {
			t.Fatalf("%s: got %s, want %s", s.codec, outline(got), want)
		}
		if want := s.aggregate(s.sets...)[0]; !slices.Equal(got[1].Payload[1:], want[1:]) {
			t.Errorf("%s: got the sets %x, want %x", s.codec, got[1].Payload, want)
		}
	}
}

// The missing packet may hold new parameter sets, which the stored ones must not follow.
func TestKeyframeWaitsForLateParameterSets(t *testing.T) {
	s := h264Syntax()
	changed := s.aggregate(s.sets[0], []byte("\x68\xce\x3c\x90"))[0]
	for _, tt := range []struct {
		name string
		late []byte
		sets []byte
		want string
	}{
		{"repaired", changed, changed, "1@1KM 5@2M 2@2K 3@2K 4@2 6@3M"},
		{"lost", nil, s.aggregate(s.sets...)[0], "1@1KM 5@2M 6@3M 3@2K 4@2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			in := newStream(t, s.codec)
			in.frame(1, s.aggregate(s.withHeaders(s.key)...)...)
			in.seq++
			in.frame(2, s.fragmented(s.key)...)
			if tt.late != nil {
				in.put(2, 2, false, tt.late)
			}
			time.Sleep(maxNACKAge)
			in.frame(3, s.delta)
			inserted := in.Packet(in.newest - 3).Payload
			if got := outline(in.live.packets()); got != tt.want || !bytes.Equal(inserted[1:], tt.sets[1:]) {
				t.Errorf("%s: got %s with the sets %x, want %s with %x", tt.name, got, inserted, tt.want, tt.sets)
			}
		})
	}
}

func TestEveryPPSIsRepeated(t *testing.T) {
	s := h264Syntax()
	sps, first, second, third := s.sets[0], s.sets[1], []byte("\x68\x53\x8f\x20"), []byte("\x68\x73\x8f\x20")
	for _, tt := range []struct {
		name   string
		frames [][][]byte // the last is a keyframe
		want   [][]byte   // inserted before it
	}{
		{"sent once", [][][]byte{{sps, first, second, s.key}, {s.key}}, [][]byte{sps, first, second}},
		{"one with a later frame", [][][]byte{{sps, first, s.key}, {second, s.delta}, {sps, first, s.key}}, [][]byte{sps, second, first}},
		{"always sent", [][][]byte{{sps, first, second, s.key}, {sps, first, second, s.key}}, nil},
		{"a new ID for each keyframe", [][][]byte{{sps, first, s.key}, {sps, second, s.key}, {sps, third, s.key}}, nil},
	} {
		for _, pack := range []func(...[]byte) [][]byte{s.single, s.aggregate} {
			in := newStream(t, s.codec)
			var sent [][]byte
			for n, units := range tt.frames {
				sent = pack(units...)
				in.frame(uint32(n), sent...)
			}
			if tt.want != nil {
				inserted := append([]byte{0x78}, s.aggregate(tt.want...)[0][1:]...)
				sent = slices.Insert(slices.Clone(sent), len(sent)-1, inserted)
			}
			got := in.joined()
			if !slices.EqualFunc(got, sent, func(p *packet.Packet, want []byte) bool { return bytes.Equal(p.Payload, want) }) {
				t.Errorf("%s: got %s, want the payloads %x", tt.name, outline(got), sent)
			}
		}
	}
}

func TestKeyframesWithoutParameterSetsAnswerNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &stream{Track: encodeAs(t, newRooms(t, Config{}), h264).track}
		for n := range uint32(10) {
			in.frame(n*90000, h264Syntax().key)
			in.claim.Diagnose(time.Now())
			time.Sleep(time.Second)
		}
		wantTrouble(t, "publisher", in.claim.Diagnose(time.Now()), NoKeyframe)
	})
}
