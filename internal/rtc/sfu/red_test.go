package sfu

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

var testRED = RED{PayloadType: 63, Opus: 96}

// marshalRED takes blocks newest first.
func marshalRED(primary []byte, blocks []packet.Block) []byte {
	var head, data []byte
	for _, b := range slices.Backward(blocks) {
		head = binary.BigEndian.AppendUint32(head, uint32(0x80|testRED.Opus)<<24|b.Age<<10|uint32(len(b.Payload)))
		data = append(data, b.Payload...)
	}
	return slices.Concat(head, []byte{testRED.Opus}, data, primary)
}

func redDatagram(n int, payload []byte) []byte {
	b := datagram(uint16(n), uint32(n)*960, payload)
	b[1] = testRED.PayloadType
	return b
}

// parseREDWord builds a datagram from a short notation: "3" is packet 3 as plain Opus,
// "3+2" is RED that repeats 2, and "3=" is RED with the bytes that follow. Each payload
// is its packet's number.
func parseREDWord(word string) []byte {
	number := func(s string) int { n, _ := strconv.Atoi(s); return n }
	if n, raw, ok := strings.Cut(word, "="); ok {
		return redDatagram(number(n), []byte(raw))
	}
	parts := strings.Split(word, "+")
	n := number(parts[0])
	if len(parts) == 1 {
		return datagram(uint16(n), uint32(n)*960, []byte(word))
	}
	var blocks []packet.Block
	for _, part := range parts[1:] {
		blocks = append(blocks, packet.Block{Age: uint32(n-number(part)) * 960, Payload: []byte(part)})
	}
	return redDatagram(n, marshalRED([]byte(parts[0]), blocks))
}

// redTrack returns a RED track with a silent source; the test calls receive directly.
func redTrack(t *testing.T) (*Rooms, *Track, *viewer) {
	t.Helper()
	rs := newRooms(t, DefaultConfig())
	p := live(t, rs, "room", "main", ClaimConfig{})
	track, err := p.AddTrack(TrackConfig{Kind: "audio", Codec: opus, SSRC: 8, RED: testRED}, newSource(t))
	if err != nil {
		t.Fatal(err)
	}
	v := &viewer{}
	t.Cleanup(track.Feed(v, 0))
	return rs, track, v
}

func TestRED(t *testing.T) {
	for _, c := range []struct{ name, in, want string }{
		{"nothing lost", "1+0 2+1 3+2", "1 2+1 3+2"},
		{"plain in between", "1 2+1 3 4+3 5=\x605", "1 2+1 3 4+3 5"},
		{"one lost", "1 3+2", "1 2+1 3+2"},
		{"two lost", "1 4+3+2", "1 2+1 3+2+1 4+3+2"},
		{"more lost than repeated", "1 4+3", "1 3 4+3"},
		{"recovered packet arrives late", "1 3+2 2+1", "1 2+1 3+2"},
		{"recovered from a late packet", "1 4 3+2", "1 4 2+1 3+2"},
		{"wrap", "65534 65536+65535", "65534 65535+65534 65536+65535"},
		{"many blocks", "1 7+6+5+4+3+2", "1 3 4+3 5+4+3 6+5+4+3 7+6+5+4+3"},
		{"block of another packet", "1 3+1 5+5", "1 3 5"},
		{"block of another codec", "1 3=\x80\x0f\x00\x01\x6023", "1 3"},
		{"primary of another codec", "1 2=\x002 3", "1  3"},
		{"padding", "1 2= 3+1", "1  3"},
		{"truncated", "1 2=\xe0\x0f\x00\x09\x60x 3+2 4=\xe0", "1 2+1 3+2"},
		{"sequence restart", "1 9000+8999 9001+9000", "9000 9001+9000"},
		{"muted", "1 mute 2+1 unmute 3+2+1 4+3+2", "3 4+3"},
		{"lost while muted", "1 mute 2+1 unmute 5+4+3 6+5+4 8+7", "5 6+5 7+6 8+7"},
	} {
		t.Run(c.name, func(t *testing.T) {
			rs, track, v := redTrack(t)
			for word := range strings.SplitSeq(c.in, " ") {
				if !strings.HasSuffix(word, "mute") {
					track.receive(parseREDWord(word), time.Now())
				} else if _, err := rs.Mute("room", "main", Muted{Audio: word == "mute"}); err != nil {
					t.Fatal(err)
				}
			}
			var words []string
			for _, p := range v.packets() {
				parts := []string{string(p.Payload)}
				if n := p.Timestamp / 960; uint16(n) != uint16(p.Seq) || parts[0] != "" && parts[0] != fmt.Sprint(n) {
					t.Errorf("got %q as packet %d at %d", p.Payload, uint16(p.Seq), p.Timestamp)
				}
				for i, b := range p.Redundant {
					parts = append(parts, string(b.Payload))
					if want := uint32(i+1) * 960; b.Age != want {
						t.Errorf("%q: got the age %d, want %d", parts, b.Age, want)
					}
				}
				words = append(words, strings.Join(parts, "+"))
			}
			if got := strings.Join(words, " "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestREDAllocations(t *testing.T) {
	_, track, v := redTrack(t)
	b, n := parseREDWord("2+1"), 0
	got := testing.AllocsPerRun(500, func() {
		n += 2 // every other packet is lost
		binary.BigEndian.PutUint16(b[2:], uint16(n))
		binary.BigEndian.PutUint32(b[4:], uint32(n)*960)
		track.receive(b, time.Now())
	})
	if got != 0 || len(v.packets()) != n-1 {
		t.Errorf("got %v allocations a packet and %d packets, want 0 and %d", got, len(v.packets()), n-1)
	}
}

// FuzzRED checks that parsing round-trips and that no sequence number is forwarded
// twice.
func FuzzRED(f *testing.F) {
	f.Add(parseREDWord("7+6+5+4+3+2")[12:], uint16(7))
	f.Add([]byte("\xe0\xff\xff\xff\x60"), uint16(3))
	f.Add([]byte("\x80\x00\x00\x00\x80"), uint16(65535))
	f.Fuzz(func(t *testing.T, b []byte, n uint16) {
		if r, ok := parseRED(b, testRED.Opus); ok {
			first := marshalRED(r.primary, r.blocks[:r.n])
			again, ok := parseRED(first, testRED.Opus)
			if !ok || len(first) > len(b) || !slices.Equal(first, marshalRED(again.primary, again.blocks[:again.n])) {
				t.Fatalf("got %v, then %v", r, again)
			}
		}
		_, track, v := redTrack(t)
		for _, d := range [][]byte{parseREDWord("1"), redDatagram(int(n), b), redDatagram(int(n)+1, b), redDatagram(int(n)-1, b)} {
			track.receive(d, time.Now())
		}
		seen := map[uint64]bool{}
		for _, p := range v.packets() {
			if seen[p.Seq] || len(p.Redundant) > maxRedundant {
				t.Fatalf("got %d twice, or with too many blocks: %d", p.Seq, len(p.Redundant))
			}
			seen[p.Seq] = true
		}
	})
}
