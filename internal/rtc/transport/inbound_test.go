package transport

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// recorder is an inboundOwner that records its calls.
type recorder struct {
	tracks []*IncomingTrack
	reject bool
}

func (r *recorder) track(t *IncomingTrack) bool {
	if !r.reject {
		r.tracks = append(r.tracks, t)
	}
	return !r.reject
}

func (r *recorder) feedback([]rtcp.Packet) error { return nil }

// videoInbound returns an inbound for VP8 with payload type 96 and RTX type 97.
func videoInbound(layers ...inboundLayer) (*inbound, *recorder) {
	var s inboundSection
	for _, l := range layers {
		s.layers = append(s.layers, &l)
	}
	s.kind = "video"
	s.codec = negotiate.Codec{
		PayloadType: 96, RTXPayloadType: 97,
		MimeType: webrtc.MimeTypeVP8, ClockRate: 90000,
	}
	s.extensions = make(map[uint8]packet.ExtensionKind)
	r := &recorder{}
	in := newInbound(r, []*inboundSection{&s})
	in.setExtensions([][]negotiate.Extension{{
		{ID: 3, Kind: packet.ExtensionTransportCC},
		{ID: 4, Kind: negotiate.ExtensionRID},
		{ID: 5, Kind: negotiate.ExtensionRepairedRID},
	}}, true)
	return in, r
}

// receive passes an unencrypted packet to handleRTP, and checks that announces predicts
// every new track.
func (in *inbound) receive(p []byte, now time.Time) {
	var h rtp.Header
	n, err := h.Unmarshal(p)
	if err != nil {
		return
	}
	r := in.owner.(*recorder)
	before, predicted := len(r.tracks), in.announces(&h)
	in.handleRTP(p, &h, n, now)
	if len(r.tracks) != before && !predicted {
		panic("a track was announced unexpectedly")
	}
}

func packetOf(tb testing.TB, h rtp.Header, payload string) []byte {
	tb.Helper()
	h.Version = 2
	b, err := (&rtp.Packet{Header: h, Payload: []byte(payload)}).Marshal()
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

// next returns the next queued packet of a track and its payload, which is "" if there
// is none.
func next(tb testing.TB, track *IncomingTrack) (rtp.Packet, string) {
	tb.Helper()
	if track.packets.Count() == 0 {
		return rtp.Packet{}, ""
	}
	b := make([]byte, maxPacket)
	n, err := track.Read(b)
	if err != nil {
		tb.Fatal(err)
	}
	var p rtp.Packet
	if err := p.Unmarshal(b[:n]); err != nil {
		tb.Fatal(err)
	}
	return p, string(p.Payload)
}

func TestInboundRepair(t *testing.T) {
	padded := func(b []byte, n int) []byte {
		b[0] |= 0x20
		return append(append(b, bytes.Repeat([]byte{0}, n-1)...), byte(n))
	}
	extended := rtp.Header{PayloadType: 97, SequenceNumber: 9, SSRC: 2, Timestamp: 5, Marker: true}
	if err := extended.SetExtension(3, []byte{0, 1}); err != nil {
		t.Fatal(err)
	}
	plain := rtp.Header{PayloadType: 97, SequenceNumber: 9, SSRC: 2, Timestamp: 5}
	for _, c := range []struct {
		name   string
		layer  inboundLayer
		packet []byte
		want   string
	}{
		{"announced", inboundLayer{ssrc: 1, rtxSSRC: 2}, packetOf(t, plain, "\x12\x34again"), "again"},
		{"not announced", inboundLayer{}, packetOf(t, plain, "\x12\x34again"), "again"},
		{"with an extension", inboundLayer{}, packetOf(t, extended, "\x12\x34again"), "again"},
		{"padded", inboundLayer{}, padded(packetOf(t, plain, "\x12\x34again"), 7), "again"},
		{"wrong RTX SSRC", inboundLayer{ssrc: 1, rtxSSRC: 3}, packetOf(t, plain, "\x12\x34again"), ""},
		{"without a number", inboundLayer{}, packetOf(t, plain, "\x12"), ""},
		{"empty", inboundLayer{}, packetOf(t, plain, ""), ""},
		{"padding alone", inboundLayer{}, padded(packetOf(t, plain, ""), 100), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			in, r := videoInbound(c.layer)
			in.receive(packetOf(t, rtp.Header{PayloadType: 96, SequenceNumber: 1, SSRC: 1}, "first"), time.Now())
			if _, got := next(t, r.tracks[0]); got != "first" {
				t.Fatalf("got %q", got)
			}
			in.receive(c.packet, time.Now())
			p, got := next(t, r.tracks[0])
			if got != c.want {
				t.Fatalf("got %q, want %q", got, c.want)
			}
			if got != "" && (p.SequenceNumber != 0x1234 || p.PayloadType != 96 || p.SSRC != 1 || p.Timestamp != 5 || p.Padding) {
				t.Errorf("got %v", p.Header)
			}
		})
	}
}

