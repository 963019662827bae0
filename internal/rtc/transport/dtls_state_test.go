package transport

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/dtls/v3/pkg/crypto/selfsign"
	dtlsnet "github.com/pion/dtls/v3/pkg/net"
	"github.com/pion/transport/v5/dpipe"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// alertTap passes on the first alert that it reads.
type alertTap struct {
	net.Conn

	alert chan []byte
}

func (c alertTap) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && b[0] == recordAlert && len(c.alert) == 0 {
		c.alert <- slices.Clone(b[:n])
	}
	return n, err
}

func wantEOF(t *testing.T, conn *dtls.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(testwait.HangGuard))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Fatalf("got %v, want close_notify", err)
	}
}

// A viewer may close its connection just before the gateway suspends it.
func TestRewoundStateReadsAnAlertAgain(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	certificate, err := selfsign.GenerateSelfSigned()
	must(err)
	a, b := dpipe.Pipe()
	tap := alertTap{b, make(chan []byte, 1)}
	viewer, err := dtlsclient.NewConn(dtlsnet.PacketConnFromConn(a), a.RemoteAddr(), true, dtls.WithCertificates(certificate))
	must(err)
	gateway, err := dtlsclient.NewConn(dtlsnet.PacketConnFromConn(tap), b.RemoteAddr(), false, dtls.WithCertificates(certificate))
	must(err)
	defer gateway.Close()
	var handshake sync.WaitGroup
	var viewerErr error
	handshake.Go(func() { viewerErr = viewer.HandshakeContext(t.Context()) })
	must(gateway.HandshakeContext(t.Context()))
	handshake.Wait()
	must(viewerErr)
	must(viewer.Close())
	wantEOF(t, gateway)

	saved, _ := gateway.ConnectionState()
	state, err := rewind(&saved, epochEncrypted)
	must(err)
	a, b = dpipe.Pipe()
	resumed, err := dtls.ResumeWithOptions(state, dtlsnet.PacketConnFromConn(b), b.RemoteAddr())
	must(err)
	defer resumed.Close()
	must(resumed.HandshakeContext(t.Context()))
	_, err = a.Write(<-tap.alert)
	must(err)
	wantEOF(t, resumed)
}
