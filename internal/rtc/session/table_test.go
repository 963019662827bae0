package session_test

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestSessionIdentity(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	seen := map[string]bool{}
	for range 100 {
		s := openRaw(t, table).session
		if !regexp.MustCompile(`^n1\.[a-z2-7]{26,}$`).MatchString(s.ID()) {
			t.Fatalf("got malformed ID %q", s.ID())
		}
		if !regexp.MustCompile(`^"[a-z2-7]{20,}"$`).MatchString(s.ETag()) {
			t.Fatalf("got malformed tag %q", s.ETag())
		}
		for _, v := range []string{s.ID(), s.ETag(), attribute(string(s.Answer()), "ice-ufrag"), attribute(string(s.Answer()), "ice-pwd")} {
			if seen[v] {
				t.Fatalf("got %q twice", v)
			}
			seen[v] = true
		}
		found, err := table.Find(s.ID())
		if err != nil || found != s {
			t.Fatalf("found %v, %v", found, err)
		}
	}
	if n := len(table.List()); n != 100 {
		t.Errorf("got %d sessions listed, want 100", n)
	}
	if _, err := table.Find("n1.unknown"); !errors.Is(err, session.ErrNotFound) {
		t.Errorf("got %v", err)
	}
	if table.Ended("n1.unknown") {
		t.Error("got Ended true for an unknown session")
	}
	if st := table.Stats(); st.Sessions[session.RoleViewer]["connecting"] != 100 {
		t.Errorf("got %v", st.Sessions)
	}
}

// Sessions that do not connect, or that go silent, time out.
func TestTimeouts(t *testing.T) {
	t.Parallel()
	table := newTable(t, func(c *session.Config) {
		c.ConnectTimeout, c.ConsentTimeout = 400*time.Millisecond, 400*time.Millisecond
	})
	openRaw(t, table).ended(diagnosis.CauseNoICE)

	// The other timeouts must not expire before the client has acted, so the test supplies the time.
	const timeout = time.Hour
	table = newTable(t, func(c *session.Config) { c.ConnectTimeout, c.ConsentTimeout = timeout, timeout })
	checked, silent, lively := openRaw(t, table), openRaw(t, table), openRaw(t, table)
	checked.check(checkOption{nominate: true})
	lively.join()
	silent.join()
	checked.session.Sweep(time.Now().Add(timeout))
	checked.ended(diagnosis.CauseDTLSTimeout)
	testwait.Eventually(t, "the silent session ends", func() bool {
		expiry := time.Now().Add(timeout)
		for range 2 { // the second response shows that the first check is recorded
			lively.check(checkOption{})
		}
		silent.session.Sweep(expiry)
		lively.session.Sweep(expiry)
		return silent.session.Info().State == "ended"
	})
	silent.ended(diagnosis.CauseConsentLost)
	if lively.session.Info().State == "ended" {
		t.Error("a session that sends consent checks ended")
	}
}

