package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/internal/mux"
)

// firstWrite is a socket that keeps the first datagram and is then broken.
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

// clientHello is the first record of a client with these profiles.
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
		t.Fatal("a handshake over a broken socket")
	}
	_ = conn.Close() // of a broken socket
	return socket.datagram
}

func TestProfilesOfAClientHello(t *testing.T) {
	for _, tt := range []struct {
		name  string
		hello []byte
		want  profileMatch
	}{
		{"ours", clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_80), profilesCommon},
		{"one of ours", clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_32, dtls.SRTP_AEAD_AES_128_GCM), profilesCommon},
		{"another", clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_32), profilesUnsupported},
		{"no SRTP", clientHello(t), profilesUnsupported},
	} {
		var e diagnostics
		e.ReceivedDTLS(tt.hello)
		if got := profileMatch(e.profiles.Load()); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
	// A part of one says nothing, whatever its length.
	hello := clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_32)
	for n := range len(hello) - 1 {
		var e diagnostics
		e.ReceivedDTLS(hello[:n])
		if got := profileMatch(e.profiles.Load()); got != profilesUnknown {
			t.Fatalf("%d of %d octets: got %d, want nothing", n, len(hello), got)
		}
	}
}

func TestFailureOfAHandshake(t *testing.T) {
	alert := func(level, description byte, epoch byte) []byte {
		return []byte{recordAlert, 0xfe, 0xfd, 0, epoch, 0, 0, 0, 0, 0, 1, 0, 2, level, description}
	}
	foreign := clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_32)
	common := clientHello(t, dtls.SRTP_AES128_CM_HMAC_SHA1_80)
	for _, tt := range []struct {
		name     string
		in, out  [][]byte
		want     Cause
		farewell bool
	}{
		{"nothing seen", nil, nil, CauseDTLSFailed, false},
		{"no profile, as server", [][]byte{foreign}, [][]byte{alert(2, 71, 0)}, CauseNoProfile, true},
		{"no profile, as client", [][]byte{alert(2, 71, 0)}, nil, CauseNoProfile, true},
		{"no suite, as server", [][]byte{common}, [][]byte{alert(2, 71, 0)}, CauseDTLSFailed, true},
		{"the peer refuses our certificate", [][]byte{alert(2, 42, 0)}, nil, CauseFingerprint, true},
		{"some other alert", [][]byte{alert(2, 40, 0)}, nil, CauseDTLSFailed, true},
		{"a warning", [][]byte{alert(1, 71, 0)}, nil, CauseDTLSFailed, false},
		{"encrypted", [][]byte{alert(2, 71, 1)}, nil, CauseDTLSFailed, false},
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
		if got := e.alertIn.Load() != 0 || e.alertOut.Load() != 0; got != tt.farewell {
			t.Errorf("%s: an alert was seen: %t", tt.name, got)
		}
	}
}

func TestWaiting(t *testing.T) {
	const public, private = "203.0.113.7", "10.0.0.1"
	began := time.Now()
	const soon, late = noticeAfter - time.Millisecond, noticeAfter
	for _, tt := range []struct {
		name           string
		since, reached time.Duration // reached below 0: never
		checks         uint64
		answered       bool
		from, at       string // of the peer; in the answer
		want           Cause
	}{
		{"just begun", soon, -1, 0, false, public, private, ""},
		{"no check", late, -1, 0, false, public, public, CauseNoICE},
		{"no check at home", late, -1, 0, false, "192.168.1.2", private, CauseNoICE},
		{"no check, from nobody knows where", late, -1, 0, false, "", private, CauseNoICE},
		{"a private address offered to the internet", late, -1, 0, false, public, private, CausePrivateAddress},
		{"a provider's private address", late, -1, 0, false, public, "100.64.1.1", CausePrivateAddress},
		{"wrong checks", late, -1, 3, false, public, private, CauseICERefused},
		{"reached late", late + time.Second, late, 1, false, public, public, ""},
		{"no answer arrives", late + time.Second, time.Second, 9, false, public, public, CauseOneWay},
		{"no handshake", late + time.Second, time.Second, 9, true, public, public, CauseDTLSTimeout},
	} {
		var e diagnostics
		e.checks.Store(tt.checks)
		e.answered.Store(tt.answered)
		s := attempt{ufrag: "mine", traces: mux.NewTraces(), candidates: []netip.AddrPort{netip.AddrPortFrom(netip.MustParseAddr(tt.at), 8189)}}
		s.peer.Addr, _ = netip.ParseAddr(tt.from) // "" is the zero Addr
		first := time.Time{}
		if tt.reached >= 0 {
			first = began.Add(tt.reached)
		}
		if got := s.waitingCause(&e, began.Add(tt.since), began, first); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
		s.traces.Add([]byte("mine"), began.Add(tt.since)) // a check for another answer
		if got := s.waitingCause(&e, began.Add(tt.since), began, first); first.IsZero() && tt.want != "" && got != CauseICERefused {
			t.Errorf("%s, with an old answer: got %q, want %q", tt.name, got, CauseICERefused)
		}
	}
}

