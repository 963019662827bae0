package whep_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/endpointtest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
)

const hangGuard = testwait.HangGuard

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node serves an Endpoint with its rooms and sessions on loopback.
type node struct {
	*endpointtest.Server
	endpoint *whep.Endpoint
}

func newNode(t *testing.T) *node {
	t.Helper()
	return newNodeWith(t, sfu.DefaultConfig())
}

func newNodeWith(t *testing.T, cfg sfu.Config) *node {
	t.Helper()
	s := endpointtest.NewServer(t, cfg)
	n := &node{s, &whep.Endpoint{Rooms: s.Rooms, Sessions: s.Sessions}}
	n.Handle("POST /whep/{room}", func(w http.ResponseWriter, r *http.Request) error {
		return n.endpoint.Post(w, r, session.Labels{Room: r.PathValue("room")})
	})
	n.Handle("GET /s/{id}/events", func(w http.ResponseWriter, r *http.Request) error {
		events, err := n.endpoint.Events(r.PathValue("id"))
		if err != nil {
			return err
		}
		return events.Get(w, r)
	})
	return n
}

// source is a publisher's track that sends keyframes.
type source struct {
	ended   chan struct{}
	seq     uint16
	payload string // if not empty, it replaces the default
}

func (s *source) Read(b []byte) (int, error) {
	select {
	case <-s.ended:
		return 0, io.EOF
	case <-time.After(10 * time.Millisecond):
	}
	s.seq++
	p := rtp.Packet{
		Version: 2, PayloadType: 96, SequenceNumber: s.seq, Timestamp: uint32(s.seq) * 900, SSRC: 7, Marker: true,
		Payload: []byte("\x10\x00\x00\x00\x9d\x01\x2akey"), // only the header is a valid VP8 keyframe
	}
	if s.payload != "" {
		p.Payload = []byte(s.payload)
	}
	return p.MarshalTo(b)
}

func (*source) WriteRTCP([]rtcp.Packet) error { return nil }

// publish publishes VP8 in the room "demo" until the test ends or end is called.
func (n *node) publish(t *testing.T) (end func()) {
	t.Helper()
	claim, err := n.Rooms.Publish("demo", "", sfu.ClaimConfig{Session: "s"})
	if err != nil {
		t.Fatal(err)
	}
	if err := claim.Start(); err != nil {
		t.Fatal(err)
	}
	src := &source{ended: make(chan struct{})}
	_, err = claim.AddTrack(sfu.TrackConfig{
		Kind: "video", SSRC: 7, Codec: webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000},
	}, src)
	if err != nil {
		t.Fatal(err)
	}
	end = sync.OnceFunc(func() { close(src.ended); claim.Close() })
	t.Cleanup(end)
	testwait.Eventually(t, "the room to be live", func() bool {
		info, err := n.Rooms.Info("demo")
		return err == nil && info.Live
	})
	return end
}

// viewer is a PeerConnection that receives audio and video.
type viewer struct {
	pc      *webrtc.PeerConnection
	packets chan *rtp.Packet
}

func newViewer(t *testing.T) *viewer {
	t.Helper()
	pc := endpointtest.NewPeerConnection(t)
	for _, kind := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
		_, err := pc.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		if err != nil {
			t.Fatal(err)
		}
	}
	v := &viewer{pc: pc, packets: make(chan *rtp.Packet, 16)}
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for {
			p, _, err := track.ReadRTP()
			if err != nil {
				return
			}
			select {
			case v.packets <- p:
			default:
			}
		}
	})
	return v
}

// waitPlaying waits for five new packets.
func (v *viewer) waitPlaying(t *testing.T) {
	t.Helper()
	for len(v.packets) > 0 {
		<-v.packets
	}
	limit := time.After(hangGuard)
	for range 5 {
		select {
		case p := <-v.packets:
			if !strings.HasSuffix(string(p.Payload), "key") {
				t.Errorf("got %v", p)
			}
		case <-limit:
			t.Fatal("no media")
		}
	}
}

func (n *node) play(t *testing.T) (*viewer, *whep.ClientSession, error) {
	t.Helper()
	v := newViewer(t)
	s, err := n.playInto(t, v)
	return v, s, err
}

func (n *node) playInto(t *testing.T, v *viewer) (*whep.ClientSession, error) {
	t.Helper()
	c := whep.Client{URL: n.URL + "/whep/demo", HTTP: n.Client}
	return c.Play(t.Context(), v.pc)
}

