package sfu

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// stream is a live video track that a test feeds directly, with a viewer from the start.
type stream struct {
	*Track
	live *viewer
	seq  uint16
}

func newStream(t *testing.T, codec string) *stream {
	t.Helper()
	e := encodeAs(t, newRooms(t, Config{}), webrtc.RTPCodecCapability{MimeType: "video/" + codec, ClockRate: 90000})
	s := &stream{Track: e.track, live: &viewer{}}
	s.attach(s.live, packet.Format{}, nil, false)
	return s
}

// put receives the packet with the given number.
func (s *stream) put(seq uint16, timestamp uint32, marker bool, payload []byte) {
	b := datagram(seq, timestamp, payload)
	if marker {
		b[1] |= 0x80
	}
	s.receive(b, time.Now())
}

// frame receives the next frame, with the marker on its last packet.
func (s *stream) frame(timestamp uint32, payloads ...[]byte) {
	for i, payload := range payloads {
		s.seq++
		s.put(s.seq, timestamp, i == len(payloads)-1, payload)
	}
}

// joined returns the packets that a new viewer would receive.
func (s *stream) joined() []*packet.Packet {
	v := &viewer{}
	s.attach(v, packet.Format{}, nil, true)
	return v.packets()
}

// outline lists packets as "number@timestamp", with K for Key, M for the marker and - for
// an empty payload.
func outline(packets []*packet.Packet) string {
	var words []string
	for _, p := range packets {
		flag := func(set bool, letter string) string { return map[bool]string{true: letter}[set] }
		words = append(words, fmt.Sprintf("%d@%d%s%s%s", uint16(p.Seq), p.Timestamp, flag(p.Key, "K"), flag(p.Marker, "M"), flag(len(p.Payload) == 0, "-")))
	}
	return strings.Join(words, " ")
}

// bits packs a text of 0 and 1, in which spaces are ignored, and pads it with ones.
func bits(text string) (b []byte) {
	text = strings.ReplaceAll(text, " ", "") + "1111111"
	for ; len(text) >= 8; text = text[8:] {
		v, _ := strconv.ParseUint(text[:8], 2, 8)
		b = append(b, byte(v))
	}
	return b
}

// syntax builds the payloads of one codec.
type syntax struct {
	codec                         string
	sets                          [][]byte // one unit each
	delimiter, sei, filler        []byte
	key, delta                    []byte
	aggregate, single, fragmented func(units ...[]byte) [][]byte
}

func h265NAL(kind byte, text string) []byte { return append([]byte{kind << 1, 1}, bits(text)...) }

// h265Slice begins a picture: first_slice_segment_in_pic_flag, PPS 0, the slice type and eight
// bits of the order count.
func h265Slice(sliceType string, order int) []byte {
	return h265NAL(1, fmt.Sprintf("1 1 %s %08b", sliceType, order%256))
}

func nalSyntax(s syntax, aggregate []byte, fragment func(nal []byte, flags byte) []byte) syntax {
	s.single = func(units ...[]byte) [][]byte { return units }
	s.aggregate = func(units ...[]byte) [][]byte {
		b := slices.Clone(aggregate)
		for _, u := range units {
			b = append(binary.BigEndian.AppendUint16(b, uint16(len(u))), u...)
		}
		return [][]byte{b}
	}
	s.fragmented = func(units ...[]byte) (payloads [][]byte) {
		for _, u := range units {
			body := u[len(aggregate):]
			payloads = append(payloads, append(fragment(u, 0x80), body[:len(body)/2]...), append(fragment(u, 0x40), body[len(body)/2:]...))
		}
		return payloads
	}
	return s
}

func h264Syntax() syntax {
	return nalSyntax(syntax{
		codec: "H264", sets: [][]byte{[]byte("\x67\x42\xc0\x1f\xda\x01\x40\x16\xe4"), []byte("\x68\xce\x3c\x80")},
		delimiter: []byte("\x09\xf0"), sei: []byte("\x06\x05\x01x\x80"), filler: []byte("\x0c\xff\x80"),
		key: []byte("\x65\x88\x84"), delta: []byte("\x41\x9a\x02"),
	}, []byte{24}, func(nal []byte, flags byte) []byte { return []byte{nal[0]&0x60 | 28, flags | nal[0]&0x1f} })
}

func h265Syntax() syntax {
	// One sub-layer, any profile, id 0, 4:2:0, 63x63 without cropping, 8 bits, 8 bits of order count.
	sps := "0000 000 1" + strings.Repeat("01", 48) + "1 010 0000001000000 0000001000000 0 1 1 00101"
	return nalSyntax(syntax{
		codec: "H265", sets: [][]byte{h265NAL(32, "0000 1100 0000 0001"), h265NAL(33, sps), h265NAL(34, "1 1 0 0 000 0 0000 0001")},
		delimiter: h265NAL(35, "010"), sei: h265NAL(39, "00000101 00000001"), filler: h265NAL(40, "10000100 00000001"),
		key: h265NAL(19, "1 0 1 011 0101 0101"), delta: h265NAL(1, "0 1 0101 0101 0101"),
	}, []byte{48 << 1, 1}, func(nal []byte, flags byte) []byte { return []byte{49 << 1, 1, flags | nal[0]>>1} })
}

func av1Syntax() syntax {
	// Profile 0, one operating point, 64x64, no optional tools, 8 bits.
	sequence := append([]byte{1 << 3}, bits("000 0 0 0 0 00000 000000000000 00000 0101 0101 111111 111111 0 000 0000 0 1 1 000 0 0 0 0 00 0 0")...)
	const z, y, one, n = 0x80, 0x40, 0x10, 0x08
	first := func(u []byte) byte { // senders set N for every sequence header
		return map[bool]byte{true: n}[bytes.Equal(u, sequence)]
	}
	return syntax{
		codec: "AV1", sets: [][]byte{sequence},
		delimiter: []byte{2<<3 | 2, 0}, sei: []byte{5 << 3, 4, 1}, filler: []byte{15 << 3, 1, 1},
		key: []byte{6 << 3, 0x10, 1}, delta: []byte{6 << 3, 0x30, 1},
		single: func(units ...[]byte) (payloads [][]byte) {
			for _, u := range units {
				payloads = append(payloads, append([]byte{one | first(u)}, u...))
			}
			return payloads
		},
		aggregate: func(units ...[]byte) [][]byte {
			b := []byte{0}
			for _, u := range units {
				b[0] |= first(u)
				b = append(binary.AppendUvarint(b, uint64(len(u))), u...)
			}
			return [][]byte{b}
		},
		fragmented: func(units ...[]byte) (payloads [][]byte) {
			for _, u := range units {
				payloads = append(payloads, append([]byte{y | one | first(u)}, u[:len(u)/2]...), append([]byte{z | one}, u[len(u)/2:]...))
			}
			return payloads
		},
	}
}

// withHeaders returns the units of a picture with a delimiter, parameter sets and SEI
// before it.
func (s syntax) withHeaders(picture []byte) [][]byte {
	return slices.Concat([][]byte{s.delimiter}, s.sets, [][]byte{s.sei, picture})
}

// eachSyntax runs a test for every codec that has packets without picture data.
func eachSyntax(t *testing.T, test func(t *testing.T, s syntax)) {
	t.Helper()
	for _, s := range []syntax{h264Syntax(), h265Syntax(), av1Syntax()} {
		t.Run(s.codec, func(t *testing.T) { test(t, s) })
	}
}