func TestInboundDrops(t *testing.T) {
	in, r := videoInbound(inboundLayer{ssrc: 1})
	for _, b := range [][]byte{
		nil,
		{0x80},
		packetOf(t, rtp.Header{PayloadType: 96, SSRC: 5}, "another SSRC"),
		packetOf(t, rtp.Header{PayloadType: 100, SSRC: 1}, "another payload type"),
		packetOf(t, rtp.Header{PayloadType: 97, SSRC: 2}, "\x00\x01repair before anything"),
		packetOf(t, rtp.Header{PayloadType: 96, SSRC: 0}, "a probe"),
		packetOf(t, rtp.Header{PayloadType: 96, SSRC: 1}, string(make([]byte, maxPacket))),
	} {
		in.receive(b, time.Now())
	}
	if len(r.tracks) != 0 {
		t.Errorf("got %d tracks, want none", len(r.tracks))
	}
}

// A publisher that announced no SSRC may change it a limited number of times.
func TestInboundChangeOfSSRC(t *testing.T) {
	in, r := videoInbound(inboundLayer{})
	for ssrc := range uint32(100) {
		in.receive(packetOf(t, rtp.Header{PayloadType: 96, SSRC: ssrc + 1}, "x"), time.Now())
	}
	if len(r.tracks) != maxRestarts {
		t.Fatalf("got %d tracks, want %d", len(r.tracks), maxRestarts)
	}
	for i, track := range r.tracks[:maxRestarts-1] {
		_, _ = next(t, track)
		if _, err := track.Read(make([]byte, maxPacket)); !errors.Is(err, io.EOF) {
			t.Errorf("track %d: got %v, want EOF", i, err)
		}
	}
	in.close()
	_, _ = next(t, r.tracks[maxRestarts-1])
	if _, err := r.tracks[maxRestarts-1].Read(make([]byte, maxPacket)); !errors.Is(err, io.EOF) {
		t.Errorf("after close: got %v, want EOF", err)
	}
}

// Two sections cannot use the same SSRC, because close could then end only one of their
// tracks.
func TestInboundOneSSRCInTwoSections(t *testing.T) {
	in, r := videoInbound(inboundLayer{})
	audio := &inboundSection{
		kind: "audio", layers: []*inboundLayer{{}},
		codec: negotiate.Codec{PayloadType: 111, RTPCodecCapability: webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000}},
	}
	in.formats[111] = format{section: audio}
	in.receive(packetOf(t, rtp.Header{PayloadType: 96, SSRC: 1}, "video"), time.Now())
	in.receive(packetOf(t, rtp.Header{PayloadType: 111, SSRC: 1}, "audio"), time.Now())
	if len(r.tracks) != 1 || in.lastUnmatchedAt().IsZero() {
		t.Errorf("got %d tracks and last unmatched packet at %v, want one track and an unmatched packet", len(r.tracks), in.lastUnmatchedAt())
	}
	in.receive(packetOf(t, rtp.Header{PayloadType: 111, SSRC: 2}, "audio"), time.Now())
	if len(r.tracks) != 2 {
		t.Fatalf("got %d tracks, want two with different SSRCs", len(r.tracks))
	}
	in.close()
	for _, track := range r.tracks {
		_, _ = next(t, track)
		if _, err := track.Read(make([]byte, maxPacket)); !errors.Is(err, io.EOF) {
			t.Errorf("%s track after close: got %v, want EOF", track.Kind, err)
		}
	}
}

func TestInboundRejectedTrack(t *testing.T) {
	in, r := videoInbound(inboundLayer{})
	r.reject = true
	in.receive(packetOf(t, rtp.Header{PayloadType: 96, SSRC: 1}, "x"), time.Now())
	if in.report(1, time.Now()) != nil {
		t.Error("got a report for a rejected track")
	}
}

func TestInboundControl(t *testing.T) {
	in, r := videoInbound(inboundLayer{})
	now := time.Now()
	in.receive(packetOf(t, rtp.Header{PayloadType: 96, SequenceNumber: 7, SSRC: 1}, "x"), now)
	var ntp uint64
	r.tracks[0].OnSenderReport = func(n uint64, _ uint32, _ time.Time) { ntp = n }
	for _, ssrc := range []uint32{1, 2} {
		b, err := (&rtcp.SenderReport{SSRC: ssrc, NTPTime: 0x1122334455667788 + uint64(ssrc), RTPTime: 3}).Marshal()
		if err != nil {
			t.Fatal(err)
		}
		in.handleRTCP(b, now)
	}
	in.handleRTCP([]byte{1, 2, 3}, now)
	if ntp != 0x1122334455667789 {
		t.Errorf("got NTP time %x, want that of SSRC 1", ntp)
	}
	packets := in.report(42, now.Add(time.Second))
	if len(packets) != 1 {
		t.Fatalf("got reports %v, want one", packets)
	}
	got, ok := packets[0].(*rtcp.ReceiverReport)
	if !ok || got.SSRC != 42 || len(got.Reports) != 1 || got.Reports[0].LastSenderReport != 0x33445566 ||
		got.Reports[0].Delay != 65536 || got.Reports[0].LastSequenceNumber != 7 {
		t.Errorf("got %v", packets[0])
	}
}

