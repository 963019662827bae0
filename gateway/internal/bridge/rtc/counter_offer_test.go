package rtc

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// counterOffers returns the URL of a WHEP endpoint at which s cannot serve any offer, and makes its own.
func (s *server) counterOffers() string {
	s.routes.HandleFunc("POST /counter", func(w http.ResponseWriter, r *http.Request) {
		offer := strings.ReplaceAll(string(must(io.ReadAll(r.Body))), "a=recvonly", "a=sendonly")
		r.URL.Path = "/whep"
		r.Body = io.NopCloser(strings.NewReader(offer))
		r.Header.Set("Prefer", "whep-counter-offer")
		s.routes.ServeHTTP(w, r)
	})
	return s.url + "/counter"
}

func TestCounterOfferOfANode(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newServer(t)
		s.publish(t, opus, h264)
		s.tokens.Store(0)
		r := pull(t, s.counterOffers())
		if got := read(t, r, 100); len(got[frames.Opus]) == 0 || len(got[frames.H264]) == 0 {
			t.Errorf("got %d audio and %d video frames, want both", len(got[frames.Opus]), len(got[frames.H264]))
		}
		r.Close()
		if tokens, deleted := s.tokens.Load(), s.deleted.Load(); tokens != 3 || deleted != 1 {
			t.Errorf("got %d tokens and %d DELETEs, want a token with POST, PATCH and one DELETE", tokens, deleted)
		}
	})
}

// Unlike a node, this server runs full ICE, puts video first, and offers more than a source takes.
func TestCounterOfferIsAcceptedInPart(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		pc := must(sim.NewPeerConnection(t, webrtc.Configuration{}))
		defer func() { _ = pc.GracefulClose() }()
		var tracks []*webrtc.TrackLocalStaticSample
		for i, mimeType := range []string{webrtc.MimeTypeVP8, webrtc.MimeTypeVP8, webrtc.MimeTypeOpus} {
			tracks = append(tracks, must(webrtc.NewTrackLocalStaticSample(webrtc.RTPCodecCapability{MimeType: mimeType}, fmt.Sprint(i), "s")))
			must(pc.AddTrack(tracks[i]))
		}
		must(pc.CreateDataChannel("control", nil))
		answers := make(chan string, 1)
		r := pull(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.Method {
			case http.MethodPost:
				gathered := webrtc.GatheringCompletePromise(pc)
				must(0, pc.SetLocalDescription(must(pc.CreateOffer(nil))))
				<-gathered
				w.Header().Set("Content-Type", "application/sdp")
				w.Header().Set("Location", "/session")
				w.WriteHeader(http.StatusNotAcceptable)
				w.Write([]byte(pc.LocalDescription().SDP))
			case http.MethodPatch:
				answer := string(must(io.ReadAll(r.Body)))
				answers <- answer
				if got := strings.Count(answer, "a=ice-ufrag:"); got != 4 {
					t.Errorf("got credentials in %d sections, want them in all 4, as GStreamer does", got)
				}
				must(0, pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer}))
				w.WriteHeader(http.StatusNoContent)
			}
		}))
		got := regexp.MustCompile(`m=\w+ \d+|BUNDLE[^\r]*|mid:\d`).FindAllString(<-answers, -1)
		if want := "[BUNDLE 0 2 m=video 9 mid:0 m=video 0 mid:1 m=audio 9 mid:2 m=application 0 mid:3]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
		time.Sleep(time.Second)
		must(0, tracks[0].WriteSample(media.Sample{Data: newFrame(vp8, 0, true).Data}))
		read(t, r, 1)
	})
}

func TestUnusableCounterOffers(t *testing.T) {
	for name, c := range map[string]struct {
		header, pattern, replacement string
		want                         error
		deleted                      int32
	}{
		"another media type": {"Content-Type", "^", "", bridge.ErrRefused, 0},
		"not SDP":            {"", `(?s).+`, secret, bridge.ErrRefused, 0},
		"no session URL":     {"Location", "^", "", bridge.ErrMalformed, 0},
		"no common codec":    {"", `H264|opus`, secret, bridge.ErrMalformed, 1},
		"refused address":    {"", `a=candidate:[^\r]*`, "a=candidate:9 1 udp 1 127.0.0.2 5000 typ host", bridge.ErrAddress, 0},
	} {
		sim.Run(t, func(t *testing.T) {
			s := newServer(t)
			s.publish(t, opus, h264)
			s.counterOffers()
			bystander := must(sim.ClientEnv(t).ListenUDP("udp", netip.MustParseAddrPort("127.0.0.2:5000")))
			address := s.proxy(t, func(h http.Header, body string) string {
				h.Del(c.header)
				return regexp.MustCompile(c.pattern).ReplaceAllString(body, c.replacement)
			})
			_, err := Pull(t.Context(), newDialer(t, "127.0.0.1"), remote(address+"/counter"))
			if !errors.Is(err, c.want) || strings.Contains(fmt.Sprint(err), secret) || s.deleted.Load() != c.deleted {
				t.Errorf("%s: got %v and %d DELETEs, want %v and %d", name, err, s.deleted.Load(), c.want, c.deleted)
			}
			if receives(bystander) {
				t.Errorf("%s: a refused address got a datagram", name)
			}
		})
	}
}

// WHEP section 4.3.4 has a server leave the formats out of a section that it rejects.
func TestAnswerRejectsASectionWithoutFormats(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newServer(t)
		s.publish(t, opus, nil)
		address := s.proxy(t, func(_ http.Header, body string) string {
			audio, _, _ := strings.Cut(strings.Replace(body, "BUNDLE 0 1", "BUNDLE 0", 1), "m=video")
			return audio + "m=video 0 UDP/TLS/RTP/SAVPF\r\na=mid:1\r\n"
		})
		read(t, pull(t, address+"/whep"), 5)
	})
}
