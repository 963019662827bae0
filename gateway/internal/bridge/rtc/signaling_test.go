package rtc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// proxy returns the URL of a server that passes requests to s, and edits the responses.
func (s *server) proxy(t *testing.T, edit func(h http.Header, body string) string) string {
	t.Helper()
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Authorization")
		response := httptest.NewRecorder()
		s.routes.ServeHTTP(response, r)
		maps.Copy(w.Header(), response.Header())
		w.Header().Del("Content-Length")
		body := edit(w.Header(), response.Body.String())
		w.WriteHeader(response.Code)
		w.Write([]byte(body))
	})
}

func TestSecretStaysAtItsOrigin(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newServer(t)
		redirect := http.RedirectHandler(s.url+"/whip?ticket=1", http.StatusTemporaryRedirect)
		s.routes.Handle("/moved", redirect)
		for address, want := range map[string]int32{
			s.url + "/moved":             2,
			serve(t, redirect.ServeHTTP): 0,
			s.proxy(t, func(_ http.Header, body string) string { return body }) + "/whip": 0, // the Location is that of s
		} {
			must(Push(t.Context(), newDialer(t, "127.0.0.1"), remote(address), opus, nil)).Close()
			if tokens, deleted := s.tokens.Swap(0), s.deleted.Swap(0); tokens != want || deleted != 1 {
				t.Errorf("%s: got %d tokens and %d DELETEs, want %d and 1", address, tokens, deleted, want)
			}
		}
	})
	for pair, want := range map[[2]string]bool{
		{"https://a.test", "https://A.test:443/s"}: true,
		{"http://a.test", "https://a.test"}:        true,
		{"https://a.test", "http://a.test:443"}:    false,
		{"https://a.test", "https://b.a.test"}:     false,
	} {
		if got := sharesSecret(remote(pair[0]).URL, remote(pair[1]).URL); got != want {
			t.Errorf("%v: got %t, want %t", pair, got, want)
		}
	}
}

func TestHTTPErrors(t *testing.T) {
	for _, c := range []struct {
		status   int // 0 for no response
		location string
		want     string
	}{
		{401, "", bridge.ErrUnauthorized.Error()},
		{403, "", bridge.ErrUnauthorized.Error()},
		{404, "", "404 Not Found"},
		{201, "", errAnswer.Error()},
		{307, "http://127.0.0.2/" + secret, bridge.ErrAddress.Error()},
		{307, "/" + secret, errHTTP.Error()},
		{302, "/" + secret, errHTTP.Error()},
		{307, "ftp://127.0.0.1/" + secret, errHTTP.Error()},
		{201, strings.Repeat("a", maxHeaders), errHTTP.Error()},
		{0, "", context.DeadlineExceeded.Error()},
	} {
		sim.Run(t, func(t *testing.T) {
			address := serve(t, func(w http.ResponseWriter, r *http.Request) {
				must(io.ReadAll(r.Body))
				if c.status == 0 {
					<-r.Context().Done()
					return
				}
				w.Header().Set("Location", c.location)
				http.Error(w, secret, c.status)
			})
			_, err := Pull(t.Context(), newDialer(t, "127.0.0.1"), remote(address+"/"+secret))
			if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, secret) {
				t.Errorf("%d: got %v, want %q without the secret", c.status, err, c.want)
			}
		})
	}
}

func TestAnswers(t *testing.T) {
	const candidate = `a=candidate:[^\r]*`
	for name, c := range map[string]struct {
		pattern, replacement string
		want                 error
	}{
		"one refused": {candidate, "a=candidate:9 1 udp 2147483647 127.0.0.2 5000 typ host\r\n$0", nil},
		"all refused": {candidate, "a=candidate:9 1 UDP 1 127.0.0.2 5000 typ host", bridge.ErrAddress},
		"mDNS":        {candidate, "a=candidate:9 1 udp 1 a.local 5000 typ host", errNoCandidate},
		"TCP":         {candidate, "a=candidate:9 1 tcp 1 127.0.0.1 5000 typ host tcptype passive", errNoCandidate},
		"silent":      {candidate, "a=candidate:9 1 udp 1 127.0.0.1 5001 typ host", os.ErrDeadlineExceeded},
		"too large":   {candidate, "$0\r\na=" + strings.Repeat("a", maxAnswer), bridge.ErrMalformed},
		"no password": {`a=ice-pwd`, "a=" + secret, bridge.ErrMalformed},
		"other video": {`H264`, secret, ErrVideoCodec},
		"other audio": {`opus`, secret, ErrAudioCodec},
		"fingerprint": {`sha-256 .{23}`, "sha-256 00:00:00:00:00:00:00:00", bridge.ErrTLS},
	} {
		sim.Run(t, func(t *testing.T) {
			s := newServer(t)
			bystander := must(sim.ClientEnv(t).ListenUDP("udp", netip.MustParseAddrPort("127.0.0.2:5000")))
			address := s.proxy(t, func(h http.Header, body string) string {
				h.Add("Link", `<stun:127.0.0.2:5000>; rel="ice-server"`)
				return regexp.MustCompile(c.pattern).ReplaceAllString(body, c.replacement)
			})
			w, err := Push(t.Context(), newDialer(t, "127.0.0.1"), remote(address+"/whip"), opus, h264)
			if err == nil {
				if servers := w.(*writer).pc.GetConfiguration().ICEServers; len(servers) > 0 {
					t.Errorf("%s: got the ICE servers %v", name, servers)
				}
				w.Close()
			}
			if !errors.Is(err, c.want) || strings.Contains(fmt.Sprint(err), secret) || s.deleted.Load() != 1 {
				t.Errorf("%s: got %v and %d DELETEs, want %v and 1", name, err, s.deleted.Load(), c.want)
			}
			if receives(bystander) {
				t.Errorf("%s: a refused address got a datagram", name)
			}
		})
	}
}

