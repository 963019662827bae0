package session_test

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// newTCPTable is like newTable but serves ICE-TCP on the media port. A nonzero
// unboundTimeout replaces the default.
func newTCPTable(t *testing.T, unboundTimeout time.Duration) *session.Table {
	t.Helper()
	for range 20 {
		table := newTable(t, func(c *session.Config) { c.TCP = true })
		if unboundTimeout > 0 {
			table.SetUnboundTimeout(unboundTimeout)
		}
		l, err := net.Listen("tcp", table.MediaAddr().String())
		if err != nil {
			continue // the TCP port is in use; try another
		}
		var serving sync.WaitGroup
		serving.Go(func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				serving.Go(func() { table.ServeTCP(c) })
			}
		})
		t.Cleanup(func() {
			_ = l.Close()
			if err := table.Close(); err != nil { // close now, so that ServeTCP returns
				t.Error(err)
			}
			serving.Wait()
		})
		return table
	}
	t.Fatal("no free port")
	return nil
}

func TestViewerOverTCP(t *testing.T) {
	t.Parallel()
	table := newTCPTable(t, 0)
	w := view(t, table, viewerOptions{tcp: true})
	v := w.awaitConnected()
	w.awaitMedia(v, "by TCP")
	if got := w.session.Info().Transport; got != mux.TransportTCP {
		t.Errorf("got transport %q, want tcp", got)
	}
	// The peer is told its real address, not a label.
	pair, err := w.pc.GetTransceivers()[0].Receiver().Transport().ICETransport().GetSelectedCandidatePair()
	if err != nil {
		t.Fatal(err)
	}
	if pair.Local.Address != "127.0.0.1" || pair.Remote.Port != table.MediaAddr().Port() {
		t.Errorf("got pair %v, want loopback to the media port", pair)
	}
	w.restart()
	w.awaitMedia(v, "after a restart")
	w.session.Close(diagnosis.CauseKicked)
	w.ended(diagnosis.CauseKicked)
	if got := w.session.Info().Transport; got != mux.TransportTCP {
		t.Errorf("got transport %q after the end, want tcp", got)
	}
	testwait.Eventually(t, "the connection ended with the session", func() bool { return table.TCPConns() == 0 })
}

func TestPublisherOverTCP(t *testing.T) {
	t.Parallel()
	table := newTCPTable(t, 0)
	p := publish(t, table, publisherOptions{tcp: true}).awaitConnected()
	in := p.track("video")
	if got := p.session.Info().Transport; got != mux.TransportTCP {
		t.Errorf("got transport %q, want tcp", got)
	}
	testwait.Eventually(t, "feedback", func() bool { return p.arrivals.Load() > 0 })
	p.restart()
	p.awaitResumed(in)
	testwait.Eventually(t, "the end of the restart", func() bool { // packets sent during the restart may be lost
		st := p.pc.ICEConnectionState()
		return st == webrtc.ICEConnectionStateConnected || st == webrtc.ICEConnectionStateCompleted
	})
	// Only DTLS is stopped: pion may close its TCP connection before it has written close_notify.
	if err := p.pc.SCTP().Transport().Stop(); err != nil {
		t.Fatal(err)
	}
	p.ended(diagnosis.CausePeerClosed)
	if got := p.session.Info().Transport; got != mux.TransportTCP {
		t.Errorf("got transport %q after the end, want tcp", got)
	}
	testwait.Eventually(t, "the connection ended with the session", func() bool { return table.TCPConns() == 0 })
}

// A connection that sends no valid check is closed.
func TestUnboundTCPConnsAreClosed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, sent string
	}{
		{"nothing", ""},
		{"HTTP", "GET / HTTP/1.1\r\nHost: a\r\n\r\n"},
		{"a frame that is too long", "\xff\xff"},
		{"half a frame", "\x00\x10abc"},
		{"RTP", "\x00\x0c\x80\x60\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00"},
		{"empty frames", strings.Repeat("\x00\x00", 1000)},
		{"a check for an unknown ufrag", frame(bindingFor(t, "unknown:peer"))},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			table := newTCPTable(t, 100*time.Millisecond)
			conn, err := net.Dial("tcp", table.MediaAddr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			if _, err := io.WriteString(conn, c.sent); err != nil {
				t.Fatal(err)
			}
			if err := conn.SetReadDeadline(time.Now().Add(waitTimeout)); err != nil {
				t.Fatal(err)
			}
			var timeout net.Error
			if b, err := io.ReadAll(conn); len(b) > 0 || errors.As(err, &timeout) && timeout.Timeout() {
				t.Errorf("got %q, %v, want the connection closed without a response", b, err)
			}
		})
	}
}

func TestUnboundTCPConnLimit(t *testing.T) {
	t.Parallel()
	table := newTCPTable(t, waitTimeout)
	var conns []net.Conn
	defer func() {
		for _, c := range conns {
			_ = c.Close()
		}
	}()
	dial := func() net.Conn {
		c, err := net.Dial("tcp", table.MediaAddr().String())
		if err != nil {
			t.Fatal(err)
		}
		conns = append(conns, c)
		return c
	}
	dial()
	testwait.Eventually(t, "the first connection is served", func() bool { return table.TCPConns() == 1 })
	for range session.MaxUnbound - 1 {
		dial()
	}
	testwait.Eventually(t, "the connection limit is reached", func() bool { return table.TCPConns() == session.MaxUnbound })
	dial()
	if err := conns[0].SetReadDeadline(time.Now().Add(waitTimeout)); err != nil {
		t.Fatal(err)
	}
	if _, err := conns[0].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the oldest connection: got %v, want EOF", err)
	}
	testwait.Eventually(t, "the new connection has replaced it", func() bool { return table.TCPConns() == session.MaxUnbound })
}

// The number of connections of one session is limited.
func TestConnectionsOfOneSession(t *testing.T) {
	t.Parallel()
	table := newTCPTable(t, 0)
	r := openRaw(t, table)
	for range session.MaxAddresses + 3 {
		conn, err := net.Dial("tcp", table.MediaAddr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		if err := conn.SetDeadline(time.Now().Add(waitTimeout)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(conn, frame(r.build(checkOption{}).Raw)); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 100)); err != nil { // the check's response
			t.Fatal(err)
		}
	}
	testwait.Eventually(t, "the oldest connections are evicted", func() bool { return table.TCPConns() == session.MaxAddresses })
}

// bindingFor returns a connectivity check with a password that no session has.
func bindingFor(t *testing.T, username string) []byte {
	t.Helper()
	m, err := stun.Build(stun.TransactionID, stun.BindingRequest, stun.NewUsername(username), stun.NewShortTermIntegrity("secret"), stun.Fingerprint)
	if err != nil {
		t.Fatal(err)
	}
	return m.Raw
}

func frame(b []byte) string {
	return string(binary.BigEndian.AppendUint16(nil, uint16(len(b)))) + string(b)
}
