package media_test

import (
	"context"
	"mime"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
)

// codecNames returns the names of the codecs in an SDP, in order.
func codecNames(t *testing.T, text string) (names []string) {
	t.Helper()
	for line := range strings.SplitSeq(text, "\r\n") {
		if value, ok := strings.CutPrefix(line, "a=rtpmap:"); ok {
			_, codec, _ := strings.Cut(value, " ")
			name, _, _ := strings.Cut(codec, "/")
			names = append(names, name)
		}
	}
	return names
}

// TestCounterOffer checks that an offer that cannot be served gets a usable
// counter-offer.
func TestCounterOffer(t *testing.T) {
	t.Parallel()
	for name, role := range map[string]webrtc.DTLSRole{"active": webrtc.DTLSRoleClient, "passive": webrtc.DTLSRoleServer} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				n := fixture.Start(t)
				vp8, opus := fixture.CodecNamed(t, "VP8"), fixture.CodecNamed(t, "opus")
				publisher := gatewaytest.Publish(t, n.URL(), "demo", 30, vp8, opus)
				fixture.WaitLive(t, n.URL(), "demo")
				sent := time.Now()
				resp := n.Do(t, "POST", "/whep/demo", fixture.PreferCounterOffer, fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
				session := n.WantServerOffer(t, resp, http.StatusNotAcceptable)
				mediaType, parameters, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))
				until, timeErr := http.ParseTime(parameters["valid-until"])
				if left := time.Until(until); err != nil || timeErr != nil || mediaType != "application/sdp" || until.Sub(sent) < 25*time.Second || left > 31*time.Second {
					t.Errorf("Content-Type is %q", resp.Header.Get("Content-Type"))
				}
				if got := resp.Header.Get("Preference-Applied"); got != "whep-counter-offer" {
					t.Errorf("Preference-Applied is %q", got)
				}
				if got := codecNames(t, resp.Body); strings.Join(got, " ") != "opus VP8 rtx" {
					t.Errorf("the offer has %q, want the live codecs", got)
				}
				v, answer := gatewaytest.Answer(t, resp.Body, func(s *webrtc.SettingEngine) {
					if err := s.SetAnsweringDTLSRole(role); err != nil {
						t.Error(err)
					}
				}, vp8, opus)
				if !strings.Contains(answer, "a=setup:"+name) {
					t.Errorf("the answer is not %s:\n%s", name, answer)
				}
				n.SendAnswer(t, session, resp.Header.Get("ETag"), answer)
				expectFrames(t, v, publisher, "VP8", 30)
				expectFrames(t, v, publisher, "opus", 30)
				if resp := n.Do(t, "PATCH", session, fixture.AsSDP, answer); resp.StatusCode != http.StatusUnprocessableEntity {
					t.Errorf("a second answer: got %d, want 422", resp.StatusCode)
				}
				if resp := n.Do(t, "DELETE", session, nil, ""); resp.StatusCode != http.StatusOK {
					t.Errorf("DELETE: got %d", resp.StatusCode)
				}
			})
		})
	}
}

// TestCounterOfferIsOptIn checks that a counter-offer needs the Prefer header or the
// setting, because a 406 means something else to many players.
func TestCounterOfferIsOptIn(t *testing.T) {
	t.Parallel()
	sendonly, recvonly := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly), fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
	noCodec := strings.NewReplacer("a=rtpmap:", "a=x:", " 9 0 8\r\n", "\r\n").Replace(recvonly)
	for _, tc := range []struct {
		name         string
		set          bool // enabled by the setting
		headers      []string
		path         string
		body         string
		status       int
		problem      string
		counterOffer bool
	}{
		{"direction", false, fixture.AsSDP, "/whep/demo", sendonly, 422, "sdp-direction", false},
		{"codec", false, fixture.AsSDP, "/whep/demo", noCodec, 422, "sdp-no-common-codec", false},
		{"another preference", false, append([]string{"Prefer", "wait=10"}, fixture.AsSDP...), "/whep/demo", sendonly, 422, "sdp-direction", false},
		{"preferred, direction", false, fixture.PreferCounterOffer, "/whep/demo", sendonly, 406, "", true},
		{"preferred, codec", false, fixture.PreferCounterOffer, "/whep/demo", noCodec, 406, "", true},
		{"preferred, not needed", false, fixture.PreferCounterOffer, "/whep/demo", recvonly, 201, "", false},
		{"preferred, no SDP", false, fixture.PreferCounterOffer, "/whep/demo", "hello", 422, "sdp-malformed", false},
		{"preferred, not live", false, fixture.PreferCounterOffer, "/whep/other", sendonly, 409, "not-live", false},
		{"set, direction", true, fixture.AsSDP, "/whep/demo", sendonly, 406, "", true},
		{"set, not needed", true, fixture.AsSDP, "/whep/demo", recvonly, 201, "", false},
		{"set, empty", true, fixture.AsSDP, "/whep/demo", "", 422, "sdp-malformed", false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			n := fixture.Start(t, func(c *gateway.Config) { c.WHEPCounterOffer = tc.set })
			if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
				t.Fatal(err)
			}
			resp := n.Do(t, "POST", tc.path, tc.headers, tc.body)
			if resp.StatusCode != tc.status {
				t.Fatalf("got %d %s, want %d", resp.StatusCode, resp.Body, tc.status)
			}
			if tc.counterOffer {
				n.WantServerOffer(t, resp, tc.status)
				want := "opus G722 PCMU PCMA H264 rtx H264 rtx H264 rtx VP8 rtx VP9 rtx VP9 rtx AV1 rtx H265 rtx"
				if got := strings.Join(codecNames(t, resp.Body), " "); got != want {
					t.Errorf("got the codecs %s in a room that is not live, want all", got)
				}
				return
			}
			if left := len(n.Sessions().List()); tc.status != http.StatusCreated && left != 0 {
				t.Errorf("%d sessions are left", left)
			}
			if tc.problem != "" {
				if got := fixture.Decode[fixture.Problem](t, resp); got.Type != "/problems/"+tc.problem {
					t.Errorf("got %+v, want %s", got, tc.problem)
				}
			}
		})
	}
}

