package session_test

import (
	"io"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/logging"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// testPublisher is a publisher built on a pion PeerConnection, with its session.
type testPublisher struct {
	t       *testing.T
	pc      *webrtc.PeerConnection
	tracks  map[string]*webrtc.TrackLocalStaticRTP // by kind
	session *session.Session
	seq     uint16

	connected chan struct{}
	incoming  chan *transport.IncomingTrack
	closed    chan diagnosis.Cause
	reports   atomic.Int32 // sender reports received by the gateway

	reported atomic.Uint32 // SSRC of the last receiver report
	arrivals atomic.Int32  // transport-wide feedback packets
}

// publisherOptions customizes a test publisher.
type publisherOptions struct {
	profiles  []dtls.SRTPProtectionProfile
	offer     func(sdp string) string // changes the offer that the table sees
	connected func() error
	v6        bool
	tcp       bool          // use only ICE-TCP
	keepalive time.Duration // interval of its checks
	silent    bool          // send no RTCP reports
	kinds     []string
}

// publish opens a session for a new PeerConnection and lets it connect.
func publish(t *testing.T, table *session.Table, o publisherOptions) *testPublisher {
	t.Helper()
	p := newTestPublisher(t, o)
	p.open(table, o)
	return p
}

func (p *testPublisher) open(table *session.Table, o publisherOptions) {
	t := p.t
	t.Helper()
	offer, err := p.pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.pc.SetLocalDescription(offer); err != nil {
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
	if err := table.CheckPublish(parsed); err != nil {
		t.Fatal(err)
	}
	p.session, err = table.OpenPublisher(parsed, session.PublisherSetup{
		Labels: session.Labels{Room: "demo", Publication: "main"},
		Connected: func() error {
			defer close(p.connected)
			if o.connected != nil {
				return o.connected()
			}
			return nil
		},
		Track: func(in *transport.IncomingTrack) {
			in.OnSenderReport = func(uint64, uint32, time.Time) { p.reports.Add(1) }
			p.incoming <- in
		},
		Closed: func(c diagnosis.Cause) { p.closed <- c },
	})
	if err != nil {
		t.Fatal(err)
	}
	p.accept(string(p.session.Answer()))
}

func (p *testPublisher) accept(answer string) {
	p.t.Helper()
	err := p.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer})
	if err != nil {
		p.t.Fatalf("answer: %v\n%s", err, answer)
	}
}

// newTestPublisher returns a publisher that sends Opus and VP8.
func newTestPublisher(t *testing.T, o publisherOptions) *testPublisher {
	t.Helper()
	p := &testPublisher{
		t: t, tracks: make(map[string]*webrtc.TrackLocalStaticRTP),
		connected: make(chan struct{}), incoming: make(chan *transport.IncomingTrack, 64), closed: make(chan diagnosis.Cause, 1),
	}
	var media webrtc.MediaEngine
	if err := media.RegisterDefaultCodecs(); err != nil {
		t.Fatal(err)
	}
	var chain interceptor.Registry
	if !o.silent {
		if err := webrtc.ConfigureTWCCHeaderExtensionSender(&media, &chain); err != nil {
			t.Fatal(err)
		}
		if err := webrtc.RegisterDefaultInterceptors(&media, &chain); err != nil {
			t.Fatal(err)
		}
	}
	set := sim.Settings(t)
	set.SetIncludeLoopbackCandidate(true)
	set.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	set.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	if o.tcp {
		set.DisableCloseByDTLS(true) // see TestPublisherOverTCP
		set.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeTCP4})
	}
	if o.v6 {
		conn, err := net.ListenUDP("udp6", &net.UDPAddr{IP: net.IPv6loopback})
		if err != nil {
			t.Fatal(err)
		}
		mux := ice.NewUDPMuxDefault(ice.UDPMuxParams{UDPConn: conn}) // pion does not gather ::1 by itself
		t.Cleanup(func() { _ = mux.Close() })
		set.SetICEUDPMux(mux)
		set.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP6})
	}
	if o.keepalive != 0 {
		set.SetICETimeouts(time.Minute, time.Minute, o.keepalive)
	}
	set.SetInterfaceFilter(func(name string) bool { return strings.HasPrefix(name, "lo") })
	set.LoggerFactory = &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}
	if o.profiles != nil {
		set.SetSRTPProtectionProfiles(o.profiles...)
	}
	var err error
	p.pc, err = webrtc.NewAPI(webrtc.WithMediaEngine(&media), webrtc.WithSettingEngine(set),
		webrtc.WithInterceptorRegistry(&chain)).NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.pc.GracefulClose() })
	if o.kinds == nil {
		o.kinds = []string{"audio", "video"}
	}
	for _, kind := range o.kinds {
		p.add(kind)
	}
	return p
}

func (p *testPublisher) add(kind string) {
	p.t.Helper()
	codec := vp8
	if kind == "audio" {
		codec = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}
	}
	track, err := webrtc.NewTrackLocalStaticRTP(codec, kind, "test")
	if err != nil {
		p.t.Fatal(err)
	}
	sender, err := p.pc.AddTrack(track)
	if err != nil {
		p.t.Fatal(err)
	}
	p.tracks[kind] = track
	go p.watch(sender)
}

// watch reads the feedback to a sender until the PeerConnection ends.
func (p *testPublisher) watch(sender *webrtc.RTPSender) {
	for {
		packets, _, err := sender.ReadRTCP()
		if err != nil {
			return
		}
		for _, packet := range packets {
			switch packet := packet.(type) {
			case *rtcp.ReceiverReport:
				for _, block := range packet.Reports {
					p.reported.Store(block.SSRC)
				}
			case *rtcp.TransportLayerCC:
				p.arrivals.Add(1)
			}
		}
	}
}

