package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// firstWrite is a connection that records the first datagram written and then fails.
type firstWrite struct {
	net.PacketConn
	datagram []byte
	done     chan struct{}
}

func (c *firstWrite) WriteTo(b []byte, _ net.Addr) (int, error) {
	if c.datagram == nil {
		c.datagram = append([]byte(nil), b...)
		close(c.done)
	}
	return len(b), nil
}

func (c *firstWrite) ReadFrom([]byte) (int, net.Addr, error) {
	<-c.done
	return 0, nil, errors.New("broken")
}

func (c *firstWrite) Close() error                     { return nil }
func (c *firstWrite) LocalAddr() net.Addr              { return &net.UDPAddr{} }
func (c *firstWrite) SetDeadline(time.Time) error      { return nil }
func (c *firstWrite) SetReadDeadline(time.Time) error  { return nil }
func (c *firstWrite) SetWriteDeadline(time.Time) error { return nil }

// clientHello returns the first datagram of a client that offers these profiles.
func clientHello(t *testing.T, profiles ...dtls.SRTPProtectionProfile) []byte {
	t.Helper()
	socket := &firstWrite{done: make(chan struct{})}
	var options []dtls.ClientOption
	if len(profiles) > 0 {
		options = append(options, dtls.WithSRTPProtectionProfiles(profiles...))
	}
	conn, err := dtls.ClientWithOptions(socket, &net.UDPAddr{}, append(options, dtls.WithInsecureSkipVerify(true))...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err == nil {
		t.Fatal("got a handshake over a broken socket, want an error")
	}
	_ = conn.Close() // the socket is already broken
	return socket.datagram
}

func TestClientHelloProfiles(t *testing.T) {
	for _, tt := range []struct {
		name  string
		hello []byte
		want  profileMatch
	}{
		{"supported", clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_80), profilesCommon},
		{"one supported", clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_32, dtls.SRTP_AEAD_AES_128_GCM), profilesCommon},
		{"unsupported", clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_32), profilesUnsupported},
		{"no SRTP", clientHello(t), profilesUnsupported},
	} {
		var e diagnostics
		e.ReceivedDTLS(tt.hello)
		if got := profileMatch(e.profiles.Load()); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
	// A truncated ClientHello of any length is inconclusive.
	hello := clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_32)
	for n := range len(hello) - 1 {
		var e diagnostics
		e.ReceivedDTLS(hello[:n])
		if got := profileMatch(e.profiles.Load()); got != profilesUnknown {
			t.Fatalf("%d of %d bytes: got %d, want profilesUnknown", n, len(hello), got)
		}
	}
}

func TestFailureCause(t *testing.T) {
	alert := func(level, description byte, epoch byte) []byte {
		return []byte{recordAlert, 0xfe, 0xfd, 0, epoch, 0, 0, 0, 0, 0, 1, 0, 2, level, description}
	}
	foreign := clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_32)
	common := clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_80)
	for _, tt := range []struct {
		name      string
		in, out   [][]byte
		want      diagnosis.Cause
		alertSeen bool
	}{
		{"nothing seen", nil, nil, diagnosis.CauseDTLSFailed, false},
		{"no profile, as server", [][]byte{foreign}, [][]byte{alert(2, 71, 0)}, diagnosis.CauseNoProfile, true},
		{"no profile, as client", [][]byte{alert(2, 71, 0)}, nil, diagnosis.CauseNoProfile, true},
		{"no suite, as server", [][]byte{common}, [][]byte{alert(2, 71, 0)}, diagnosis.CauseDTLSFailed, true},
		{"the peer refuses our certificate", [][]byte{alert(2, 42, 0)}, nil, diagnosis.CauseFingerprint, true},
		{"some other alert", [][]byte{alert(2, 40, 0)}, nil, diagnosis.CauseDTLSFailed, true},
		{"a warning", [][]byte{alert(1, 71, 0)}, nil, diagnosis.CauseDTLSFailed, false},
		{"encrypted", [][]byte{alert(2, 71, 1)}, nil, diagnosis.CauseDTLSFailed, false},
	} {
		var e diagnostics
		for _, b := range tt.in {
			e.ReceivedDTLS(b)
		}
		for _, b := range tt.out {
			e.SentDTLS(b)
		}
		if got := e.failureCause(); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
		if got := e.alertIn.Load() != 0 || e.alertOut.Load() != 0; got != tt.alertSeen {
			t.Errorf("%s: got alert seen = %t, want the opposite", tt.name, got)
		}
	}
}

