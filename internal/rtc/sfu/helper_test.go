package sfu

import (
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"sync"
	"testing"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	feedbackAll = []webrtc.RTCPFeedback{{Type: "nack"}, {Type: "nack", Parameter: "pli"}, {Type: "ccm", Parameter: "fir"}}
	vp8         = webrtc.RTPCodecCapability{MimeType: "video/VP8", ClockRate: 90000, RTCPFeedback: feedbackAll}
	h264        = webrtc.RTPCodecCapability{MimeType: "video/H264", ClockRate: 90000, RTCPFeedback: feedbackAll}
	opus        = webrtc.RTPCodecCapability{MimeType: "audio/opus", ClockRate: 48000, Channels: 2}

	vp8Key   = []byte{0x10, 0x00, 0x01}
	vp8Delta = []byte{0x10, 0x01, 0x02}
)

func newRooms(t *testing.T, cfg Config) *Rooms {
	t.Helper()
	rs := NewRooms(cfg, nopLog())
	t.Cleanup(rs.Close)
	return rs
}

// source is a fake Source that reads packets from a channel.
type source struct {
	packets chan []byte
	done    chan struct{}
	close   func()

	mu   sync.Mutex
	rtcp []rtcp.Packet
}

func newSource(t testing.TB) *source {
	t.Helper()
	s := &source{packets: make(chan []byte), done: make(chan struct{})}
	s.close = sync.OnceFunc(func() { close(s.done) })
	t.Cleanup(s.close)
	return s
}

func (s *source) Read(b []byte) (int, error) {
	select {
	case p := <-s.packets:
		return copy(b, p), nil
	case <-s.done:
		return 0, io.EOF
	}
}

func (s *source) WriteRTCP(p []rtcp.Packet) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rtcp = append(s.rtcp, p...)
	return nil
}

func (s *source) sent() []rtcp.Packet {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]rtcp.Packet(nil), s.rtcp...)
}

// write passes a packet to the track and returns once the track has read it.
func (s *source) write(p []byte) {
	select {
	case s.packets <- p:
	case <-s.done:
	}
}

// sync returns once all earlier packets have been forwarded. It writes invalid packets,
// which the track reads only after those.
func (s *source) sync() { s.write(nil); s.write(nil) }

// datagram returns an RTP packet.
func datagram(seq uint16, timestamp uint32, payload []byte) []byte {
	b := make([]byte, 12, 12+len(payload))
	b[0], b[1] = 0x80, 96
	binary.BigEndian.PutUint16(b[2:], seq)
	binary.BigEndian.PutUint32(b[4:], timestamp)
	return append(b, payload...)
}

// viewer is an Output that records its packets.
type viewer struct {
	mu     sync.Mutex
	source packet.Source
	format packet.Format
	binds  int
	holds  int
	got    []*packet.Packet // since the last Bind, backlog included
	all    int
}

func (v *viewer) Bind(src packet.Source, f packet.Format, backlog []*packet.Packet) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.source, v.format = src, f
	v.got = append([]*packet.Packet(nil), backlog...)
	v.all += len(backlog)
	v.binds++
}

func (v *viewer) Join(src packet.Source, f packet.Format, packets []*packet.Packet) {
	v.Bind(src, f, packets)
}

func (v *viewer) Write(p *packet.Packet) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.source == nil {
		panic("written to after Unbind")
	}
	v.got = append(v.got, p)
	v.all++
}

func (v *viewer) Hold() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.holds++
}

func (v *viewer) Unbind(src packet.Source) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.source == src {
		v.source = nil
	}
}

func (v *viewer) bound() bool { return v.from() != nil }

// from returns the viewer's source, or nil.
func (v *viewer) from() packet.Source {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.source
}

// seqs returns the 16-bit sequence numbers received since the last Bind.
func (v *viewer) seqs() []uint16 {
	v.mu.Lock()
	defer v.mu.Unlock()
	var s []uint16
	for _, p := range v.got {
		s = append(s, uint16(p.Seq))
	}
	return s
}

func (v *viewer) packets() []*packet.Packet {
	v.mu.Lock()
	defer v.mu.Unlock()
	return append([]*packet.Packet(nil), v.got...)
}

func plays(mimeTypes ...string) func(webrtc.RTPCodecCapability) (packet.Format, bool) {
	return func(c webrtc.RTPCodecCapability) (packet.Format, bool) {
		for i, m := range mimeTypes {
			if m == c.MimeType {
				return packet.Format{PayloadType: uint8(96 + i), ClockRate: c.ClockRate}, true
			}
		}
		return packet.Format{}, false
	}
}

// play starts s with an audio and a video viewer.
func play(s *Subscription) (a, v *viewer) {
	a, v = &viewer{}, &viewer{}
	s.start([kinds]sink{
		{out: a, format: plays("audio/opus")},
		{out: v, format: plays("video/VP8", "video/H264")},
	})
	return a, v
}

// publisher is a claim with one video track.
type publisher struct {
	*Claim
	src   *source
	track *Track
	ended chan EndReason // receives the reason from Ended, after the source is closed
}

func publish(t *testing.T, rs *Rooms, room, name string, cfg ClaimConfig) *publisher {
	t.Helper()
	return publishCodec(t, rs, room, name, vp8, cfg)
}

func publishCodec(t *testing.T, rs *Rooms, room, name string, codec webrtc.RTPCodecCapability, cfg ClaimConfig) *publisher {
	t.Helper()
	p := &publisher{src: newSource(t), ended: make(chan EndReason, 1)}
	cfg.Ended = func(reason EndReason) { p.src.close(); p.ended <- reason }
	var err error
	p.Claim, err = rs.Publish(room, name, cfg)
	if err != nil {
		t.Fatalf("publish: %v", err)
	}
	t.Cleanup(p.Close)
	p.track, err = p.AddTrack(TrackConfig{Kind: "video", Codec: codec, SSRC: 7}, p.src)
	if err != nil {
		t.Fatalf("add track: %v", err)
	}
	return p
}

// leave closes the source and the claim, like a session that ends.
func (p *publisher) leave() {
	p.src.close()
	p.Close()
}

// live is like publish but also starts the claim and sends a keyframe.
func live(t *testing.T, rs *Rooms, room, name string, cfg ClaimConfig) *publisher {
	t.Helper()
	p := publish(t, rs, room, name, cfg)
	if err := p.Start(); err != nil {
		t.Fatalf("start: %v", err)
	}
	p.src.write(datagram(100, 1000, vp8Key))
	p.src.sync()
	return p
}

func wantErr(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func nopLog() *slog.Logger { return slog.New(slog.DiscardHandler) }
