//go:build e2e && long && linux

package diagnosis_test

import (
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/interceptor"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// injections returns the injector of each fault in testdata/faults.tsv, by ID. Each
// uses its own room.
func injections() map[string]func(*testing.T, *faultBed, string) causeProbe {
	all := map[string]func(*testing.T, *faultBed, string) causeProbe{
		"udp-blocked-pub":     faultyFromStart(publisherRole, peerOptions{in: anyDatagram, out: anyDatagram}),
		"udp-blocked-view":    faultyFromStart(viewerRole, peerOptions{in: anyDatagram, out: anyDatagram}),
		"port-not-forwarded":  faultyFromStart(viewerRole, peerOptions{out: anyDatagram}),
		"wrong-address":       faultyFromStart(publisherRole, peerOptions{answer: rewriteCandidatePort("(?:udp|tcp)", 9)}),
		"return-blocked-pub":  faultyFromStart(publisherRole, peerOptions{in: anyDatagram}),
		"return-blocked-view": faultyFromStart(viewerRole, peerOptions{in: anyDatagram}),
		"dtls-blocked-pub":    faultyFromStart(publisherRole, peerOptions{lose: loseDTLS}),
		"dtls-blocked-view":   faultyFromStart(viewerRole, peerOptions{lose: loseDTLS}),
		"dtls-large":          faultyFromStart(publisherRole, peerOptions{in: isLargeDTLS, out: isLargeDTLS}),
		"loss-up":             degradedLink(publisherRole, withLoss(0.2), gatewaytest.Impairment{}),
		"loss-down":           degradedLink(viewerRole, gatewaytest.Impairment{}, withLoss(0.2)),
		"jitter-down":         degradedLink(viewerRole, gatewaytest.Impairment{}, gatewaytest.Impairment{Delay: 150 * time.Millisecond, Jitter: 150 * time.Millisecond}),
		"thin-up":             degradedLink(publisherRole, gatewaytest.Impairment{Rate: paddedRate / 2, Queue: 100 * time.Millisecond}, gatewaytest.Impairment{}),
		"thin-down":           degradedLink(viewerRole, gatewaytest.Impairment{}, gatewaytest.Impairment{Rate: paddedRate / 2, Queue: 100 * time.Millisecond}),
		"wrong-password":      faultyFromStart(publisherRole, peerOptions{answer: otherPassword}),
		"wrong-ufrag":         faultyFromStart(viewerRole, peerOptions{answer: otherUfrag}),
		"answer-lost":         faultyFromStart(publisherRole, peerOptions{ignoreAnswer: true}),
		"fingerprint-pub":     faultyFromStart(publisherRole, peerOptions{offer: otherFingerprint}),
		"fingerprint-view":    faultyFromStart(viewerRole, peerOptions{offer: otherFingerprint}),
		"srtp-profile":        faultyFromStart(viewerRole, peerOptions{profiles: []dtls.SRTPProtectionProfile{dtls.SRTP_AES128_CM_HMAC_SHA1_32}}),
		"cipher-suite": faultyFromStart(publisherRole, peerOptions{
			suites: []dtls.CipherSuiteID{dtls.TLS_ECDHE_ECDSA_WITH_AES_128_CCM},
			offer:  strings.NewReplacer("a=setup:actpass", "a=setup:active").Replace,
		}),
		"tcp-stalled":    behindMiddlebox(func(m *middlebox) { m.stalled.Store(true) }),
		"tcp-reset":      behindMiddlebox(func(m *middlebox) { awaitConsentChecks(); m.reset() }),
		"relay-password": refusedByRelay(viewerRole, func(_ *loggedNode, username, _ string) (string, string) { return username, "guessed" }),
		"relay-expired": refusedByRelay(publisherRole, func(r *loggedNode, username, _ string) (string, string) {
			return fixture.AsNode(r.Node).TURNLogin(username[strings.LastIndex(username, ":")+1:], time.Now().Add(-time.Hour))
		}),
		"relay-quota":    refusedByRelay(viewerRole, nil),
		"nobody":         faultyFromStart(viewerRole, peerOptions{}),
		"no-keyframe":    faultyVideo(func(t *testing.T) func(int) []byte { t.Helper(); return keyless(t, false) }),
		"keyframes-stop": faultyVideo(func(t *testing.T) func(int) []byte { t.Helper(); return keyless(t, true) }),
		"b-frames":       faultyVideo(func(t *testing.T) func(int) []byte { t.Helper(); return loopClip(t, "bframes.h264") }),
		"camera-off":     faultyVideo(func(*testing.T) func(int) []byte { return nil }),
		"no-parameter-sets": faultyVideo(func(t *testing.T) func(int) []byte {
			t.Helper()
			return stripNALUnits(loopClip(t, "gop300.h264"), "\x07\x08")
		}),
	}
	maps.Copy(all, lateFaults())
	maps.Copy(all, tokenFaults())
	return all
}

// lateFaults returns the injectors that break a healthy session or need several
// sessions.
func lateFaults() map[string]func(*testing.T, *faultBed, string) causeProbe {
	return map[string]func(*testing.T, *faultBed, string) causeProbe{
		"private-address-pub": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			r := b.natted()
			return r.sessionProbe(t, r.publisher(t, room, peerOptions{ignoreAnswer: true, from: "203.0.113.7"}))
		},
		"private-address-view": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			r := b.natted()
			createWaitingRoom(t, r, room)
			return r.sessionProbe(t, r.viewer(t, room, peerOptions{ignoreAnswer: true, from: "2001:db8::7"}))
		},
		"media-blocked-pub": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			return b.sessionProbe(t, publishPadded(t, b.loggedNode, room, peerOptions{lose: loseMedia}))
		},
		"media-blocked-view": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			publishPadded(t, b.loggedNode, room, peerOptions{})
			return b.sessionProbe(t, b.viewer(t, room, peerOptions{in: isMedia}).waitConnected(t))
		},
		"media-blocked-later": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			v := viewPadded(t, b.loggedNode, room, peerOptions{})
			lost := isMedia
			v.wire.in.Store(&lost)
			return b.sessionProbe(t, v)
		},
		"mtu-pub": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			return b.sessionProbe(t, publishPadded(t, b.loggedNode, room, peerOptions{out: largerThan(1000)}))
		},
		"mtu-view": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			publishPadded(t, b.loggedNode, room, peerOptions{})
			return b.sessionProbe(t, b.viewer(t, room, peerOptions{in: largerThan(1000)}).waitConnected(t))
		},
		"cut-off-pub":  cutOff(publisherRole),
		"cut-off-view": cutOff(viewerRole),
		"cut-off-long": cutOff(publisherRole),
		"rebound": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			p := publishPadded(t, b.loggedNode, room, peerOptions{})
			b.waitLive(t, room)
			other := listenUDP(t)
			t.Cleanup(func() { _ = other.Close() })
			p.wire.moved.Store(&other)
			return b.sessionProbe(t, p)
		},
		"old-answer": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			old := ""
			first := b.publisher(t, room, peerOptions{answer: func(sdp string) string { old = sdp; return sdp }}).waitConnected(t)
			b.deleteSession(t, first)
			return b.sessionProbe(t, b.publisher(t, room, peerOptions{answer: func(string) string { return old }}))
		},
		"restart-ignored": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			p := publishPadded(t, b.loggedNode, room, peerOptions{})
			b.waitLive(t, room)
			a, err := b.send(t, http.MethodPatch, p.location, "", "a=ice-ufrag:ysXw\r\na=ice-pwd:vw5LmwG4y/e6dPP/zAP9Gp5k\r\n",
				http.Header{"Content-Type": {"application/trickle-ice-sdpfrag"}, "If-Match": {"*"}})
			if err != nil || a.StatusCode != http.StatusOK {
				t.Fatalf("restart: got %d %s (%v)", a.StatusCode, a.Body, err)
			}
			return b.sessionProbe(t, p)
		},
		"payload-type": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			o := peerOptions{codecs: []string{"H264"}, offer: renumber("102", "97"), answer: renumber("97", "102")}
			p := b.publisher(t, room, o).waitConnected(t)
			p.startSending(t, t.Context(), loopClip(t, "gop300.h264"), nil)
			return b.sessionProbe(t, p)
		},
		"encoder-off": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			return b.sessionProbe(t, b.publisher(t, room, peerOptions{}).waitConnected(t))
		},
		"profile": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			return b.sessionProbe(t, viewUndecodable(t, b.loggedNode, room))
		},
		"encoder-hangs": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			return b.sessionProbe(t, stalledPublisher(viewerRole)(t, b.loggedNode, room))
		},
		"ssrc-flood": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			p := b.publisher(t, room, peerOptions{codecs: []string{"H264"}, wrap: ssrcRandomizer{}}).waitConnected(t)
			p.startSending(t, t.Context(), padFrames(loopClip(t, "gop300.h264")), nil)
			return b.sessionProbe(t, p)
		},
		"codec-view": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			createWaitingRoom(t, b.loggedNode, room)
			v := b.viewer(t, room, peerOptions{codecs: []string{"VP8", "opus"}}).waitConnected(t)
			startPublisher(t.Context(), t, b.loggedNode, room, loopClip(t, "gop300.h264"), opusFrame)
			return b.sessionProbe(t, v)
		},
		"muted": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			v := viewPadded(t, b.loggedNode, room, peerOptions{})
			if _, err := b.Rooms().Mute(room, "main", sfu.Muted{Audio: true, Video: true}); err != nil {
				t.Fatal(err)
			}
			return b.sessionProbe(t, v)
		},
		"codec-pub": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			return b.refusalProbe(t, "/whip/"+room, peerOptions{offer: strings.NewReplacer("H264/", "H263/", "opus/48000/2", "mpeg4-generic/48000/2").Replace})
		},
		"second-publisher": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			startPublisher(t.Context(), t, b.loggedNode, room, loopClip(t, "gop300.h264"), opusFrame)
			return b.refusalProbe(t, "/whip/"+room, peerOptions{})
		},
		"node-stops": func(t *testing.T, _ *faultBed, room string) causeProbe {
			t.Helper()
			r := newLoggedNode(t)
			startViewer(t, r, room, loopClip(t, "gop300.h264"))
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			return func() string { // the port is closed, but the node still holds its ended sessions
				for _, s := range r.Sessions().ListEnded() {
					if s.Role == viewerRole {
						return string(s.Cause)
					}
				}
				return ""
			}
		},
	}
}

