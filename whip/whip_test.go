package whip_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/endpointtest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whip"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node serves an Endpoint with its rooms and sessions on loopback.
type node struct {
	*endpointtest.Server
	endpoint *whip.Endpoint
}

func newNode(t *testing.T) *node {
	t.Helper()
	s := endpointtest.NewServer(t, sfu.DefaultConfig())
	n := &node{s, &whip.Endpoint{Rooms: s.Rooms, Sessions: s.Sessions}}
	n.Handle("POST /whip/{room}", func(w http.ResponseWriter, r *http.Request) error {
		identity := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		return n.endpoint.Post(w, r, session.Labels{Room: r.PathValue("room"), Identity: identity})
	})
	n.Routes.Handle("POST /elsewhere", http.RedirectHandler("/whip/demo", http.StatusTemporaryRedirect))
	n.Routes.Handle("POST /lost", http.RedirectHandler("/whip/demo", http.StatusFound))
	return n
}

// publisher is a PeerConnection with one VP8 track.
type publisher struct {
	pc    *webrtc.PeerConnection
	track *webrtc.TrackLocalStaticRTP
	seq   uint16
}

func newPublisher(t *testing.T) *publisher {
	t.Helper()
	pc := endpointtest.NewPeerConnection(t)
	track, err := webrtc.NewTrackLocalStaticRTP(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}, "video", "test")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pc.AddTrack(track); err != nil {
		t.Fatal(err)
	}
	return &publisher{pc: pc, track: track}
}

// send writes a keyframe.
func (p *publisher) send(t *testing.T) {
	t.Helper()
	p.seq++
	err := p.track.WriteRTP(&rtp.Packet{
		Version: 2, SequenceNumber: p.seq, Timestamp: uint32(p.seq) * 3000, Marker: true,
		Payload: []byte("\x10\x00key"),
	})
	if err != nil {
		t.Fatal(err)
	}
}

// waitLive sends until the room is live with that publisher.
func (n *node) waitLive(t *testing.T, p *publisher, s *whip.ClientSession) {
	t.Helper()
	testwait.Eventually(t, "the room to be live", func() bool {
		p.send(t)
		info, err := n.Rooms.Info("demo")
		return err == nil && info.Live && strings.Contains(s.Location(), "/s/"+info.Publications[0].Session)
	})
}

// waitEmpty waits until no session and no publication is left.
func (n *node) waitEmpty(t *testing.T) {
	t.Helper()
	testwait.Eventually(t, "all sessions to end", func() bool {
		return len(n.Sessions.List()) == 0 && n.Rooms.Stats().Publications == 0
	})
}

// wantEnded checks that exactly one publisher's session has ended, with the given
// cause.
func (n *node) wantEnded(t *testing.T, want diagnosis.Cause) {
	t.Helper()
	if got := n.Sessions.Stats().Ended[session.RolePublisher]; len(got) != 1 || got[want] != 1 {
		t.Errorf("publishers' sessions ended by cause: got %v, want one %q", got, want)
	}
}

func (n *node) connect(t *testing.T, path, token string) (*publisher, *whip.ClientSession, error) {
	t.Helper()
	p := newPublisher(t)
	c := whip.Client{URL: n.URL + path, Token: token, HTTP: n.Client}
	s, err := c.Publish(t.Context(), p.pc)
	return p, s, err
}

func TestPublish(t *testing.T) {
	for _, path := range []string{"/whip/demo", "/elsewhere"} {
		t.Run(path, func(t *testing.T) {
			n := newNode(t)
			p, s, err := n.connect(t, path, "alice")
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasPrefix(s.Location(), n.URL+"/s/n1.") || !strings.HasPrefix(s.ETag(), `"`) {
				t.Errorf("Location %q, ETag %q", s.Location(), s.ETag())
			}
			n.waitLive(t, p, s)
			info, err := n.Rooms.Info("demo")
			if err != nil {
				t.Fatal(err)
			}
			got := info.Publications[0]
			if got.Name != "main" || got.Identity != "alice" || len(got.Tracks) != 1 || got.Tracks[0].Codec != "VP8" {
				t.Errorf("got %+v", got)
			}
			if err := s.Trickle(t.Context()); err != nil {
				t.Errorf("trickle: %v", err)
			}
			before := s.ETag()
			if err := s.Restart(t.Context()); err != nil {
				t.Fatalf("restart: %v", err)
			}
			if s.ETag() == before {
				t.Error("the ETag is the same after an ICE restart")
			}
			packets := n.Rooms.Stats().Packets
			testwait.Eventually(t, "media after the restart", func() bool {
				p.send(t)
				return n.Rooms.Stats().Packets > packets+5
			})
			for range 2 { // OBS sends DELETE again when it exits
				if err := s.Close(t.Context()); err != nil {
					t.Errorf("close: %v", err)
				}
			}
			n.waitEmpty(t)
			testwait.Eventually(t, "close_notify", func() bool { return p.pc.ConnectionState() == webrtc.PeerConnectionStateClosed })
		})
	}
}

