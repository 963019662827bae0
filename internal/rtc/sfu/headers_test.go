package sfu

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"
)

// Each case lists packets as they arrive, like outline, after a letter: s parameter sets,
// e SEI, f filler, p padding, k keyframe, d other picture.
func TestMarkersOfPacketsWithoutPictureData(t *testing.T) {
	eachSyntax(t, func(t *testing.T, s syntax) {
		t.Helper()
		payloads := map[byte][]byte{
			's': s.aggregate(s.sets...)[0], 'e': s.single(s.sei)[0], 'f': s.single(s.filler)[0],
			'k': s.single(s.key)[0], 'd': s.single(s.delta)[0],
		}
		joined := map[string]string{ // AV1 packets wait for their neighbors, are filled, and lose padding
			"on every packet":                     "1@1K 2@1M 3@1- 4@2M 5@2-",
			"timestamps of their own":             "1@3K 2@3M 3@3- 4@5M 5@5-",
			"reordered":                           "1@1M 2@2K 3@2M 4@2-",
			"late":                                "1@1M 2@2 3@2M 4@4 5@4M",
			"own picture is late":                 "1@1M 2@2 3@2M 4@3M",
			"filler or SEI ends the frame":        "1@1M 2@1- 3@2 4@2M",
			"late filler ends the frame":          "1@1 2@1M 3@2M",
			"filler ends a late frame":            "1@1M 2@2 3@2M 4@2-",
			"late picture between SEI and filler": "1@1M 5@3M 2@2 3@2 4@2M",
		}
		for _, tt := range []struct{ name, in, want string }{
			{"on every packet", "s1@1M e2@1M k3@1M e4@2M d5@2M", "1@1K 2@1 3@1M 4@2 5@2M"},
			{"timestamps of their own", "s1@1M e2@2M k3@3M e4@4M d5@5M", "1@3K 2@3 3@3M 4@5 5@5M"},
			{"timestamp of the previous picture", "d1@1M s2@1M k3@2M", "1@1M 2@2K 3@2M"},
			{"padding between", "s1@1M p2@1 k3@1M p4@1", "1@1K 2@1- 3@1M 4@1-"},
			{"duplicate", "s1@1M s1@1M k2@1M", "1@1K 2@1M"},
			{"reordered", "d1@1M e3@2M s2@2M k4@2M", "1@1M 2@2K 3@2 4@2M"},
			{"late", "d1@1M d3@2M e2@2M d5@4M e4@3M", "1@1M 3@2M 2@2 5@4M 4@4"},
			{"earlier picture is late", "d1@1M e3@3M d2@2M d4@3M", "1@1M 2@2M 3@3 4@3M"},
			{"own picture is late", "d1@1M e2@2M d4@3M d3@2M", "1@1M 2@2 4@3M 3@2M"},
			{"filler before the picture", "d1@1M f2@2M d3@2M", "1@1M 2@2 3@2M"},
			{"filler after the marker", "d1@1M f2@1M d3@2M", "1@1M 2@1- 3@2M"},
			{"filler or SEI ends the frame", "d1@1 f2@1M d3@2 e4@2M", "1@1 2@1M 3@2 4@2M"},
			{"late filler ends the frame", "d1@1 d3@2M f2@1M", "1@1 3@2M 2@1M"},
			{"filler ends a late frame", "d1@1M f3@2 f4@2M d2@2", "1@1M 3@2 4@2M 2@2"},
			{"late picture between SEI and filler", "d1@1M e2@2 f4@2M d5@3M d3@2", "1@1M 2@2 4@2M 5@3M 3@2"},
		} {
			in := newStream(t, s.codec)
			for word := range strings.FieldsSeq(tt.in) {
				var seq uint16
				var timestamp uint32
				if _, err := fmt.Sscanf(word[1:], "%d@%d", &seq, &timestamp); err != nil {
					t.Fatal(err)
				}
				in.put(seq, timestamp, strings.HasSuffix(word, "M"), payloads[word[0]])
			}
			want := tt.want
			if s.codec == "AV1" {
				want = cmp.Or(joined[tt.name], want)
			}
			if got := outline(in.live.packets()); got != want {
				t.Errorf("%s: got %s, want %s", tt.name, got, want)
			}
		}
	})
}

func TestHeldPacketsAreLimited(t *testing.T) {
	s := h264Syntax()
	in := newStream(t, s.codec)
	for range 1000 {
		in.frame(1, s.sei)
	}
	if got := len(in.live.packets()); got < 1000-maxHeaders {
		t.Errorf("got %d of 1000 packets, want all but %d", got, maxHeaders)
	}
}

func TestHeadersDoNotAllocate(t *testing.T) {
	eachSyntax(t, func(t *testing.T, s syntax) {
		t.Helper()
		in := newStream(t, s.codec)
		in.detach(in.targets[0].slot)
		var frame [][]byte
		for _, payload := range append(s.single(s.withHeaders(s.delta)...), s.fragmented(append(s.delta, 1))...) {
			frame = append(frame, datagram(0, 0, payload))
		}
		now, timestamp := time.Now(), uint32(0)
		if n := testing.AllocsPerRun(200, func() {
			timestamp++
			for _, b := range frame {
				in.seq++
				binary.BigEndian.PutUint16(b[2:], in.seq)
				binary.BigEndian.PutUint32(b[4:], timestamp)
				in.receive(b, now)
			}
		}); n > 0 {
			t.Errorf("got %v allocations per frame, want less than one", n)
		}
	})
}

// FuzzFrames sends headers and pictures in any order, with any markers and timestamps. Each
// packet must reach the viewer once or wait for a missing neighbor, and the cache must begin with a keyframe.
func FuzzFrames(f *testing.F) {
	f.Add(uint8(0), []byte("\x01\x00\x02\x01\x03\x82\x05\x94\x04\x93"))
	f.Add(uint8(2), []byte("\x02\x05\x01\x00\x03\x86\x04\x97"))
	f.Fuzz(func(t *testing.T, codec uint8, b []byte) {
		s := []syntax{h264Syntax(), h265Syntax(), av1Syntax()}[codec%3]
		payloads := append(s.aggregate(s.sets...), s.single(s.sei, s.key, s.delta, s.filler)...)
		payloads = append(append(payloads, s.fragmented(s.key)...), nil)
		in := newStream(t, s.codec)
		sent := map[byte]bool{}
		for ; len(b) >= 2; b = b[2:] {
			sent[b[0]] = true
			in.put(uint16(b[0]), uint32(b[1]>>4&7), b[1]&0x80 != 0, payloads[b[1]&7])
		}
		in.put(256, 9, true, s.single(s.delta)[0])
		seen := map[uint64]bool{}
		for _, p := range in.live.packets() {
			if seen[p.Seq] {
				t.Fatalf("got %d twice: %s", uint16(p.Seq), outline(in.live.packets()))
			}
			seen[p.Seq] = true
		}
		if len(seen)+len(in.joiner.held) <= len(sent) {
			t.Fatalf("got %s, want %d packets or more", outline(in.live.packets()), len(sent)+1)
		}
		cached := in.joined()
		for i, p := range cached {
			if i == 0 && !p.Key || i > 0 && p.Seq <= cached[i-1].Seq {
				t.Fatalf("got the cache %s", outline(cached))
			}
		}
	})
}
