package transport

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// playOffer is a viewer's video-only offer, with a %d for its ufrag.
var playOffer = "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 0\r\n" +
	"m=video 9 UDP/TLS/RTP/SAVPF 96\r\nc=IN IP4 0.0.0.0\r\na=mid:0\r\na=recvonly\r\na=rtcp-mux\r\n" +
	"a=rtpmap:96 VP8/90000\r\na=setup:active\r\na=ice-ufrag:viewer%d\r\na=ice-pwd:" + testPwd + "\r\n" +
	"a=fingerprint:sha-256 " + strings.Repeat(":00", 32)[1:] + "\r\n"

// nopSession ignores all calls.
type nopSession struct{}

func (nopSession) Notify(func()) bool  { return false }
func (nopSession) Connected(string)    {}
func (nopSession) End(diagnosis.Cause) {}

// openViewers opens n viewers on a Mux without a read loop. They answer checks like connected ones.
func openViewers(tb testing.TB, n int) (*mux.Mux, []*Viewer) {
	tb.Helper()
	log := slog.New(slog.DiscardHandler)
	m, err := mux.Listen(nil, netip.MustParseAddrPort("127.0.0.1:0"), log)
	if err != nil {
		tb.Fatal(err)
	}
	plane := egress.NewPlane(log, m.Writers()...)
	tb.Cleanup(func() {
		if err := errors.Join(plane.Close(), m.Abandon()); err != nil {
			tb.Error(err)
		}
	})
	g := NewViewerGroup(Config{Mux: m, Candidates: noCandidates, Log: log}, plane)
	viewers := make([]*Viewer, n)
	for i := range viewers {
		o, err := negotiate.ParseOffer(fmt.Appendf(nil, playOffer, i))
		if err != nil {
			tb.Fatal(err)
		}
		local := g.NewAnswerConfig(Peer{}, nil)
		_, sections, active, err := o.AnswerViewer(local)
		if err != nil {
			tb.Fatal(err)
		}
		viewers[i] = g.Open(ViewerParams{
			Session: nopSession{}, Local: local, Remote: negotiate.Credentials{UFrag: o.UFrag, Pwd: o.Pwd},
			Sections: sections, Active: active,
		})
		tb.Cleanup(viewers[i].Close)
	}
	return m, viewers
}

const testPwd = "0123456789abcdef01234567"

// request returns a connectivity check authenticated with testPwd.
func request(t testing.TB, username string, extra ...stun.Setter) []byte {
	t.Helper()
	set := append([]stun.Setter{stun.TransactionID, stun.BindingRequest, stun.NewUsername(username)}, extra...)
	m, err := stun.Build(append(set, stun.NewShortTermIntegrity(testPwd), stun.Fingerprint)...)
	if err != nil {
		t.Fatal(err)
	}
	return m.Raw
}

func tieBreaker(a stun.AttrType) stun.Setter {
	return stun.RawAttribute{Type: a, Value: make([]byte, 8)}
}

// checkFor returns a check for v with the attributes that Chromium sends.
func checkFor(tb testing.TB, v *Viewer, extra ...stun.Setter) []byte {
	tb.Helper()
	set := []stun.Setter{
		stun.TransactionID, stun.BindingRequest, stun.NewUsername(v.current.Local.UFrag + ":" + v.current.Remote.UFrag),
		stun.RawAttribute{Type: 0xC057, Value: make([]byte, 4)},
		tieBreaker(stun.AttrICEControlling),
		stun.RawAttribute{Type: stun.AttrPriority, Value: make([]byte, 4)},
	}
	m, err := stun.Build(append(append(set, extra...), stun.NewShortTermIntegrity(v.current.Local.Pwd), stun.Fingerprint)...)
	if err != nil {
		tb.Fatal(err)
	}
	return m.Raw
}

// unreadSocket returns the address of a socket that is never read.
func unreadSocket(tb testing.TB) netip.AddrPort {
	tb.Helper()
	sock, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = sock.Close() })
	return sock.LocalAddr().(*net.UDPAddr).AddrPort()
}

var nominate = stun.RawAttribute{Type: stun.AttrUseCandidate}

// Handling a check and sending its response does not allocate.
func TestCheckDoesNotAllocate(t *testing.T) {
	m, viewers := openViewers(t, 1)
	from := unreadSocket(t)
	var r mux.Responder
	for name, c := range map[string]struct {
		check []byte
		want  mux.CheckResult
	}{
		"accepted":      {checkFor(t, viewers[0]), mux.CheckAccepted},
		"nominated":     {checkFor(t, viewers[0], nominate), mux.CheckNominated},
		"unknown":       {checkFor(t, viewers[0], stun.RawAttribute{Type: 0x7fff}), mux.CheckUnknown},
		"role conflict": {checkFor(t, viewers[0], tieBreaker(stun.AttrICEControlled)), mux.CheckRoleConflict},
		"forged":        {request(t, viewers[0].current.Local.UFrag+":viewer0"), mux.CheckIntegrity},
	} {
		before := m.Counters.Checks[c.want].Load()
		if n := testing.AllocsPerRun(200, func() { m.Receive(&r, c.check, from) }); n != 0 {
			t.Errorf("%s: got %v allocations, want 0", name, n)
		}
		if n := m.Counters.Checks[c.want].Load() - before; n != 201 {
			t.Errorf("%s: counted %d times, want 201", name, n)
		}
	}
}

// BenchmarkCheck measures one consent check among a thousand viewers, without and with
// the system call that sends the response.
func BenchmarkCheck(b *testing.B) {
	m, viewers := openViewers(b, 1000)
	from := unreadSocket(b).Addr()
	checks, at := make([][]byte, len(viewers)), make([]netip.AddrPort, len(viewers))
	for i, v := range viewers {
		checks[i], at[i] = checkFor(b, v, nominate), netip.AddrPortFrom(from, uint16(20000+i))
	}
	var r mux.Responder
	b.Run("judged", func(b *testing.B) {
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			i %= len(viewers)
			if r.Decode(checks[i]) != nil {
				b.Fatal("the check did not decode")
			}
			if v, _ := r.Verify(viewers[i].current, at[i]); v != mux.CheckNominated {
				b.Fatalf("got result %d, want CheckNominated", v)
			}
		}
	})
	b.Run("answered", func(b *testing.B) {
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			i %= len(viewers)
			m.Receive(&r, checks[i], at[i])
		}
	})
	b.Run("sent", func(b *testing.B) { // only the system call
		b.ReportAllocs()
		sock, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			b.Fatal(err)
		}
		defer sock.Close()
		reply := make([]byte, 64)
		for i := 0; b.Loop(); i++ {
			_, _ = sock.WriteToUDPAddrPort(reply, at[i%len(at)])
		}
	})
}

func noCandidates() []netip.AddrPort { return nil }