// Who needs a relay may be refused once and never try again.
func TestRelayRefused(t *testing.T) {
	m, now := mux.NewTraces(), time.Now()
	candidates := []netip.AddrPort{netip.MustParseAddrPort("203.0.113.1:8189")}
	client := netip.MustParseAddr("198.51.100.7")
	for _, tt := range []struct {
		name, session string
		from          netip.Addr
		want          Cause
	}{
		{"its own credentials", "node.session1", netip.Addr{}, CauseRelayRefused},
		{"credentials of nobody yet", "node.session2", client, CauseRelayRefused},
		{"another's", "node.session3", netip.MustParseAddr("198.51.100.8"), CauseNoICE},
		{"another's of this machine", "node.session4", netip.MustParseAddr("127.0.0.1"), CauseNoICE},
	} {
		m.AddRelayRefusal("node.session1", client)
		m.AddRelayRefusal("nobody", netip.MustParseAddr("127.0.0.1"))
		s, e := attempt{peer: Peer{SessionID: tt.session, Addr: tt.from}, candidates: candidates, traces: m}, &diagnostics{}
		for _, later := range []time.Duration{0, time.Minute} {
			if got := s.noICECause(e, now.Add(later)); got != tt.want {
				t.Errorf("%s, after %v: got %s, want %s", tt.name, later, got, tt.want)
			}
		}
	}
}

// A way is lost when checks are due and nothing comes; who makes none is silent.
func TestPathLost(t *testing.T) {
	began := time.Now()
	for _, tt := range []struct {
		name         string
		usual        time.Duration // between checks
		heard, quiet time.Duration // since the last check; since then
		want         bool
	}{
		{"a browser that pauses", 2500 * time.Millisecond, 0, 3 * time.Second, false},
		{"a browser that is gone", 2500 * time.Millisecond, 2 * time.Second, 3500 * time.Millisecond, true},
		{"checks every six seconds", 6 * time.Second, time.Second, 7 * time.Second, false},
		{"none of those comes", 6 * time.Second, time.Second, 8 * time.Second, true},
		{"no checks beside media", 50 * time.Millisecond, time.Minute, 30 * time.Second, false},
	} {
		var e diagnostics
		e.accepted.Store(began.UnixNano())
		e.interval.Store(int64(tt.usual))
		heard := began.Add(tt.heard)
		if got := e.pathLost(heard.Add(tt.quiet), heard); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
	var e diagnostics
	if e.pathLost(began.Add(time.Hour), began) {
		t.Error("a way that never was is lost")
	}
}

// FuzzEvidence: what comes before anybody is known may be anything.
func FuzzEvidence(f *testing.F) {
	f.Add([]byte{recordAlert, 0xfe, 0xfd, 0, 0, 0, 0, 0, 0, 0, 1, 0, 2, 2, 71})
	f.Add([]byte{recordHandshake, 0xfe, 0xfd, 0, 0, 0, 0, 0, 0, 0, 1, 0, 40, 1, 0, 0, 28, 0, 0, 0, 0, 0, 0, 0, 28})
	f.Fuzz(func(_ *testing.T, b []byte) {
		var e diagnostics
		e.ReceivedDTLS(b)
		e.SentDTLS(b)
		e.failureCause()
	})
}