// A takeover ends the session of the previous publisher.
func TestTakeover(t *testing.T) {
	n := newNode(t)
	p1, s1, err := n.connect(t, "/whip/demo", "alice")
	if err != nil {
		t.Fatal(err)
	}
	n.waitLive(t, p1, s1)
	var refused *whip.ResponseError
	if _, _, err := n.connect(t, "/whip/demo", "bob"); !errors.As(err, &refused) {
		t.Fatalf("another's publication: %v, want a refusal", err)
	}
	if refused.Status != http.StatusConflict || refused.Problem != "refused" || refused.RetryAfter != 3*time.Second {
		t.Errorf("got %+v", refused)
	}
	if err := <-n.Failed; !errors.Is(err, sfu.ErrPublicationBusy) {
		t.Errorf("got %v, want ErrPublicationBusy", err)
	}
	p2, s2, err := n.connect(t, "/whip/demo", "alice")
	if err != nil {
		t.Fatal(err)
	}
	n.waitLive(t, p2, s2)
	testwait.Eventually(t, "the first publisher to be closed", func() bool {
		return p1.pc.ConnectionState() == webrtc.PeerConnectionStateClosed
	})
	if l := n.Sessions.List(); len(l) != 1 || l[0].Info().State != "live" {
		t.Errorf("%d sessions, want the second alone", len(l))
	}
	n.wantEnded(t, diagnosis.CauseReplaced)
}

func TestRoomDeleted(t *testing.T) {
	n := newNode(t)
	p, s, err := n.connect(t, "/whip/demo", "")
	if err != nil {
		t.Fatal(err)
	}
	n.waitLive(t, p, s)
	if err := n.Rooms.Delete("demo"); err != nil {
		t.Fatal(err)
	}
	n.waitEmpty(t)
	n.wantEnded(t, diagnosis.CauseRoomEnded)
}

func TestPublisherLeaves(t *testing.T) {
	n := newNode(t)
	p, s, err := n.connect(t, "/whip/demo", "")
	if err != nil {
		t.Fatal(err)
	}
	n.waitLive(t, p, s)
	if err := p.pc.Close(); err != nil {
		t.Fatal(err)
	}
	n.waitEmpty(t)
}

// A refused offer leaves neither a session nor a claim behind.
func TestRefused(t *testing.T) {
	n := newNode(t)
	p := newPublisher(t)
	offer, err := p.pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, room, mediaType, body string
		want                        error
		problem                     string
	}{
		{"media type", "demo", "text/plain", offer.SDP, session.ErrMediaType, ""},
		{"not SDP", "demo", "application/sdp", "hello", nil, negotiate.ProblemMalformed},
		{"viewer's offer", "demo", "application/sdp", strings.ReplaceAll(offer.SDP, "a=sendrecv", "a=recvonly"), nil, negotiate.ProblemDirection},
		{"no codec", "demo", "application/sdp", strings.ReplaceAll(offer.SDP, "a=rtpmap:", "a=x:"), nil, negotiate.ProblemNoCommonCodec},
		{"name of the room", ".demo", "application/sdp", offer.SDP, sfu.ErrName, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/whip/x", strings.NewReader(c.body))
			request.Header.Set("Content-Type", c.mediaType)
			response := httptest.NewRecorder()
			err := n.endpoint.Post(response, request, session.Labels{Room: c.room})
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
			if len(n.Sessions.List()) > 0 || n.Rooms.Stats().Publications > 0 {
				t.Error("a session or a publication was left behind")
			}
		})
	}
}

// brokenWriter fails like a connection that the client has closed.
type brokenWriter struct{ http.ResponseWriter }

func (brokenWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestAnswerNotDelivered(t *testing.T) {
	n := newNode(t)
	p := newPublisher(t)
	offer, err := p.pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/whip/demo", strings.NewReader(offer.SDP))
	request.Header.Set("Content-Type", "application/sdp")
	if err := n.endpoint.Post(brokenWriter{httptest.NewRecorder()}, request, session.Labels{Room: "demo"}); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v", err)
	}
	n.waitEmpty(t)
}

func TestClientRejectsRedirectToGET(t *testing.T) {
	n := newNode(t)
	if _, _, err := n.connect(t, "/lost", ""); err == nil {
		t.Error("a redirect that turns POST into GET was followed")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c := whip.Client{URL: n.URL + "/whip/demo", HTTP: n.Client}
	if _, err := c.Publish(ctx, newPublisher(t).pc); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
	n.waitEmpty(t)
}

// Every sfu.Trouble must be a known diagnosis.Cause.
func TestTroublesAreCauses(t *testing.T) {
	for _, trouble := range []sfu.Trouble{
		sfu.NoRTP, sfu.Silent, sfu.NoVideo, sfu.NoKeyframe, sfu.BFrames, sfu.ProfileDiffers, sfu.NotLive, sfu.CodecRefused,
		sfu.PoorLink, sfu.PathMTU, sfu.MutedMedia, sfu.HiddenFrames,
	} {
		if _, ok := diagnosis.Cause(trouble).Advice(); !ok {
			t.Errorf("%s is not a known cause", trouble)
		}
	}
}