func receives(c net.PacketConn) bool {
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
	_, _, err := c.ReadFrom(make([]byte, maxPacket))
	return err == nil
}

// Peer-reflexive candidates are not in the answer, so the socket must refuse them.
func TestSocketChecksEachPeer(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		mux := &sockets{env: sim.NodeEnv(t), peers: map[netip.AddrPort]bool{}, check: func(a netip.AddrPort) bool { return a.Port()%2 == 0 }}
		c := must(mux.GetConn("", mux.GetListenAddresses()[0]))
		for i := range maxPeers + 2 {
			peer := must(sim.ClientEnv(t).ListenUDP("udp", netip.AddrPortFrom(netip.IPv4Unspecified(), uint16(100+i))))
			_, _ = c.WriteTo([]byte("x"), peer.LocalAddr())
			must(peer.WriteTo([]byte("x"), c.LocalAddr()))
			if out, in, want := receives(peer), receives(c), i%2 == 0 && i < maxPeers; out != want || in != want {
				t.Errorf("peer %d: sent %t and received %t, want %t", i, out, in, want)
			}
		}
	})
}

// Unlike a node, pion runs full ICE and is the DTLS client.
func TestPionServerWithTooManyStreams(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		pc := must(sim.NewPeerConnection(t, webrtc.Configuration{}))
		defer func() { _ = pc.GracefulClose() }()
		track := must(webrtc.NewTrackLocalStaticSample(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8}, "v", "s"))
		must(pc.AddTrack(track))
		r := pull(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
			gathered := webrtc.GatheringCompletePromise(pc)
			must(0, pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: string(must(io.ReadAll(r.Body)))}))
			must(0, pc.SetLocalDescription(must(pc.CreateAnswer(nil))))
			<-gathered
			w.WriteHeader(http.StatusCreated)
			w.Write([]byte(pc.LocalDescription().SDP))
		}))
		time.Sleep(time.Second)
		must(0, track.WriteSample(media.Sample{Data: newFrame(vp8, 0, true).Data}))
		read(t, r, 1)
		for ssrc := range uint32(10 * maxStreams) {
			_ = pc.WriteRTCP([]rtcp.Packet{&rtcp.SenderReport{SSRC: ssrc}})
		}
		if _, err := r.Read(); !errors.Is(err, bridge.ErrMalformed) {
			t.Errorf("got %v, want ErrMalformed", err)
		}
	})
}

// oneName resolves only media.test:5000.
type oneName struct{ bridge.Dialer }

func (oneName) Resolve(_ context.Context, address string) (netip.AddrPort, error) {
	if address != "media.test:5000" {
		return netip.AddrPort{}, bridge.ErrAddress
	}
	return netip.ParseAddrPort("127.0.0.1:5000")
}

func FuzzAnswer(f *testing.F) {
	seed := []byte("v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\nm=audio 9 UDP/TLS/RTP/SAVPF 0\r\n" +
		"a=candidate:1 1 udp 1 media.test 5000 typ host\r\na=candidate:2 1 udp 1 ::1 1 typ host\r\n")
	must(filterAnswer(f.Context(), oneName{}, seed))
	f.Add(seed)
	f.Fuzz(func(t *testing.T, text []byte) {
		if got, err := filterAnswer(t.Context(), oneName{}, text); err == nil && !strings.Contains(string(got), " 127.0.0.1 5000 typ host") {
			t.Errorf("got %q, want the resolved candidate", got)
		}
	})
}
