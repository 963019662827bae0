//go:build e2e

package diagnosis_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/interceptor"
	"github.com/pion/logging"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Kinds of datagrams that a faultyConn can drop.
const (
	loseSTUN uint32 = 1 << iota
	loseDTLS
	loseMedia
)

// faultyConn drops the selected kinds of datagrams in both directions and applies the
// peer's pathFaults.
type faultyConn struct {
	net.PacketConn
	lose *atomic.Uint32
	wire *pathFaults
}

// pathFaults holds the faults on a peer's network path. A nil field has no effect.
type pathFaults struct {
	// in and out report whether to drop a datagram from or to the node.
	in, out atomic.Pointer[func([]byte) bool]
	// moved, once set, sends everything except STUN, which is dropped.
	moved atomic.Pointer[net.PacketConn]
}

func filterDrops(f *atomic.Pointer[func([]byte) bool], b []byte) bool {
	drop := f.Load()
	return drop != nil && (*drop)(b)
}

func (c faultyConn) drops(b []byte) bool {
	kind := loseMedia
	switch {
	case len(b) == 0:
		return false
	case b[0] < 4:
		kind = loseSTUN
	case b[0] >= 20 && b[0] < 64:
		kind = loseDTLS
	}
	return c.lose.Load()&kind != 0
}

func (c faultyConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, addr, err := c.PacketConn.ReadFrom(b)
		if err != nil || !c.drops(b[:n]) && !filterDrops(&c.wire.in, b[:n]) {
			return n, addr, err
		}
	}
}

func (c faultyConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	moved := c.wire.moved.Load()
	switch {
	case c.drops(b), filterDrops(&c.wire.out, b), moved != nil && b[0] < 4:
		return len(b), nil
	case moved != nil:
		return (*moved).WriteTo(b, addr)
	}
	return c.PacketConn.WriteTo(b, addr)
}

// loggedNode is a node whose log the test can read.
type loggedNode struct {
	*gatewaytest.Node
	log *testlog.Buffer
}

func newLoggedNode(t *testing.T, options ...func(*gateway.Config)) *loggedNode {
	t.Helper()
	cfg := fixture.LoopbackConfig(t)
	cfg.Open = true
	for _, o := range options {
		o(&cfg)
	}
	r := &loggedNode{log: &testlog.Buffer{}}
	r.Node = gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(r.log, nil)))
	return r
}

// request sends a request and reads the response. A non-empty body is sent as SDP. It
// is safe for concurrent use.
func (r *loggedNode) request(t *testing.T, method, url, token, body string) (fixture.Response, error) {
	t.Helper()
	headers := http.Header{}
	if body != "" {
		headers.Set("Content-Type", "application/sdp")
	}
	return r.send(t, method, url, token, body, headers)
}

func (r *loggedNode) send(t *testing.T, method, url, token, body string, headers http.Header) (fixture.Response, error) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		return fixture.Response{}, err
	}
	req.Header = headers
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := r.Client.Do(req)
	if err != nil {
		return fixture.Response{}, err
	}
	text, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close() // it was read, or failed
	return fixture.Response{StatusCode: resp.StatusCode, Header: resp.Header, Body: string(text)}, err
}

// post sends a peer's offer.
func (r *loggedNode) post(t *testing.T, path string, o peerOptions, sdp string) (fixture.Response, error) {
	t.Helper()
	headers := http.Header{"Content-Type": {"application/sdp"}}
	if o.from != "" {
		headers.Set("X-Forwarded-For", o.from)
	}
	return r.send(t, http.MethodPost, r.LocalURL()+path, o.token, sdp, headers)
}

// status returns the status of the peer's session, and false if it is unavailable.
func (r *loggedNode) status(t *testing.T, p *peer) (h fixture.SessionStatus, ok bool) {
	t.Helper()
	a, err := r.request(t, http.MethodGet, p.location+"/status", "", "")
	if err != nil || a.StatusCode != http.StatusOK {
		return h, false // for example, the node has stopped
	}
	return h, json.Unmarshal([]byte(a.Body), &h) == nil
}

// metric returns the value of a series in /metrics, or -1 if it is missing.
func (r *loggedNode) metric(t *testing.T, series string) float64 {
	t.Helper()
	a, err := r.request(t, http.MethodGet, r.AdminURL()+"/metrics", "", "")
	if err != nil {
		return -1
	}
	for line := range strings.Lines(a.Body) {
		if text, ok := strings.CutPrefix(line, series+" "); ok {
			var v float64
			if _, err := fmt.Sscan(text, &v); err != nil {
				return -1
			}
			return v
		}
	}
	return -1
}

