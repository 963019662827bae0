package whipclient

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
)

// spliceFixture is a video track that records the delivered packets. Each test frame has two
// packets.
type spliceFixture struct {
	splicedTrack
	got []*rtp.Packet
}

func newSpliceFixture() *spliceFixture {
	s := &spliceFixture{kind: webrtc.RTPCodecTypeVideo, clock: 90000}
	s.read = func(_ *webrtc.TrackRemote, p *rtp.Packet) { s.got = append(s.got, p) }
	return s
}

// framePackets returns the packets of frame n in a session with the given first sequence
// number and timestamp offset.
func framePackets(n int, seq uint16, ahead uint32) []arrival {
	var list []arrival
	for i := range 2 {
		list = append(list, arrival{packet: &rtp.Packet{
			SequenceNumber: seq + uint16(2*n+i), Timestamp: uint32(n)*3000 + ahead, Marker: i == 1,
			Payload: []byte{byte(n), byte(i)},
		}})
	}
	return list
}

func (s *spliceFixture) old(n int, offset uint32) {
	for _, a := range framePackets(n, 65530, 7) {
		if s.readCurrent(a) {
			s.trySwitch(offset, false)
		}
	}
}

func (s *spliceFixture) new(n int, ahead uint32, force bool) {
	for _, a := range framePackets(n, 100, ahead) {
		s.readNext(a)
		if force {
			s.trySwitch(7-ahead, true)
		}
	}
}

// check verifies that each frame was delivered once, with continuous sequence numbers
// and timestamps.
func (s *spliceFixture) check(t *testing.T, frames int) {
	t.Helper()
	if len(s.got) != 2*frames {
		t.Fatalf("got %d packets, want %d", len(s.got), 2*frames)
	}
	for i, p := range s.got {
		if int(p.Payload[0]) != i/2 || int(p.Payload[1]) != i%2 || p.SequenceNumber != s.got[0].SequenceNumber+uint16(i) ||
			p.Timestamp != uint32(i/2)*3000+7 {
			t.Errorf("packet %d: got unexpected header %v for frame %d", i, p.Header, p.Payload[0])
		}
	}
}

// The track switches at a frame that both sessions have, whether the next session
// starts ahead or behind, and whatever its timestamp offset.
func TestSplice(t *testing.T) {
	for name, ahead := range map[string]uint32{"the publisher's timestamps": 0, "others": 1 << 31} {
		t.Run(name, func(t *testing.T) {
			s := newSpliceFixture()
			offset := 7 - ahead
			for n := range 5 {
				s.old(n, offset)
			}
			for n := 2; n < 5; n++ {
				s.new(n, ahead, false)
			}
			if s.cut != nil {
				t.Fatal("switched in the middle of a frame")
			}
			s.old(5, offset) // the next session is behind
			s.new(5, ahead, false)
			s.new(6, ahead, false)
			s.old(6, offset)
			if s.cut == nil {
				t.Fatal("the track did not switch")
			}
			s.new(7, ahead, false)
			s.old(7, offset)
			s.finishSwitch()
			for _, a := range framePackets(8, 100, ahead) {
				s.readCurrent(a)
			}
			s.check(t, 9)
		})
	}
}

// After the old session is lost, the new one supplies the missing frames.
func TestSpliceAfterLoss(t *testing.T) {
	s := newSpliceFixture()
	for n := range 3 {
		s.old(n, 7)
	}
	for n := 1; n < 7; n++ {
		s.new(n, 0, true)
	}
	s.check(t, 7)
}

// Unrelated timestamps do not delay the switch.
func TestSpliceDifferentSource(t *testing.T) {
	s := newSpliceFixture()
	s.old(0, 7)
	s.new(0, 1<<30, false)
	s.old(1, 7)
	if len(s.got) != 6 || s.cut == nil || int32(s.got[4].Timestamp-s.got[3].Timestamp) <= 0 || s.got[4].SequenceNumber != s.got[3].SequenceNumber+1 {
		t.Errorf("got %v", s.got)
	}
}

func TestMoveResolve(t *testing.T) {
	for _, tc := range []struct{ from, to, want string }{
		{"https://a/whep/r", "", "https://a/whep/r"},
		{"https://a/whep/r", "https://b:8/whep/r?ticket=t", "https://b:8/whep/r?ticket=t"},
		{"http://a/whep/r", "http://b/whep/r", "http://b/whep/r"},
		{"https://a/whep/r", "http://b/whep/r", ""},
		{"https://a/whep/r", "file:///etc/passwd", ""},
		{"https://a/whep/r", "https:///x", ""},
		{"https://a/whep/r", "%zz", ""},
	} {
		if got, err := (move{URL: tc.to}).resolve(tc.from); got != tc.want || (err == nil) != (tc.want != "") {
			t.Errorf("from %s to %q: got %q, %v, want %q", tc.from, tc.to, got, err, tc.want)
		}
	}
}

func TestLinkTo(t *testing.T) {
	h := http.Header{"Link": {
		`<stun:x>; rel="ice-server", </s/1/layer>; rel="urn:ietf:params:whep:ext:core:layer"`,
		`<https://a/s/1/events>; events="reconnect"; rel="help ` + RelPublisherEvents + `"`,
	}}
	if got := linkTo(h, RelViewerEvents, RelPublisherEvents); got != "https://a/s/1/events" {
		t.Errorf("got %q", got)
	}
	if got := linkTo(h, RelViewerEvents); got != "" {
		t.Errorf("got %q, want none", got)
	}
}

// FuzzParseEvents checks that any event stream can be parsed, and that a reconnect event
// never leads away from HTTPS.
func FuzzParseEvents(f *testing.F) {
	f.Add("retry: 2000\n\nid: 1\nevent: reconnect\ndata: {\"url\":\"https://b/whep/r\",\"rtp_offset\":7}\n\n:\n\n")
	f.Add("event: reconnect\r\ndata: {\"url\":7}\r\n\r\nevent\ndata\n\n")
	f.Fuzz(func(t *testing.T, text string) {
		last := ""
		parseEvents(strings.NewReader(text), &last, func(m move) {
			to, err := m.resolve("https://a/whep/r")
			if err == nil && !strings.HasPrefix(to, "https://") {
				t.Errorf("got URL %q, want HTTPS", to)
			}
		})
	})
}

func TestParseEvents(t *testing.T) {
	var got []move
	last := ""
	parseEvents(strings.NewReader("id: 4\nevent: reconnect\ndata: {\"url\":\"u\",\"rtp_offset\":7,\"new\":1}\n\n: x\n\nevent: active\ndata: {}\n\nevent: reconnect\ndata: {}\n"),
		&last, func(m move) { got = append(got, m) })
	if want := []move{{URL: "u", Video: 7}}; !slices.Equal(got, want) || last != "4" {
		t.Errorf("got %+v up to %q, want %+v", got, last, want)
	}
}