func cutOff(role session.Role) func(*testing.T, *faultBed, string) causeProbe {
	return func(t *testing.T, b *faultBed, room string) causeProbe {
		t.Helper()
		var p *peer
		if role == publisherRole {
			p = startPublisher(t.Context(), t, b.loggedNode, room, loopClip(t, "gop300.h264"), opusFrame)
		} else {
			p = startViewer(t, b.loggedNode, room, loopClip(t, "gop300.h264"))
		}
		awaitConsentChecks()
		p.lose.Store(loseSTUN | loseDTLS | loseMedia)
		return b.sessionProbe(t, p)
	}
}

// awaitConsentChecks lets a peer that has just connected make three consent checks, 2 s
// apart. Until then the node cannot tell a lost path from a peer that checks every 6 s.
func awaitConsentChecks() { <-time.After(6500 * time.Millisecond) }

// tokenFaults returns the injectors for authorization faults and for an overloaded
// node.
func tokenFaults() map[string]func(*testing.T, *faultBed, string) causeProbe {
	playing := func(t *testing.T, r *loggedNode, room string, c auth.Claims) *peer {
		t.Helper()
		createWaitingRoom(t, r, room)
		p := r.publisher(t, room, peerOptions{token: fixture.Mint(t, fixture.ClaimsWith("encoder", "*", auth.Publish))}).waitConnected(t)
		p.startSending(t, t.Context(), loopClip(t, "gop300.h264"), opusFrame)
		return r.viewer(t, room, peerOptions{token: fixture.Mint(t, c)}).waitConnected(t)
	}
	return map[string]func(*testing.T, *faultBed, string) causeProbe{
		"token-old": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			token := fixture.Sign(t, fixture.ClaimsFor("publish", "iat", time.Now().Add(-25*time.Hour).Unix(), "exp", time.Now().Add(-24*time.Hour).Unix()))
			return b.guarded().refusalProbe(t, "/whip/"+room, peerOptions{token: token})
		},
		"token-early": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			token := fixture.Sign(t, fixture.ClaimsFor("subscribe", "iat", time.Now().Add(time.Hour).Unix(), "exp", time.Now().Add(2*time.Hour).Unix()))
			return b.guarded().refusalProbe(t, "/whep/"+room, peerOptions{token: token})
		},
		"token-ends": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			r, c := b.guarded(), fixture.ClaimsWith("ann", "*", auth.Subscribe)
			c.Expires = time.Now().Add(2 * time.Second)
			return r.sessionProbe(t, playing(t, r, room, c))
		},
		"token-revoked": func(t *testing.T, b *faultBed, room string) causeProbe {
			t.Helper()
			r, c := b.guarded(), fixture.ClaimsWith("bob", "*", auth.Subscribe)
			c.ID = "lost"
			v := playing(t, r, room, c)
			a, err := r.send(t, http.MethodPost, r.LocalURL()+"/v1/revocations", "all-admin-key", `{"token_id":"lost"}`, http.Header{"Content-Type": {"application/json"}})
			if err != nil || a.StatusCode != http.StatusCreated {
				t.Fatalf("revoke: got %d %s (%v)", a.StatusCode, a.Body, err)
			}
			return r.sessionProbe(t, v)
		},
		"node-busy": func(t *testing.T, _ *faultBed, room string) causeProbe {
			t.Helper()
			n, load := fixture.StartWithFakeLoad(t, slog.New(slog.DiscardHandler))
			r := &loggedNode{n.Node, &testlog.Buffer{}}
			load.Percent.Store(100)
			load.Busy.Store(100)
			testwait.Eventually(t, "the node has sampled the load", func() bool {
				return n.Do(t, http.MethodPost, "/whep/"+room, []string{"Content-Type", "application/sdp"}, "x").StatusCode == http.StatusServiceUnavailable
			})
			return r.refusalProbe(t, "/whep/"+room, peerOptions{})
		},
	}
}

// ssrcRandomizer is an interceptor that gives each packet a random SSRC.
type ssrcRandomizer struct{ interceptor.NoOp }

func (s ssrcRandomizer) NewInterceptor(string) (interceptor.Interceptor, error) { return &s, nil }

func (ssrcRandomizer) BindLocalStream(_ *interceptor.StreamInfo, w interceptor.RTPWriter) interceptor.RTPWriter {
	return interceptor.RTPWriterFunc(func(h *rtp.Header, payload []byte, a interceptor.Attributes) (int, error) {
		changed := h.Clone()
		changed.SSRC = rand.Uint32()
		return w.Write(&changed, payload, a)
	})
}

func otherUfrag(sdp string) string {
	return regexp.MustCompile(`a=ice-ufrag:\S+`).ReplaceAllString(sdp, "a=ice-ufrag:aaaaaaaa")
}