// peerOptions configures a peer and its faults.
type peerOptions struct {
	codecs       []string            // by name; nil means H264 and opus
	offer        func(string) string // changes the offer that the gateway sees
	answer       func(string) string // changes the answer that the peer sees
	lose         uint32              // kinds of datagrams to drop from the start
	profiles     []dtls.SRTPProtectionProfile
	in, out      func([]byte) bool // select datagrams from and to the node to drop from the start
	suites       []dtls.CipherSuiteID
	tcp          bool   // use only ICE-TCP; path faults apply only to UDP
	ignoreAnswer bool   // never applies the answer
	token        string // bearer token of the POST
	from         string // X-Forwarded-For of the POST
	wrap         interceptor.Factory
}

// peer is a publisher or a viewer built on a PeerConnection.
type peer struct {
	pc       *webrtc.PeerConnection
	location string
	created  http.Header   // headers of the 201 response
	up       chan struct{} // closed when connected
	lose     atomic.Uint32
	wire     pathFaults
	tracks   map[string]*webrtc.TrackLocalStaticSample // by kind; publishers only
}

func codecsNamed(names []string) (list []gatewaytest.Codec) {
	if names == nil {
		names = []string{"H264", "opus"}
	}
	for _, c := range gatewaytest.Codecs() {
		for _, name := range names {
			if c.Name == name {
				list = append(list, c)
			}
		}
	}
	return list
}

// listenUDP opens a client's socket on the test's network.
func listenUDP(t *testing.T) net.PacketConn {
	t.Helper()
	socket, err := sim.ClientEnv(t).ListenUDP("udp4", netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	return socket
}

// newPeer creates a peer that has not sent an offer yet.
func newPeer(t *testing.T, o peerOptions) *peer {
	t.Helper()
	p := &peer{up: make(chan struct{}), tracks: map[string]*webrtc.TrackLocalStaticSample{}}
	p.lose.Store(o.lose)
	if o.in != nil {
		p.wire.in.Store(&o.in)
	}
	if o.out != nil {
		p.wire.out.Store(&o.out)
	}
	quiet := &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}
	mux := webrtc.NewICEUDPMux(quiet.NewLogger("mux"), faultyConn{listenUDP(t), &p.lose, &p.wire})
	settings := sim.Settings(t)
	settings.LoggerFactory = quiet
	settings.SetIncludeLoopbackCandidate(true)
	if o.tcp {
		settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeTCP4})
		settings.SetIPFilter(net.IP.IsLoopback)
	} else {
		settings.SetICEUDPMux(mux)
		settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	}
	if o.profiles != nil {
		settings.SetSRTPProtectionProfiles(o.profiles...)
	}
	if o.suites != nil {
		settings.SetDTLSCipherSuites(o.suites...)
	}
	engine := &webrtc.MediaEngine{}
	for _, c := range codecsNamed(o.codecs) {
		if err := engine.RegisterCodec(c.Parameters, c.Kind); err != nil {
			t.Fatal(err)
		}
	}
	registry := &interceptor.Registry{}
	if err := errors.Join(webrtc.ConfigureRTCPReports(registry), webrtc.ConfigureNack(engine, registry)); err != nil {
		t.Fatal(err)
	}
	if o.wrap != nil {
		registry.Add(o.wrap)
	}
	api := webrtc.NewAPI(webrtc.WithMediaEngine(engine), webrtc.WithSettingEngine(settings), webrtc.WithInterceptorRegistry(registry))
	var err error
	p.pc, err = api.NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.pc.GracefulClose(); err != nil {
			t.Errorf("close: %v", err)
		}
		_ = mux.Close() // the socket is no longer used
	})
	p.pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for b := make([]byte, 1<<11); ; { // pion reports only packets that are read; ends with the connection
			if _, _, err := track.Read(b); err != nil {
				return
			}
		}
	})
	var once sync.Once
	p.pc.OnConnectionStateChange(func(s webrtc.PeerConnectionState) {
		if s == webrtc.PeerConnectionStateConnected {
			once.Do(func() { close(p.up) })
		}
	})
	return p
}

// open posts the offer and applies the answer, unless o.ignoreAnswer is set.
func (p *peer) open(t *testing.T, r *loggedNode, path string, o peerOptions) {
	t.Helper()
	sdp := p.offer(t)
	if o.offer != nil {
		sdp = o.offer(sdp)
	}
	a, err := r.post(t, path, o, sdp)
	if err != nil || a.StatusCode != http.StatusCreated {
		t.Fatalf("%s: got %d %s (%v)", path, a.StatusCode, a.Body, err)
	}
	p.location, p.created = a.Header.Get("Location"), a.Header
	if o.ignoreAnswer {
		return
	}
	text := a.Body
	if o.answer != nil {
		text = o.answer(text)
	}
	if err := p.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: text}); err != nil {
		t.Fatalf("answer: %v\n%s", err, text)
	}
}

