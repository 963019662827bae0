package session_test

import (
	"errors"
	"io"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A publisher connects in both DTLS roles and with each SRTP profile, and its packets
// arrive unchanged.
func TestPublisherConnects(t *testing.T) {
	t.Parallel()
	gcm := []dtls.SRTPProtectionProfile{dtls.SRTP_AEAD_AES_128_GCM}
	gcm256 := []dtls.SRTPProtectionProfile{dtls.SRTP_AEAD_AES_256_GCM}
	cm := []dtls.SRTPProtectionProfile{dtls.SRTP_AES128_CM_HMAC_SHA1_80}
	for _, c := range []struct {
		name string
		o    publisherOptions
	}{
		{"actpass, GCM", publisherOptions{profiles: gcm}},
		{"actpass, AES_CM only", publisherOptions{profiles: cm}},
		{"actpass, 256-bit GCM", publisherOptions{profiles: gcm256}},
		{"active, 256-bit GCM", publisherOptions{profiles: gcm256, offer: active}},
		{"passive, AES_CM only", publisherOptions{profiles: cm, offer: passive}},
		{"active, GCM", publisherOptions{profiles: gcm, offer: active}},
		{"active, AES_CM only", publisherOptions{profiles: cm, offer: active}},
		{"SSRCs not announced", publisherOptions{offer: unannounced}},
		{"one section, SSRC not announced", publisherOptions{offer: unannounced, kinds: []string{"video"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := publish(t, newTable(t, nil), c.o).awaitConnected()
			for kind := range p.tracks {
				in := p.track(kind)
				seq := p.send(kind, "hello")
				got := p.read(in, func(packet *rtp.Packet) bool { return packet.SequenceNumber == seq })
				if string(got.Payload) != "hello" || got.Timestamp != uint32(seq)*3000 || got.SSRC != in.SSRC || !got.Marker {
					t.Errorf("%s: got %v", kind, got)
				}
			}
			if i := p.session.Info(); i.State != "live" || i.Role != session.RolePublisher {
				t.Errorf("got %+v", i)
			}
		})
	}
}

func TestPublisherOverIPv6AndUnspecified(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		media string
		v6    bool
	}{{"[::1]:0", true}, {"[::]:0", true}, {"[::]:0", false}, {"0.0.0.0:0", false}} {
		t.Run(c.media, func(t *testing.T) {
			t.Parallel()
			testenv.NeedAddresses(t, c.media)
			table := newTable(t, func(cfg *session.Config) {
				cfg.Media = netip.MustParseAddrPort(c.media)
				cfg.Candidates = []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:0")}
				if c.v6 {
					cfg.Candidates = []netip.AddrPort{netip.MustParseAddrPort("[::1]:0")}
				}
			})
			p := publish(t, table, publisherOptions{v6: c.v6}).awaitConnected()
			p.track("video")
		})
	}
}

// A NACKed packet is retransmitted and read as the original packet.
func TestPublisherRepairs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		offer func(string) string
	}{{"announced", nil}, {"not announced", unannounced}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := publish(t, newTable(t, nil), publisherOptions{offer: c.offer}).awaitConnected()
			in := p.track("video")
			seq := p.send("video", "again")
			same := func(packet *rtp.Packet) bool { return packet.SequenceNumber == seq }
			first := p.read(in, same)
			err := in.WriteRTCP([]rtcp.Packet{&rtcp.TransportLayerNack{
				SenderSSRC: 1, MediaSSRC: in.SSRC, Nacks: rtcp.NackPairsFromSequenceNumbers([]uint16{seq}),
			}})
			if err != nil {
				t.Fatal(err)
			}
			second := p.read(in, same)
			if string(second.Payload) != "again" || second.SSRC != first.SSRC || second.PayloadType != first.PayloadType ||
				second.Timestamp != first.Timestamp || second.Marker != first.Marker {
				t.Errorf("got %v, want %v", second, first)
			}
		})
	}
}

func TestPublisherTrackDescription(t *testing.T) {
	t.Parallel()
	p := publish(t, newTable(t, nil), publisherOptions{}).awaitConnected()
	in := p.track("video")
	if in.Codec.MimeType != webrtc.MimeTypeVP8 || in.Codec.ClockRate != 90000 || in.RID != "" {
		t.Errorf("got %+v", in.Codec)
	}
	found := false
	for id, kind := range in.Extensions {
		found = found || kind == packet.ExtensionTransportCC && id > 0
	}
	if !found {
		t.Errorf("no transport-wide sequence number among %v", in.Extensions)
	}
	testwait.Eventually(t, "a sender report", func() bool {
		p.send("video", "more")
		return p.reports.Load() > 0
	})
}

// The publisher receives receiver reports and transport-wide feedback.
func TestPublisherGetsFeedback(t *testing.T) {
	t.Parallel()
	p := publish(t, newTable(t, nil), publisherOptions{}).awaitConnected()
	in := p.track("video")
	testwait.Eventually(t, "a receiver report", func() bool {
		p.send("video", "more")
		return p.reported.Load() == in.SSRC
	})
	testwait.Eventually(t, "transport-wide feedback", func() bool {
		p.send("video", "more")
		return p.arrivals.Load() > 0
	})
}

