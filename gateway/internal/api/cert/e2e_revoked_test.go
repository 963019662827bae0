//go:build e2e && linux

package cert_test

import (
	"crypto"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"golang.org/x/crypto/acme"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/api/cert"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// TestE2ERevokedCertificateIsReplaced revokes a 90-day certificate at pebble.
func TestE2ERevokedCertificateIsReplaced(t *testing.T) {
	pebble, log := gatewaytest.NewPebble(t), &testlog.Buffer{}
	k := cert.New(cert.Config{
		Domains: []string{"localhost"}, Directory: pebble.Directory, Roots: pebble.Trusted(), Node: "one", Store: newMemStore(),
		Log: slog.New(slog.NewTextHandler(log, nil)),
	})
	node := httptest.NewUnstartedServer(http.NotFoundHandler())
	node.TLS = &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{cert.ALPN}, GetCertificate: k.Certificate}
	node.StartTLS()
	defer node.Close()
	pebble.Start(gatewaytest.PebbleOptions{TLSPort: port(node.Listener.Addr()), Life: 90 * day})
	round := func() *tls.Certificate {
		k.Retry() // skips the six hours until the next poll
		k.Round(t.Context())
		c, err := k.Certificate(&tls.ClientHelloInfo{})
		if err != nil {
			t.Fatalf("%v\n%s", err, log)
		}
		return c
	}
	first := round()
	if !round().Leaf.Equal(first.Leaf) {
		t.Fatal("a valid certificate was replaced")
	}
	admin := &acme.Client{DirectoryURL: pebble.Directory, HTTPClient: &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: pebble.Trusted(), MinVersion: tls.VersionTLS12}, DisableKeepAlives: true,
	}}}
	if err := admin.RevokeCert(t.Context(), first.PrivateKey.(crypto.Signer), first.Leaf.Raw, acme.CRLReasonUnspecified); err != nil {
		t.Fatal(err)
	}
	if round().Leaf.Equal(first.Leaf) || log.Contains("without naming") || log.Contains("not received") {
		t.Errorf("got no new certificate from an order that names the revoked one:\n%s", log)
	}
}