func TestWaitingCause(t *testing.T) {
	const public, private = "203.0.113.7", "10.0.0.1"
	start := time.Now()
	const soon, late = noticeAfter - time.Millisecond, noticeAfter
	for _, tt := range []struct {
		name           string
		since, reached time.Duration // reached is negative if no check succeeded
		checks         uint64
		answered       bool
		from, at       string // the peer's address and the gateway's candidate
		want           diagnosis.Cause
	}{
		{"too early", soon, -1, 0, false, public, private, ""},
		{"no check", late, -1, 0, false, public, public, diagnosis.CauseNoICE},
		{"no check, private peer", late, -1, 0, false, "192.168.1.2", private, diagnosis.CauseNoICE},
		{"no check, unknown peer address", late, -1, 0, false, "", private, diagnosis.CauseNoICE},
		{"a private address offered to the internet", late, -1, 0, false, public, private, diagnosis.CausePrivateAddress},
		{"carrier-grade NAT address", late, -1, 0, false, public, "100.64.1.1", diagnosis.CausePrivateAddress},
		{"only another IP version", late, -1, 0, false, "2001:db8::1", public, diagnosis.CauseAddressFamily},
		{"wrong checks", late, -1, 3, false, public, private, diagnosis.CauseICERefused},
		{"reached late", late + time.Second, late, 1, false, public, public, ""},
		{"no answer arrives", late + time.Second, time.Second, 9, false, public, public, diagnosis.CauseOneWay},
		{"no handshake", late + time.Second, time.Second, 9, true, public, public, diagnosis.CauseDTLSTimeout},
	} {
		var e diagnostics
		e.checks.Store(tt.checks)
		e.answered.Store(tt.answered)
		s := attempt{ufrag: "mine", traces: mux.NewTraces(), candidates: []netip.AddrPort{netip.AddrPortFrom(netip.MustParseAddr(tt.at), 8189)}}
		s.peer.Addr, _ = netip.ParseAddr(tt.from) // "" is the zero Addr
		first := time.Time{}
		if tt.reached >= 0 {
			first = start.Add(tt.reached)
		}
		if got := s.waitingCause(&e, start.Add(tt.since), start, first); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
		s.traces.Add([]byte("mine"), start.Add(tt.since)) // a check that uses an old answer
		if got := s.waitingCause(&e, start.Add(tt.since), start, first); first.IsZero() && tt.want != "" && got != diagnosis.CauseICERefused {
			t.Errorf("%s, with an old answer: got %q, want %q", tt.name, got, diagnosis.CauseICERefused)
		}
	}
}

// A relay refusal is remembered, because the client may not try again.
func TestRelayRefused(t *testing.T) {
	m, now := mux.NewTraces(), time.Now()
	candidates := []netip.AddrPort{netip.MustParseAddrPort("203.0.113.1:8189")}
	client := netip.MustParseAddr("198.51.100.7")
	for _, tt := range []struct {
		name, session string
		from          netip.Addr
		want          diagnosis.Cause
	}{
		{"its own credentials", "node.session1", netip.Addr{}, diagnosis.CauseRelayRefused},
		{"credentials that predate the session", "node.session2", client, diagnosis.CauseRelayRefused},
		{"another session", "node.session3", netip.MustParseAddr("198.51.100.8"), diagnosis.CauseNoICE},
		{"another session on loopback", "node.session4", netip.MustParseAddr("127.0.0.1"), diagnosis.CauseNoICE},
	} {
		m.AddRelayRefusal("node.session1", client)
		m.AddRelayRefusal("other", netip.MustParseAddr("127.0.0.1"))
		s, e := attempt{peer: Peer{SessionID: tt.session, Addr: tt.from}, candidates: candidates, traces: m}, &diagnostics{}
		for _, later := range []time.Duration{0, time.Minute} {
			if got := s.noICECause(e, now.Add(later)); got != tt.want {
				t.Errorf("%s, after %v: got %s, want %s", tt.name, later, got, tt.want)
			}
		}
	}
}

// A path is lost when checks are overdue. A peer that sends no checks only counts as
// silent.
func TestPathLost(t *testing.T) {
	start := time.Now()
	for _, tt := range []struct {
		name                string
		interval            time.Duration // between checks
		lastReceived, quiet time.Duration // from the last check to the last packet; silence after that
		want                bool
	}{
		{"a browser that pauses", 2500 * time.Millisecond, 0, 3 * time.Second, false},
		{"a browser that is gone", 2500 * time.Millisecond, 2 * time.Second, 3500 * time.Millisecond, true},
		{"checks every six seconds", 6 * time.Second, time.Second, 7 * time.Second, false},
		{"checks every six seconds stop", 6 * time.Second, time.Second, 8 * time.Second, true},
		{"no checks beside media", 50 * time.Millisecond, time.Minute, 30 * time.Second, false},
	} {
		var e diagnostics
		e.accepted.Store(start.UnixNano())
		e.maxInterval.Store(int64(tt.interval))
		lastReceived := start.Add(tt.lastReceived)
		if got := e.pathLost(lastReceived.Add(tt.quiet), lastReceived); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
	var e diagnostics
	if e.pathLost(start.Add(time.Hour), start) {
		t.Error("got a lost path for a peer that never connected")
	}
}

// FuzzDiagnostics checks that unauthenticated DTLS datagrams cannot cause a panic.
func FuzzDiagnostics(f *testing.F) {
	f.Add([]byte{recordAlert, 0xfe, 0xfd, 0, 0, 0, 0, 0, 0, 0, 1, 0, 2, 2, 71})
	f.Add([]byte{recordHandshake, 0xfe, 0xfd, 0, 0, 0, 0, 0, 0, 0, 1, 0, 40, 1, 0, 0, 28, 0, 0, 0, 0, 0, 0, 0, 28})
	f.Fuzz(func(_ *testing.T, b []byte) {
		var e diagnostics
		e.ReceivedDTLS(b)
		e.SentDTLS(b)
		e.failureCause()
	})
}