func (p *peer) offer(t *testing.T) string {
	t.Helper()
	offer, err := p.pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	gathered := webrtc.GatheringCompletePromise(p.pc)
	if err := p.pc.SetLocalDescription(offer); err != nil {
		t.Fatal(err)
	}
	<-gathered
	return p.pc.LocalDescription().SDP
}

// publisher opens a publisher's session.
func (r *loggedNode) publisher(t *testing.T, room string, o peerOptions) *peer {
	t.Helper()
	p := newPeer(t, o)
	p.addTracks(t, o)
	p.open(t, r, "/whip/"+room, o)
	return p
}

func (p *peer) addTracks(t *testing.T, o peerOptions) {
	t.Helper()
	for _, c := range codecsNamed(o.codecs) {
		track, err := webrtc.NewTrackLocalStaticSample(c.Parameters.RTPCodecCapability, c.Kind.String(), "faulty")
		if err != nil {
			t.Fatal(err)
		}
		sender, err := p.pc.AddTrack(track)
		if err != nil {
			t.Fatal(err)
		}
		go drainSender(sender) // ends with the connection
		p.tracks[c.Kind.String()] = track
	}
}

// drainSender discards the gateway's RTCP, including keyframe requests.
func drainSender(s *webrtc.RTPSender) {
	for {
		if _, _, err := s.ReadRTCP(); err != nil {
			return
		}
	}
}

// viewer opens a viewer's session.
func (r *loggedNode) viewer(t *testing.T, room string, o peerOptions) *peer {
	t.Helper()
	p := newPeer(t, o)
	added := map[webrtc.RTPCodecType]bool{}
	for _, c := range codecsNamed(o.codecs) {
		if added[c.Kind] {
			continue
		}
		added[c.Kind] = true
		_, err := p.pc.AddTransceiverFromKind(c.Kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		if err != nil {
			t.Fatal(err)
		}
	}
	p.open(t, r, "/whep/"+room, o)
	return p
}

// waitConnected waits until the peer is connected and returns it.
func (p *peer) waitConnected(t *testing.T) *peer {
	t.Helper()
	select {
	case <-p.up:
		return p
	case <-time.After(testwait.HangGuard):
		t.Fatal("the peer does not connect")
		return nil
	}
}

// startSending sends 30 video and 50 audio frames a second until ctx or the test ends.
// A nil function disables its track, and a nil frame only advances the timestamps, as in DTX.
func (p *peer) startSending(t *testing.T, ctx context.Context, video, audio func(n int) []byte) {
	t.Helper()
	ctx, cancel := context.WithCancel(ctx)
	var sending sync.WaitGroup
	t.Cleanup(func() { cancel(); sending.Wait() })
	for kind, frame := range map[string]func(int) []byte{"video": video, "audio": audio} {
		track, interval := p.tracks[kind], time.Second/30
		if kind == "audio" {
			interval = 20 * time.Millisecond
		}
		if frame == nil || track == nil {
			continue
		}
		sending.Go(func() {
			tick := time.NewTicker(interval)
			defer tick.Stop()
			for n, startTime := 0, time.Now(); ; {
				for ; time.Duration(n)*interval <= time.Since(startTime); n++ { // catch up on ticks that a busy machine dropped
					_ = track.WriteSample(media.Sample{Data: frame(n), Duration: interval}) // fails once the connection is closed
				}
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
				}
			}
		})
	}
}

// loopClip returns a function that yields the frames of an H.264 test clip in a loop.
func loopClip(t *testing.T, name string) func(n int) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(testenv.ModuleDir(t), "internal/rtc/sfu/testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return gatewaytest.LoopH264(b)
}

func opusFrame(n int) []byte { return []byte{0xfc, byte(n), byte(n >> 8), 0xff} }

// Functions that corrupt an SDP.

func otherFingerprint(sdp string) string {
	return regexp.MustCompile(`(a=fingerprint:sha-256 )(..)`).ReplaceAllStringFunc(sdp, func(s string) string {
		if strings.HasSuffix(s, "00") {
			return s[:len(s)-2] + "01"
		}
		return s[:len(s)-2] + "00"
	})
}

func otherPassword(sdp string) string {
	return regexp.MustCompile(`a=ice-pwd:\S+`).ReplaceAllString(sdp, "a=ice-pwd:aaaaaaaaaaaaaaaaaaaaaaaaaa")
}

// renumber returns a function that replaces a video payload type in an SDP.
func renumber(from, to string) func(string) string {
	at := regexp.MustCompile(`(m=video .*|a=(?:rtpmap|fmtp|rtcp-fb):)\b` + from + `\b`)
	return func(sdp string) string { return at.ReplaceAllString(sdp, "${1}"+to) }
}
