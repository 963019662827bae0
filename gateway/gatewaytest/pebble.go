//go:build linux

package gatewaytest

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// Pebble is Let's Encrypt's ACME test server. It validates names that resolve to
// 127.0.0.1.
type Pebble struct {
	Directory string         // URL
	CA        string         // PEM file that verifies the certificate of Directory
	Roots     *x509.CertPool // verifies the issued certificates; set by Start

	t          testing.TB
	management string
	config     string
	trusted    *x509.CertPool
	client     *http.Client
}

// Trusted returns a pool with the certificate in CA.
func (p *Pebble) Trusted() *x509.CertPool { return p.trusted }

// PebbleOptions sets the ports on which challenges are validated, and the lifetime of
// certificates.
type PebbleOptions struct {
	TLSPort, HTTPPort int
	Life              time.Duration
}

// NewPebble prepares a Pebble and chooses its addresses. Start runs it.
func NewPebble(t testing.TB) *Pebble {
	t.Helper()
	dir := t.TempDir()
	p := &Pebble{t: t, CA: filepath.Join(dir, "cert.pem"), config: filepath.Join(dir, "config.json")}
	p.Directory, p.management = "https://"+testenv.FreeAddress(t)+"/dir", "https://"+testenv.FreeAddress(t)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	writePEM(t, p.CA, "CERTIFICATE", der)
	writePEM(t, filepath.Join(dir, "key.pem"), "EC PRIVATE KEY", keyDER)
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	p.trusted = x509.NewCertPool()
	p.trusted.AddCert(cert)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: p.trusted, MinVersion: tls.VersionTLS12}}
	t.Cleanup(transport.CloseIdleConnections)
	p.client = &http.Client{Transport: transport, Timeout: 5 * time.Second}
	return p
}

func writePEM(t testing.TB, file, kind string, der []byte) {
	t.Helper()
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Start runs the server until the test ends, and returns once it responds.
func (p *Pebble) Start(o PebbleOptions) {
	p.t.Helper()
	config, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress": p.Directory[len("https://") : len(p.Directory)-len("/dir")], "managementListenAddress": p.management[len("https://"):],
		"certificate": p.CA, "privateKey": filepath.Join(filepath.Dir(p.CA), "key.pem"),
		"httpPort": o.HTTPPort, "tlsPort": o.TLSPort, "keyAlgorithm": "ecdsa",
		"retryAfter": map[string]int{"authz": 1, "order": 1},
		"profiles":   map[string]any{"default": map[string]any{"description": "the only one", "validityPeriod": int(o.Life.Seconds())}},
	}})
	if err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(p.config, config, 0o600); err != nil {
		p.t.Fatal(err)
	}
	cmd := exec.Command(Tool(p.t, "pebble"), "-config", p.config)
	cmd.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0")
	process := StartProcess(p.t, "pebble", cmd, nil)
	p.t.Cleanup(func() { _ = process.Stop(syscall.SIGTERM, 5*time.Second) }) // it always exits by the signal
	ctx, cancel := context.WithTimeout(p.t.Context(), 20*time.Second)
	defer cancel()
	for {
		root, err := p.root(ctx)
		if err == nil {
			p.Roots = x509.NewCertPool()
			if !p.Roots.AppendCertsFromPEM(root) {
				p.t.Fatal("pebble: its root is not a certificate")
			}
			return
		}
		select {
		case <-ctx.Done():
			p.t.Fatalf("pebble does not respond: %v", err)
		case <-process.Done():
			p.t.Fatalf("pebble has ended: %v", process.Err())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// root fetches the root certificate, after checking that the directory responds.
func (p *Pebble) root(ctx context.Context) (text []byte, err error) {
	for _, url := range []string{p.Directory, p.management + "/roots/0"} {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return nil, err
		}
		resp, err := p.client.Do(req)
		if err != nil {
			return nil, err
		}
		text, err = io.ReadAll(resp.Body)
		_ = resp.Body.Close() // the read error is reported
		if err == nil && resp.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s", url, resp.Status)
		}
		if err != nil {
			return nil, err
		}
	}
	return text, nil
}
