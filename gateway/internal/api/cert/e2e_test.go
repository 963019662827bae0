//go:build e2e && linux

package cert_test

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/api/cert"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// TestE2EOtherNodeAnswersChallenge has the CA validate against a node other than the
// one that orders, first with only HTTP reachable, then with only TLS.
func TestE2EOtherNodeAnswersChallenge(t *testing.T) {
	pebble := gatewaytest.NewPebble(t)
	store, log := newMemStore(), &testlog.Buffer{}
	cfg := cert.Config{
		Domains: []string{"localhost"}, Directory: pebble.Directory, Roots: pebble.Trusted(), Plain: true, Node: "orders", Store: store,
		Log: slog.New(slog.NewTextHandler(log, nil)),
	}
	otherCfg := cfg
	otherCfg.Node = "answers"
	neighbour := cert.New(otherCfg) // never runs; it only reads the store
	plain := httptest.NewServer(neighbour.Handler(http.NotFoundHandler()))
	defer plain.Close()
	closed := httptest.NewUnstartedServer(http.NotFoundHandler()).Listener
	_ = closed.Close() // the TLS port is closed at first
	pebble.Start(gatewaytest.PebbleOptions{TLSPort: port(closed.Addr()), HTTPPort: port(plain.Listener.Addr()), Life: time.Hour})

	k, stop := run(t, cfg)
	eventually(t, "a line about port 443", func() bool { return log.Contains("port 443 of localhost must reach") })
	k.Retry()
	eventually(t, "a certificate by plain HTTP", func() bool { return !k.Expiry()["localhost"].IsZero() })
	stop()

	// Restart with only TLS reachable.
	plain.Close()
	ln, err := tls.Listen("tcp", closed.Addr().String(), &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{cert.ALPN}, GetCertificate: neighbour.Certificate,
	})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			_ = c.(*tls.Conn).HandshakeContext(t.Context()) // the CA reports a failure
			_ = c.Close()
		}
	}()
	defer func() {
		_ = ln.Close()
		<-done
	}()
	store.removePrefix("certificate ")
	k, _ = run(t, cfg)
	eventually(t, "a certificate by TLS", func() bool { return !k.Expiry()["localhost"].IsZero() })
}

func port(a net.Addr) int { return a.(*net.TCPAddr).Port }