// send writes one packet and returns its sequence number.
func (p *testPublisher) send(kind, payload string) uint16 {
	p.t.Helper()
	p.seq++
	err := p.tracks[kind].WriteRTP(&rtp.Packet{
		Version: 2, SequenceNumber: p.seq, Timestamp: uint32(p.seq) * 3000, Marker: true,
		Payload: []byte(payload),
	})
	if err != nil {
		p.t.Fatalf("send: %v", err)
	}
	return p.seq
}

// awaitConnected waits until the session is connected.
func (p *testPublisher) awaitConnected() *testPublisher {
	p.t.Helper()
	select {
	case <-p.connected:
	case c := <-p.closed:
		p.t.Fatalf("session ended with %s before connecting", c)
	case <-time.After(waitTimeout):
		p.t.Fatalf("not connected: %+v", p.session.Info())
	}
	testwait.Eventually(p.t, "publisher's own end connected", func() bool {
		return p.pc.ConnectionState() == webrtc.PeerConnectionStateConnected
	})
	return p
}

// track sends packets until the gateway announces the track of that kind.
func (p *testPublisher) track(kind string) *transport.IncomingTrack {
	p.t.Helper()
	limit := time.After(waitTimeout)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		p.send(kind, "first")
		select {
		case in := <-p.incoming:
			if in.Kind != kind {
				p.t.Fatalf("got a track of kind %s, want %s", in.Kind, kind)
			}
			return in
		case <-tick.C:
		case <-limit:
			p.t.Fatalf("no %s track: %+v", kind, p.session.Info())
		}
	}
}

// read returns the first packet of a track that ok accepts.
func (p *testPublisher) read(in *transport.IncomingTrack, ok func(*rtp.Packet) bool) *rtp.Packet {
	p.t.Helper()
	found := make(chan *rtp.Packet, 1)
	go func() {
		defer close(found)
		b := make([]byte, 2048)
		for {
			n, err := in.Read(b)
			if err != nil {
				return
			}
			var packet rtp.Packet
			if err := packet.Unmarshal(b[:n]); err != nil {
				p.t.Errorf("not RTP: %v", err)
				return
			}
			if ok(&packet) {
				packet.Payload = append([]byte(nil), packet.Payload...)
				found <- &packet
				return
			}
		}
	}()
	select {
	case packet := <-found:
		if packet == nil {
			p.t.Fatal("the track ended")
		}
		return packet
	case <-time.After(waitTimeout):
		p.t.Fatal("the packet did not arrive")
	}
	return nil
}

// awaitResumed sends packets until one of them arrives.
func (p *testPublisher) awaitResumed(in *transport.IncomingTrack) {
	p.t.Helper()
	start := time.Now()
	limit := time.After(waitTimeout)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	payload := "since " + start.String()
	got := make(chan struct{})
	go func() {
		defer close(got)
		p.read(in, func(packet *rtp.Packet) bool { return string(packet.Payload) == payload })
	}()
	for {
		select {
		case <-got:
			p.t.Logf("media after %v", time.Since(start))
			return
		case <-tick.C:
			p.send("video", payload)
		case <-limit:
			p.t.Fatal("no media after the restart")
		}
	}
}

// ended waits for the end of the session.
func (p *testPublisher) ended(want diagnosis.Cause) {
	p.t.Helper()
	select {
	case c := <-p.closed:
		if c != want {
			p.t.Errorf("got cause %q, want %q", c, want)
		}
	case <-time.After(waitTimeout):
		p.t.Fatalf("the session did not end: %+v", p.session.Info())
	}
	<-p.session.Done()
}

var announcements = regexp.MustCompile(`(?m)^a=(ssrc|ssrc-group|msid):.*\r\n`)

// unannounced removes the SSRC and msid lines from an offer.
func unannounced(sdp string) string { return announcements.ReplaceAllString(sdp, "") }

// active makes the publisher the DTLS client.
func active(sdp string) string { return strings.ReplaceAll(sdp, "a=setup:actpass", "a=setup:active") }

var ufragLine = regexp.MustCompile(`(?m)^a=ice-ufrag:.*\r\n`)

// otherUFrag replaces the offer's ufrag, so that the publisher's checks are refused.
func otherUFrag(sdp string) string { return ufragLine.ReplaceAllString(sdp, "a=ice-ufrag:other\r\n") }

// restart performs an ICE restart.
func (p *testPublisher) restart() {
	p.t.Helper()
	offer, err := p.pc.CreateOffer(&webrtc.OfferOptions{ICERestart: true})
	if err != nil {
		p.t.Fatal(err)
	}
	if err := p.pc.SetLocalDescription(offer); err != nil {
		p.t.Fatal(err)
	}
	parsed, err := negotiate.ParseOffer([]byte(offer.SDP))
	if err != nil {
		p.t.Fatal(err)
	}
	reply, _, err := p.session.Restart(&negotiate.Fragment{UFrag: parsed.UFrag, Pwd: parsed.Pwd})
	if err != nil {
		p.t.Fatal(err)
	}
	f, err := negotiate.ParseFragment(reply)
	if err != nil {
		p.t.Fatal(err)
	}
	answer := p.pc.CurrentRemoteDescription().SDP
	answer = ufragLine.ReplaceAllString(answer, "a=ice-ufrag:"+f.UFrag+"\r\n")
	answer = regexp.MustCompile(`(?m)^a=ice-pwd:.*\r\n`).ReplaceAllString(answer, "a=ice-pwd:"+f.Pwd+"\r\n")
	p.accept(answer)
}
