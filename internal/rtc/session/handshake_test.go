package session_test

import (
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/pion/dtls/v3/pkg/crypto/selfsign"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// otherFingerprint replaces the offer's fingerprint with a wrong one.
func otherFingerprint(sdp string) string {
	have := attribute(sdp, "fingerprint")
	hash, value, _ := strings.Cut(have, " ")
	other := "00" + value[2:]
	if other == value {
		other = "11" + value[2:]
	}
	return strings.ReplaceAll(sdp, have, hash+" "+other)
}

// A certificate that does not match the offer is refused during the handshake, so the
// viewer gets an alert and no keys are derived.
func TestWrongFingerprint(t *testing.T) {
	t.Parallel()
	for name, offer := range map[string]func(string) string{
		"server": otherFingerprint,
		"client": func(s string) string { return passive(otherFingerprint(s)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := view(t, newTable(t, nil), viewerOptions{offer: offer})
			w.ended(diagnosis.CauseFingerprint)
			w.transport(webrtc.DTLSTransportStateFailed) // caused by the alert; pion's own timeout is 30 s
			if i := w.session.Info(); i.Profile != "" {
				t.Errorf("got %+v, want no SRTP profile", i)
			}
			if len(w.connected) != 0 {
				t.Error("Connected was called")
			}
		})
	}
}

// One of several fingerprints is enough.
func TestSeveralFingerprints(t *testing.T) {
	t.Parallel()
	w := view(t, newTable(t, nil), viewerOptions{offer: func(s string) string {
		have := "a=fingerprint:" + attribute(s, "fingerprint") + "\r\n"
		return strings.ReplaceAll(s, have, "a=fingerprint:"+attribute(otherFingerprint(s), "fingerprint")+"\r\n"+have)
	}})
	w.awaitConnected()
}

func TestForeignCertificate(t *testing.T) {
	t.Parallel()
	other, err := selfsign.GenerateSelfSigned()
	if err != nil {
		t.Fatal(err)
	}
	r := openRaw(t, newTable(t, nil))
	r.check(checkOption{nominate: true})
	// In DTLS 1.2 the client may finish before the server has verified its certificate.
	_ = r.handshake(other)
	r.ended(diagnosis.CauseFingerprint)
}

// A ClientHello from an address that passed no check starts nothing.
func TestClientHelloWithoutCheck(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	r := openRaw(t, table)
	other := openRaw(t, table)
	handshakeErr := make(chan error, 1)
	go func() { handshakeErr <- other.handshake(other.cert) }()
	testwait.Eventually(t, "repeated ClientHello", func() bool { return table.Stats().Drops["unknown_address"] >= 2 })
	if n := table.Stats().Handshakes.Started; n != 0 {
		t.Errorf("got %d handshakes started, want 0", n)
	}
	v := r.join() // other sessions are unaffected
	if v == nil {
		t.Fatal("no viewer")
	}
	other.check(checkOption{nominate: true})
	if err := <-handshakeErr; err != nil {
		t.Errorf("the ClientHello after the check: %v", err)
	}
}

// relay forwards datagrams between a viewer and the table, and drops those that lose
// selects.
type relay struct {
	front, back *net.UDPConn // front faces the viewer and back the table
	lose        func(fromViewer bool, b []byte) bool
	mu          sync.Mutex // guards viewer, and is held while lose runs
	viewer      netip.AddrPort
}

func newRelay(t *testing.T, to netip.AddrPort, lose func(fromViewer bool, b []byte) bool) *relay {
	t.Helper()
	loop := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}
	front, err := net.ListenUDP("udp4", loop)
	if err != nil {
		t.Fatal(err)
	}
	back, err := net.DialUDP("udp4", loop, net.UDPAddrFromAddrPort(to))
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{front: front, back: back, lose: lose}
	var wg sync.WaitGroup
	wg.Go(func() {
		buf := make([]byte, 2048)
		for {
			n, from, err := front.ReadFromUDPAddrPort(buf)
			if err != nil {
				return
			}
			r.mu.Lock()
			r.viewer = from
			lost := lose(true, buf[:n])
			r.mu.Unlock()
			if !lost {
				_, _ = back.Write(buf[:n])
			}
		}
	})
	wg.Go(func() {
		buf := make([]byte, 2048)
		for {
			n, err := back.Read(buf)
			if err != nil {
				return
			}
			r.mu.Lock()
			to, lost := r.viewer, lose(false, buf[:n])
			r.mu.Unlock()
			if !lost && to.IsValid() {
				_, _ = front.WriteToUDPAddrPort(buf[:n], to)
			}
		}
	})
	t.Cleanup(func() {
		_ = front.Close()
		_ = back.Close()
		wg.Wait()
	})
	return r
}

// through returns a function that rewrites an answer to point at the relay.
func (r *relay) through(table *session.Table) func(string) string {
	from := table.MediaAddr()
	to := r.front.LocalAddr().(*net.UDPAddr).AddrPort()
	return func(sdp string) string {
		return strings.ReplaceAll(sdp, " "+from.Addr().String()+" "+port(from)+" ", " "+to.Addr().String()+" "+port(to)+" ")
	}
}

func port(a netip.AddrPort) string {
	_, p, _ := net.SplitHostPort(a.String())
	return p
}

// The last flight is resent at most MaxRepeats times, and not once the viewer has
// proven that it has the keys.
func TestLastFlightRepeatLimit(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	finished := []byte{22, 254, 253, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0}
	for name, c := range map[string]struct {
		report   bool
		requests int
	}{
		"too often": {false, session.MaxRepeats + 1},
		"proven":    {true, 1},
	} {
		r := openRaw(t, table)
		r.join()
		testwait.Eventually(t, "dropped", func() bool { return r.session.Phase() == "dropped" })
		if c.report {
			r.report()
		}
		before := table.Stats().Drops["dtls_refused"]
		for range c.requests {
			r.write(finished)
		}
		// A slow handshake has used some repeats already, so more than one can be refused.
		testwait.Eventually(t, name, func() bool { return table.Stats().Drops["dtls_refused"] > before })
		if got := r.session.Repeats(); !c.report && got != session.MaxRepeats {
			t.Errorf("got %d repeats, want %d", got, session.MaxRepeats)
		}
	}
}

// The DTLS connection is dropped as soon as the keys exist, in either role.
func TestConnectionIsDropped(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	silent := openRaw(t, table)
	silent.join()
	testwait.Eventually(t, "dropped as server", func() bool { return silent.session.Phase() == "dropped" })
	silent.report() // SRTCP still works

	w := view(t, table, viewerOptions{offer: passive})
	w.awaitConnected()
	testwait.Eventually(t, "dropped as client", func() bool { return w.session.Phase() == "dropped" })
}
