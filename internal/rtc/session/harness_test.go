package session_test

import (
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/ice/v4"
	"github.com/pion/logging"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// waitTimeout limits every wait in these tests. A passing test never gets near it.
const waitTimeout = testwait.HangGuard

var vp8 = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}

// newTable opens a table on loopback and closes it when the test ends.
func newTable(t testing.TB, change func(*session.Config)) *session.Table {
	t.Helper()
	cfg := session.Config{Node: "n1", Media: netip.MustParseAddrPort("127.0.0.1:0")}
	if change != nil {
		change(&cfg)
	}
	table, err := session.NewTable(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := table.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return table
}

// testViewer is a viewer built on a pion PeerConnection, with its session.
type testViewer struct {
	t       *testing.T
	pc      *webrtc.PeerConnection
	session *session.Session
	table   *session.Table

	connected chan *egress.Viewer
	sections  []negotiate.ViewerSection // valid once connected
	closed    chan diagnosis.Cause
	packets   chan *rtp.Packet
	source    *source
}

// viewerOptions customizes a test viewer.
type viewerOptions struct {
	profiles  []dtls.SRTPProtectionProfile
	offer     func(sdp string) string      // changes the offer that the table sees
	answer    func(sdp string) string      // changes the answer that the viewer sees
	connected func()                       // runs inside the callback
	prepare   func(*webrtc.PeerConnection) // runs before the offer is created
	tcp       bool                         // use only ICE-TCP
}

// view opens a session for a new PeerConnection and lets it connect.
func view(t *testing.T, table *session.Table, o viewerOptions) *testViewer {
	t.Helper()
	w := &testViewer{
		t: t, table: table, pc: newPeer(t, o),
		connected: make(chan *egress.Viewer, 1), closed: make(chan diagnosis.Cause, 1),
		packets: make(chan *rtp.Packet, 64), source: &source{},
	}
	w.pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for {
			p, _, err := track.ReadRTP()
			if err != nil {
				return
			}
			select {
			case w.packets <- p:
			default:
			}
		}
	})
	if o.prepare != nil {
		o.prepare(w.pc)
	}
	offer, err := w.pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.pc.SetLocalDescription(offer); err != nil {
		t.Fatal(err)
	}
	text := offer.SDP
	if o.offer != nil {
		text = o.offer(text)
	}
	parsed, err := negotiate.ParseOffer([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	w.session, err = table.OpenViewer(parsed, session.ViewerSetup{
		Labels: session.Labels{Room: "demo", Publication: "main"},
		Prefer: []webrtc.RTPCodecCapability{vp8},
		Connected: func(v *egress.Viewer, sections []negotiate.ViewerSection) {
			w.sections = sections
			w.bind(v)
			if o.connected != nil {
				o.connected()
			}
			w.connected <- v
		},
		Closed: func(c diagnosis.Cause) { w.closed <- c },
	})
	if err != nil {
		t.Fatal(err)
	}
	answer := string(w.session.Answer())
	if o.answer != nil {
		answer = o.answer(answer)
	}
	if err := w.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer}); err != nil {
		t.Fatalf("answer: %v\n%s", err, answer)
	}
	return w
}

// newPeer returns a PeerConnection that receives audio and video.
func newPeer(t *testing.T, o viewerOptions) *webrtc.PeerConnection {
	t.Helper()
	var media webrtc.MediaEngine
	if err := media.RegisterDefaultCodecs(); err != nil {
		t.Fatal(err)
	}
	var set webrtc.SettingEngine
	set.SetIncludeLoopbackCandidate(true)
	set.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	set.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	if o.tcp {
		set.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeTCP4})
	}
	set.SetIPFilter(net.IP.IsLoopback)
	set.LoggerFactory = &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}
	if o.profiles != nil {
		set.SetSRTPProtectionProfiles(o.profiles...)
	}
	pc, err := webrtc.NewAPI(webrtc.WithMediaEngine(&media), webrtc.WithSettingEngine(set)).NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pc.GracefulClose() })
	for _, kind := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
		if _, err := pc.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly}); err != nil {
			t.Fatal(err)
		}
	}
	return pc
}

// source is a video source without a packet history.
type source struct {
	seq      uint64
	requests atomic.Int64 // keyframe requests
}

func (*source) Packet(uint64) *packet.Packet      { return nil }
func (*source) Clock(time.Time) (uint32, bool)    { return 0, false }
func (*source) Expected(time.Time) (uint32, bool) { return 0, false }
func (*source) Timeline() any                     { return nil }
func (s *source) RequestKeyframe()                { s.requests.Add(1) }

func (w *testViewer) bind(v *egress.Viewer) {
	s := v.Stream("video")
	if s == nil {
		w.t.Error("no video stream")
		return
	}
	for _, section := range w.sections {
		if f, ok := section.Format(vp8); ok {
			s.Bind(w.source, f, nil)
			return
		}
	}
	w.t.Error("no VP8 in the answer")
}

// send writes one keyframe of one packet.
func (w *testViewer) send(v *egress.Viewer, payload string) {
	w.source.seq++
	v.Stream("video").Write(&packet.Packet{
		Seq: 1<<16 + w.source.seq, Timestamp: uint32(w.source.seq) * 3000, Marker: true, Key: true,
		Payload: []byte("\x10\x00" + payload), Arrived: time.Now(),
	})
}

// awaitConnected waits until the session is connected.
func (w *testViewer) awaitConnected() *egress.Viewer {
	w.t.Helper()
	select {
	case v := <-w.connected:
		return v
	case c := <-w.closed:
		w.t.Fatalf("session ended with %s before connecting", c)
	case <-time.After(waitTimeout):
		w.t.Fatalf("not connected: %+v, %+v", w.session.Info(), w.table.Stats())
	}
	return nil
}

// ended waits for the end of the session.
func (w *testViewer) ended(want diagnosis.Cause) {
	w.t.Helper()
	select {
	case c := <-w.closed:
		if c != want {
			w.t.Errorf("got cause %q, want %q", c, want)
		}
	case <-time.After(waitTimeout):
		w.t.Fatalf("the session did not end: %+v", w.session.Info())
	}
	<-w.session.Done()
	if _, err := w.table.Find(w.session.ID()); err == nil {
		w.t.Error("an ended session is still found")
	}
	if !w.table.Ended(w.session.ID()) {
		w.t.Error("got Ended false, want true")
	}
}

// awaitMedia sends frames until the viewer receives one.
func (w *testViewer) awaitMedia(v *egress.Viewer, payload string) {
	w.t.Helper()
	limit := time.After(waitTimeout)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case p := <-w.packets:
			if strings.HasSuffix(string(p.Payload), payload) {
				return
			}
		case <-tick.C:
			w.send(v, payload)
		case <-limit:
			w.t.Fatalf("no media: %+v", v.Stats())
		}
	}
}

// transport waits for a state of the viewer's DTLS transport. It accepts closed for
// failed, because the state may advance between polls.
func (w *testViewer) transport(want webrtc.DTLSTransportState) {
	w.t.Helper()
	testwait.Eventually(w.t, "DTLS transport "+want.String(), func() bool {
		got := w.pc.GetTransceivers()[0].Receiver().Transport().State()
		return got == want || want == webrtc.DTLSTransportStateFailed && got == webrtc.DTLSTransportStateClosed
	})
}