func (n *node) waitEmpty(t *testing.T) {
	t.Helper()
	testwait.Eventually(t, "all sessions to end", func() bool {
		return len(n.Sessions.List()) == 0 && n.Rooms.Stats().Subscriptions == 0
	})
}

func TestPlay(t *testing.T) {
	n := newNode(t)
	n.publish(t)
	v, s, err := n.play(t)
	if err != nil {
		t.Fatal(err)
	}
	v.waitPlaying(t)
	if err := s.Restart(t.Context()); err != nil {
		t.Fatalf("restart: %v", err)
	}
	v.waitPlaying(t)
	if err := s.Close(t.Context()); err != nil {
		t.Errorf("close: %v", err)
	}
	n.waitEmpty(t)
	testwait.Eventually(t, "close_notify", func() bool { return v.pc.ConnectionState() == webrtc.PeerConnectionStateClosed })
}

func TestPlayWithRejectedSection(t *testing.T) {
	n := newNode(t)
	n.publish(t)
	v := newViewer(t)
	_, err := v.pc.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.playInto(t, v); err != nil {
		t.Fatal(err)
	}
	v.waitPlaying(t)
}

// A waiting viewer starts to play when the publisher arrives.
func TestViewerFirst(t *testing.T) {
	n := newNode(t)
	if _, err := n.Rooms.Create("demo", sfu.Settings{Wait: true}); err != nil {
		t.Fatal(err)
	}
	v, _, err := n.play(t)
	if err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "the viewer to be live", func() bool {
		l := n.Sessions.List()
		return len(l) == 1 && l[0].Info().State == "live"
	})
	n.publish(t)
	v.waitPlaying(t)
}

func TestViewerLeaves(t *testing.T) {
	n := newNode(t)
	n.publish(t)
	v, _, err := n.play(t)
	if err != nil {
		t.Fatal(err)
	}
	v.waitPlaying(t)
	if err := v.pc.Close(); err != nil {
		t.Fatal(err)
	}
	n.waitEmpty(t)
}

func TestRoomDeleted(t *testing.T) {
	n := newNode(t)
	n.publish(t)
	v, _, err := n.play(t)
	if err != nil {
		t.Fatal(err)
	}
	v.waitPlaying(t)
	if err := n.Rooms.Delete("demo"); err != nil {
		t.Fatal(err)
	}
	n.waitEmpty(t)
	testwait.Eventually(t, "close_notify", func() bool { return v.pc.ConnectionState() == webrtc.PeerConnectionStateClosed })
}

// A refused offer leaves neither a session nor a subscription behind.
func TestRefused(t *testing.T) {
	n := newNode(t)
	if _, _, err := n.play(t); err == nil {
		t.Error("playing a missing room succeeded")
	}
	if err := <-n.Failed; !errors.Is(err, sfu.ErrRoomNotFound) && !errors.Is(err, sfu.ErrNotLive) {
		t.Errorf("got %v", err)
	}
	n.publish(t)
	v := newViewer(t)
	offer, err := v.pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, mediaType, body string
		want                  error
		problem               string
	}{
		{"media type", "text/plain", offer.SDP, session.ErrMediaType, ""},
		{"not SDP", "application/sdp", "hello", nil, negotiate.ProblemMalformed},
		{"publisher's offer", "application/sdp", strings.ReplaceAll(offer.SDP, "a=recvonly", "a=sendonly"), nil, negotiate.ProblemDirection},
		{"no codec", "application/sdp", strings.ReplaceAll(offer.SDP, "a=rtpmap:", "a=x:"), nil, negotiate.ProblemNoCommonCodec},
	} {
		t.Run(c.name, func(t *testing.T) {
			body := c.body
			if c.name == "no codec" { // also remove the static payload types, which need no rtpmap
				body = strings.NewReplacer(" 9 0 8\r\n", "\r\n").Replace(body)
			}
			request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/whep/demo", strings.NewReader(body))
			request.Header.Set("Content-Type", c.mediaType)
			response := httptest.NewRecorder()
			err := n.endpoint.Post(response, request, session.Labels{Room: "demo"})
			var offer *negotiate.OfferError
			switch {
			case c.want != nil && !errors.Is(err, c.want):
				t.Errorf("got %v, want %v", err, c.want)
			case c.want == nil && (!errors.As(err, &offer) || offer.Problem != c.problem):
				t.Errorf("got %v, want %s", err, c.problem)
			}
			if response.Body.Len() > 0 {
				t.Errorf("wrote %q besides the error", response.Body)
			}
			if len(n.Sessions.List()) > 0 || n.Rooms.Stats().Subscriptions > 0 {
				t.Error("a session or a subscription was left behind")
			}
		})
	}
}