// Callbacks run one at a time and never after Closed. Closing a session from a callback
// does not block.
func TestCallbacks(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	var running, calls atomic.Int32
	var r *rawViewer
	enter := func() {
		calls.Add(1)
		if running.Add(1) != 1 {
			t.Error("two callbacks ran concurrently")
		}
	}
	o, err := negotiate.ParseOffer(rawOfferText(t))
	if err != nil {
		t.Fatal(err)
	}
	closed := make(chan struct{})
	ready := make(chan *session.Session, 1)
	s, err := table.OpenViewer(o, session.ViewerSetup{
		Connected: func(*egress.Viewer, []negotiate.ViewerSection) {
			enter()
			s := <-ready
			s.Close(diagnosis.CauseKicked)
			s.Close(diagnosis.CauseDeleted) // only the first cause is recorded
			for range 100 {
				runtime.Gosched() // give Closed a chance to come too early
			}
			running.Add(-1)
		},
		Closed: func(c diagnosis.Cause) {
			enter()
			if c != diagnosis.CauseKicked {
				t.Errorf("got cause %s, want kicked", c)
			}
			running.Add(-1)
			close(closed)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	r = newRaw(t, table, s)
	r.check(checkOption{nominate: true})
	err = r.handshake(r.cert)
	ready <- s // not earlier: the client's DTLS treats a close_notify right after the last flight as a failure
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-closed:
	case <-time.After(waitTimeout):
		t.Fatal("not closed")
	}
	<-s.Done()
	r.awaitCloseNotify()
	if n := calls.Load(); n != 2 {
		t.Errorf("got %d callbacks, want 2", n)
	}
}

// Close ends sessions in every state, sends close_notify to the connected ones, and
// leaks nothing.
func TestCloseTable(t *testing.T) {
	t.Parallel()
	table := newTable(t, func(c *session.Config) { c.ConnectTimeout, c.ConsentTimeout = time.Hour, time.Hour })
	table.SetHandshakeTimeout(time.Hour)
	var all []*rawViewer
	for i := range 60 {
		r := openRaw(t, table)
		switch i % 4 {
		case 0:
			r.join()
		case 1, 2:
			r.join()
			r.report()
		case 3: // handshake in progress
			r.check(checkOption{nominate: true})
			r.write([]byte{22, 254, 253, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0})
			testwait.Eventually(t, "joining", func() bool { return r.session.Phase() == "handshaking" })
		}
		all = append(all, r)
	}
	idle := openRaw(t, table)
	if err := table.Close(); err != nil {
		t.Fatal(err)
	}
	for i, r := range append(all, idle) {
		if i < len(all) && i%4 != 3 {
			r.awaitCloseNotify()
		}
		select {
		case c := <-r.closed:
			if c != diagnosis.CauseDrained {
				t.Errorf("got cause %s, want drained", c)
			}
		default:
			t.Fatal("Close returned before Closed")
		}
	}
	if sessions, ufrags, addresses, pending := table.Sizes(); sessions+ufrags+addresses+pending != 0 {
		t.Errorf("got %d sessions, %d ufrags, %d addresses and %d pending checks, want none", sessions, ufrags, addresses, pending)
	}
	o, err := negotiate.ParseOffer(rawOfferText(t))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := table.OpenViewer(o, session.ViewerSetup{Closed: func(diagnosis.Cause) { t.Error("closed") }}); !errors.Is(err, session.ErrClosed) {
		t.Errorf("got %v", err)
	}
	if err := table.Close(); err != nil {
		t.Errorf("a second close: %v", err)
	}
}

// Sessions leak nothing, regardless of how they end.
func TestChurn(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	round := func() {
		for i := range 4 {
			r := openRaw(t, table)
			if i > 0 {
				r.join()
			}
			if i > 1 {
				r.report()
			}
			if i == 3 {
				_ = r.dtls.Close()
				r.ended(diagnosis.CausePeerClosed)
			} else {
				r.session.Close(diagnosis.CauseDeleted)
				r.ended(diagnosis.CauseDeleted)
			}
			<-r.session.Done()
			r.stop()
		}
	}
	round()
	before := runtime.NumGoroutine()
	for range 10 {
		round()
	}
	// Other tests run beside this one, so their goroutines may be counted, too.
	testwait.Eventually(t, "goroutines gone", func() bool { return runtime.NumGoroutine() <= before+200 })
	if sessions, ufrags, addresses, pending := table.Sizes(); sessions+ufrags+addresses+pending != 0 {
		t.Errorf("got %d sessions, %d ufrags, %d addresses and %d pending checks, want none", sessions, ufrags, addresses, pending)
	}
	st := table.Stats()
	if st.Handshakes.UnderWay != 0 || st.Handshakes.Done != 33 || st.Ended[session.RoleViewer][diagnosis.CausePeerClosed] != 11 {
		t.Errorf("got %+v", st)
	}
}

// The end of a session is logged in one line that reveals neither the session URL nor
// an address.
func TestLogLine(t *testing.T) {
	t.Parallel()
	var log testlog.Buffer
	table, err := session.NewTable(session.Config{Node: "n1", Media: netip.MustParseAddrPort("127.0.0.1:0")},
		slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	w := view(t, table, viewerOptions{})
	w.awaitMedia(w.awaitConnected(), "hello")
	w.session.Close(diagnosis.CauseKicked)
	w.ended(diagnosis.CauseKicked)
	if err := table.Close(); err != nil {
		t.Error(err)
	}
	text := log.String()
	for _, want := range []string{
		`msg="session ended"`, "role=viewer", "room=demo", "publication=main", "cause=kicked", "duration_ms=",
		"profile=SRTP_AEAD_AES_128_GCM", "packets=", "first_frame_ms=", "session=n1.",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %s in %s", want, text)
		}
	}
	if strings.Contains(text, w.session.ID()) || strings.Contains(text, "127.0.0.1") || strings.Count(text, "\n") != 1 {
		t.Errorf("got a secret, an address or several lines: %s", text)
	}
}

// Viewers connect over IPv6, and over both IP versions to an unspecified address.
func TestIPv6(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		listen string
		hosts  []string
	}{
		{"[::1]:0", []string{"::1"}},
		{"[::]:0", []string{"::1", "127.0.0.1"}},
		{"0.0.0.0:0", []string{"127.0.0.1"}},
	} {
		t.Run(c.listen, func(t *testing.T) {
			t.Parallel()
			testenv.NeedAddresses(t, c.listen)
			probe, err := session.NewTable(session.Config{Media: netip.MustParseAddrPort(c.listen)}, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			if err := probe.Close(); err != nil {
				t.Error(err)
			}
			table := newTable(t, func(cfg *session.Config) { cfg.Media = netip.MustParseAddrPort(c.listen) })
			if len(table.Candidates()) == 0 {
				t.Error("no candidates")
			}
			for _, host := range c.hosts {
				r := openRaw(t, table)
				r.to = net.UDPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(host), table.MediaAddr().Port()))
				r.rebind()
				var mapped stun.XORMappedAddress
				if m := r.check(checkOption{}); mapped.GetFrom(m) != nil || !mapped.IP.Equal(net.ParseIP(host)) {
					t.Errorf("mapped address %v, want %s", mapped, host)
				}
				src := &source{}
				v := r.join()
				bindRaw(t, v, src)
				r.awaitMedia(v, src)
				r.report()
				r.session.Close(diagnosis.CauseKicked)
				r.awaitCloseNotify()
			}
		})
	}
}

func TestListenFails(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	if _, err := session.NewTable(session.Config{Media: table.MediaAddr()}, slog.New(slog.DiscardHandler)); err == nil {
		t.Error("a port was opened twice")
	}
}
