//go:build e2e

package session_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// A client without a certificate gets no keys. The DTLS stack keeps waiting for
// CertificateVerify until the timeout.
func TestNoCertificate(t *testing.T) {
	t.Parallel()
	r := openRaw(t, newTable(t, func(c *session.Config) { c.ConnectTimeout = 3 * time.Second }))
	r.check(checkOption{nominate: true})
	handshakeErr := make(chan error, 1)
	go func() { handshakeErr <- r.handshake() }()
	r.ended(diagnosis.CauseDTLSTimeout)
	_ = r.pipe.Close()
	if err := <-handshakeErr; err == nil {
		t.Error("a handshake without a certificate passed")
	}
	if i := r.session.Info(); i.Profile != "" || len(r.connected) != 0 {
		t.Errorf("got %+v, want no SRTP profile", i)
	}
}

// If the gateway's last flight is lost, the viewer repeats its own. The gateway then
// resends the same bytes, although it has dropped the connection.
func TestLastFlightLost(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	var flights [][]byte
	r := newRelay(t, table.MediaAddr(), func(fromViewer bool, b []byte) bool {
		if fromViewer || len(b) == 0 || b[0] != 20 { // ChangeCipherSpec begins the flight
			return false
		}
		flights = append(flights, bytes.Clone(b))
		return len(flights) <= 2
	})
	w := view(t, table, viewerOptions{answer: r.through(table)})
	v := w.awaitConnected()
	w.transport(webrtc.DTLSTransportStateConnected)
	w.awaitMedia(v, "hello")
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(flights) < 3 {
		t.Fatalf("got %d flights, want 3 or more", len(flights))
	}
	for _, f := range flights {
		if !bytes.Equal(f, flights[0]) {
			t.Errorf("got different flights %x and %x, want identical ones", flights[0], f)
		}
	}
}