func TestReception(t *testing.T) {
	r := reception{ssrc: 1, clockRate: 90000}
	now := time.Now()
	if _, ok := r.report(now); ok {
		t.Error("got a report before any packet")
	}
	packet := func(seq uint16) {
		now = now.Add(10 * time.Millisecond)
		r.packet(seq, uint32(seq)*900, now)
	}
	check := func(name string, fraction uint8, lost, highest uint32) {
		t.Helper()
		b, ok := r.report(now)
		if !ok || b.FractionLost != fraction || b.TotalLost != lost || b.LastSequenceNumber != highest {
			t.Errorf("%s: got %+v, want %d/256, %d, %d", name, b, fraction, lost, highest)
		}
	}
	for seq := uint16(65530); seq != 6; seq++ {
		if seq != 65533 && seq != 2 && seq != 3 {
			packet(seq)
		}
	}
	check("loss over the wrap", 64, 3, 65536+5)
	packet(2)
	check("late", 0, 2, 65536+5)
	packet(30000)
	check("restart", 0, 0, 30000)
	packet(30000)
	check("duplicate", 0, 0, 30000)
}

func TestReceptionJitter(t *testing.T) {
	r := reception{ssrc: 1, clockRate: 90000}
	now := time.Unix(1000, 0)
	for i := range 400 {
		// Every second packet 10 ms late: the mean deviation is 10 ms.
		r.packet(uint16(i), uint32(i)*1800, now.Add(time.Duration(i)*20*time.Millisecond+time.Duration(i%2)*10*time.Millisecond))
	}
	if b, _ := r.report(now); b.Jitter < 890 || b.Jitter > 910 {
		t.Errorf("got jitter %d, want 900", b.Jitter)
	}
}

// A packet is copied into the track's buffer without allocating.
func TestInboundAllocations(t *testing.T) {
	in, r := videoInbound(inboundLayer{})
	h := rtp.Header{Version: 2, PayloadType: 96, SSRC: 1, SequenceNumber: 1}
	b := packetOf(t, h, string(make([]byte, 1200)))
	out := make([]byte, maxPacket)
	now := time.Now()
	run := func() {
		in.handleRTP(b, &h, 12, now)
		if _, err := r.tracks[0].Read(out); err != nil {
			t.Fatal(err)
		}
	}
	run()
	if n := testing.AllocsPerRun(100, run); n > 0 {
		t.Errorf("got %v allocations a packet, want 0", n)
	}
}

func FuzzInbound(f *testing.F) {
	f.Add(packetOf(f, rtp.Header{PayloadType: 96, SSRC: 1, SequenceNumber: 3}, "media"), false, false)
	f.Add(packetOf(f, rtp.Header{PayloadType: 97, SSRC: 2, SequenceNumber: 3}, "\x00\x03again"), false, false)
	sr, err := (&rtcp.SenderReport{SSRC: 1, NTPTime: 2}).Marshal()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(sr, true, false)
	f.Add(layerPacket(f, rtp.Header{PayloadType: 97, SSRC: 2, SequenceNumber: 3}, 5, "h", "\x00\x02again"), false, true)
	f.Add(layerPacket(f, rtp.Header{PayloadType: 96, SSRC: 3, SequenceNumber: 3}, 4, "l", "media"), false, true)
	f.Fuzz(func(t *testing.T, b []byte, control, layers bool) {
		in, r := videoInbound(inboundLayer{})
		if layers {
			in, r = videoInbound(inboundLayer{rid: "h"}, inboundLayer{rid: "l"})
		}
		in.receive(layerPacket(t, rtp.Header{PayloadType: 96, SSRC: 1, SequenceNumber: 2}, 4, "h", "first"), time.Now())
		if control {
			in.handleRTCP(b, time.Now())
		} else {
			in.receive(b, time.Now())
		}
		in.twccFeedback()
		in.report(1, time.Now())
		for _, track := range r.tracks {
			for track.packets.Count() > 0 {
				if p, _ := next(t, track); p.PayloadType != 96 || p.SSRC != track.SSRC {
					t.Errorf("got %v in the track %d", p.Header, track.SSRC)
				}
			}
		}
	})
}