// TestServerOffer checks the optional server-offer mode of the early WHEP drafts.
func TestServerOffer(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		on := fixture.Start(t, func(c *gateway.Config) { c.WHEPServerOffer = true }, fixture.WithTokens(t))
		if _, err := on.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		bearer := []string{"Authorization", "Bearer watch-key-1"}
		for name, headers := range map[string][]string{"no type": bearer, "SDP": append(fixture.AsSDP, bearer...)} {
			resp := on.Do(t, "POST", "/whep/demo", headers, "")
			session := on.WantServerOffer(t, resp, http.StatusCreated)
			if got := resp.Header.Get("Content-Type"); got != "application/sdp" {
				t.Errorf("%s: Content-Type is %q", name, got)
			}
			v, answer := gatewaytest.Answer(t, resp.Body, nil, fixture.CodecNamed(t, "H264"))
			// Players of that mode send neither If-Match nor a token.
			if resp := on.Do(t, "PATCH", session, fixture.AsSDP, answer); resp.StatusCode != http.StatusNoContent {
				t.Fatalf("%s: the answer: got %d %s", name, resp.StatusCode, resp.Body)
			}
			select {
			case <-v.Up:
			case <-time.After(fixture.WaitTimeout):
				t.Errorf("%s: not connected", name)
			}
		}
		if resp := on.Do(t, "POST", "/whep/demo", append([]string{"Content-Type", "text/plain"}, bearer...), ""); resp.StatusCode != http.StatusUnsupportedMediaType {
			t.Errorf("another media type: got %d, want 415", resp.StatusCode)
		}
		off := fixture.Start(t)
		if resp := off.Do(t, "POST", "/whep/demo", fixture.AsSDP, ""); resp.StatusCode != http.StatusUnprocessableEntity {
			t.Errorf("switched off: got %d, want 422", resp.StatusCode)
		}
		if resp := off.Do(t, "POST", "/whep/demo", nil, ""); resp.StatusCode != http.StatusUnsupportedMediaType {
			t.Errorf("switched off, no type: got %d, want 415", resp.StatusCode)
		}
	})
}

// TestEventsBeforeTheAnswer checks that the event links of a counter-offer work before
// the answer is sent.
func TestEventsBeforeTheAnswer(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
			t.Fatal(err)
		}
		resp := n.Do(t, "POST", "/whep/demo", fixture.PreferCounterOffer, fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		session := n.WantServerOffer(t, resp, http.StatusNotAcceptable)
		s := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.URL()+n.Subscribe(t, session+"/events", ""))
		gatewaytest.Publish(t, n.URL(), "demo", 30, fixture.CodecNamed(t, "VP8"))
		s.Want(t, whep.EventActive)
		v, answer := gatewaytest.Answer(t, resp.Body, nil, fixture.CodecNamed(t, "VP8"))
		if resp := n.Do(t, "PATCH", session, fixture.AsSDP, answer); resp.StatusCode != http.StatusNoContent {
			t.Fatalf("the answer: got %d %s", resp.StatusCode, resp.Body)
		}
		for range 10 {
			fixture.NextFrame(t, v)
		}
		ctx, cancel := context.WithTimeout(t.Context(), fixture.WaitTimeout)
		defer cancel()
		if err := v.PC.GracefulClose(); err != nil {
			t.Error(err)
		}
		for range s.Events {
			if ctx.Err() != nil {
				t.Fatal("the stream did not end")
			}
		}
	})
}