func TestPublisherLeaves(t *testing.T) {
	t.Parallel()
	p := publish(t, newTable(t, nil), publisherOptions{}).awaitConnected()
	in := p.track("video")
	if err := p.pc.Close(); err != nil {
		t.Fatal(err)
	}
	p.ended(diagnosis.CausePeerClosed)
	if _, err := io.Copy(io.Discard, in); err != nil {
		t.Errorf("track: got %v, want EOF", err)
	}
}

func TestPublisherIsKicked(t *testing.T) {
	t.Parallel()
	p := publish(t, newTable(t, nil), publisherOptions{}).awaitConnected()
	p.session.Close(diagnosis.CauseKicked)
	p.ended(diagnosis.CauseKicked)
	testwait.Eventually(t, "close_notify at the publisher", func() bool {
		return p.pc.ConnectionState() == webrtc.PeerConnectionStateClosed
	})
}

func TestPublisherRefusedAfterConnecting(t *testing.T) {
	t.Parallel()
	p := publish(t, newTable(t, nil), publisherOptions{connected: func() error { return errors.New("taken") }})
	p.ended(diagnosis.CauseReplaced)
}

func TestPublisherWithAnotherFingerprint(t *testing.T) {
	t.Parallel()
	for name, role := range map[string]func(string) string{"server": active, "client": passive} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := publish(t, newTable(t, nil), publisherOptions{offer: func(sdp string) string {
				return otherFingerprint(role(sdp))
			}})
			p.ended(diagnosis.CauseFingerprint)
		})
	}
}

func TestPublisherNeverConnects(t *testing.T) {
	t.Parallel()
	const timeout = 8 * time.Second // refused checks are remembered for 10 s
	table := newTable(t, func(c *session.Config) { c.ConnectTimeout = timeout })
	p := publish(t, table, publisherOptions{offer: func(sdp string) string {
		return otherUFrag(sdp) // so that all its checks are wrong
	}})
	testwait.Eventually(t, "a refused check", p.session.ChecksRefused)
	p.session.Sweep(time.Now().Add(timeout))
	p.ended(diagnosis.CauseICERefused)
}

func TestPublisherFallsSilent(t *testing.T) {
	t.Parallel()
	table := newTable(t, func(c *session.Config) { c.ConsentTimeout = time.Hour })
	p := publish(t, table, publisherOptions{keepalive: time.Hour, silent: true}).awaitConnected()
	p.session.Sweep(time.Now().Add(time.Hour + time.Minute))
	p.ended(diagnosis.CauseConsentLost)
}

// A publisher without media stays connected while its checks arrive.
func TestPublisherPauses(t *testing.T) {
	t.Parallel()
	const consent = time.Hour
	table := newTable(t, func(c *session.Config) { c.ConsentTimeout = consent })
	p := publish(t, table, publisherOptions{keepalive: 50 * time.Millisecond}).awaitConnected()
	for range 5 {
		now := time.Now()
		testwait.Eventually(t, "another check", func() bool { return p.session.LastReceived().After(now) })
		p.session.Sweep(now.Add(consent))
	}
	if i := p.session.Info(); i.State == "ended" {
		t.Errorf("the session ended with %q", i.Cause)
	}
}

// An ICE restart changes addresses and credentials, but the tracks continue.
func TestPublisherRestartsICE(t *testing.T) {
	t.Parallel()
	p := publish(t, newTable(t, nil), publisherOptions{}).awaitConnected()
	in := p.track("video")
	for range 3 {
		p.restart()
		p.awaitResumed(in)
	}
	select {
	case other := <-p.incoming:
		t.Errorf("got a new track %d after the restart, want %d to continue", other.SSRC, in.SSRC)
	default:
	}
}

// If a valid offer cannot be answered, Closed is not called, although pion reports that
// its connection closed.
func TestPublisherUnanswered(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("y", 4000)
	text := strings.NewReplacer(
		"a=fmtp:111 minptime=10;useinbandfec=1", "a=fmtp:111 x="+long,
		"a=rtpmap:96 H264/90000", "a=rtpmap:96 VP8/90000\r\na=fmtp:96 x="+long,
	).Replace(string(testdata(t, "fixtures/o_ok.sdp")))
	offer := parseOffer(t, text)
	if err := offer.CheckPublish(); err != nil {
		t.Fatal(err)
	}
	_, err := newTable(t, nil).OpenPublisher(offer, session.PublisherSetup{
		Labels: session.Labels{Room: "demo", Publication: "main"},
		Closed: func(c diagnosis.Cause) { t.Errorf("got Closed(%v) for a session that was never opened", c) },
	})
	if got := problem(t, err); got != negotiate.ProblemTooComplex {
		t.Errorf("got %v, want sdp-too-complex", err)
	}
}
