//go:build e2e

package api_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// TestPlainHTTPOnTLSPort checks that GET and HEAD are redirected to HTTPS and that
// other methods, including offers, are refused (WHIP-HTTP-07).
func TestPlainHTTPOnTLSPort(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithCertificate(t))
	host := strings.TrimPrefix(n.LocalURL(), "https://")
	_, port, _ := strings.Cut(host, ":")
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	for _, c := range []struct {
		method, path, host string
		status             int
		location           string
	}{
		{"GET", "/play/demo?muted=1", "", 308, "https://" + host + "/play/demo?muted=1"},
		{"HEAD", "/whep/demo", "media.example.org", 308, "https://media.example.org:" + port + "/whep/demo"},
		{"GET", "/a%2Fb", "[2001:db8::1]:80", 308, "https://[2001:db8::1]:" + port + "/a%2Fb"},
		{"POST", "/whip/demo", "", 426, ""},
		{"DELETE", "/s/node.secret", "", 426, ""},
		{"OPTIONS", "/whip/demo", "", 426, ""},
	} {
		req, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+host+c.path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Host = c.host
		resp, err := client.Do(req)
		if err != nil {
			t.Fatalf("%s %s: %v", c.method, c.path, err)
		}
		var problem struct{ Type string }
		if c.status == http.StatusUpgradeRequired {
			err = json.NewDecoder(resp.Body).Decode(&problem)
		}
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			t.Fatal(err)
		}
		if resp.StatusCode != c.status || resp.Header.Get("Location") != c.location {
			t.Errorf("%s %s: got %s to %q, want %d to %q", c.method, c.path, resp.Status, resp.Header.Get("Location"), c.status, c.location)
		}
		if refused := c.status == http.StatusUpgradeRequired; refused != strings.HasSuffix(problem.Type, "/problems/https-required") || refused != (resp.Header.Get("Upgrade") != "") {
			t.Errorf("%s %s: got the problem %q and Upgrade: %s", c.method, c.path, problem.Type, resp.Header.Get("Upgrade"))
		}
	}
}

// TestHSTS checks that the header is sent only over HTTPS and only when configured.
func TestHSTS(t *testing.T) {
	t.Parallel()
	const name = "Strict-Transport-Security"
	unconfigured := fixture.Start(t, fixture.WithCertificate(t))
	if got := fixture.Fetch(t, "GET", unconfigured.LocalURL()+"/").Header.Get(name); got != "" {
		t.Errorf("got %q from a node without --hsts, want no header", got)
	}
	n := fixture.Start(t, fixture.WithCertificate(t), func(c *gateway.Config) { c.HSTS, c.HTTPRedirect = 5*time.Minute, "127.0.0.1:0" })
	if got := fixture.Fetch(t, "GET", n.LocalURL()+"/").Header.Get(name); got != "max-age=300" {
		t.Errorf("got %q, want max-age=300", got)
	}
	if resp := fixture.Fetch(t, "GET", strings.Replace(n.LocalURL(), "https:", "http:", 1)+"/"); resp.StatusCode != http.StatusPermanentRedirect || resp.Header.Get(name) != "" {
		t.Errorf("in clear text: got %s with %q", resp.Status, resp.Header.Get(name))
	}
}

// TestHTTPSOnly checks that a node behind a TLS-terminating proxy accepts only requests
// that arrived over HTTPS.
func TestHTTPSOnly(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, func(c *gateway.Config) {
		c.HTTPSOnly, c.HSTS, c.TrustedProxies = true, time.Hour, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		c.URL = "https://media.example.org"
	})
	for _, c := range []struct {
		method, path, proto string
		want                int
	}{
		{"OPTIONS", "/whip/demo", "https", 200},
		{"OPTIONS", "/whip/demo", "http", 426},
		{"POST", "/whip/demo", "", 426},
		{"GET", "/play/demo", "", 308},
		{"GET", "/healthz", "", 200},
	} {
		resp := fixture.Fetch(t, c.method, n.LocalURL()+c.path, "X-Forwarded-Proto", c.proto)
		if resp.StatusCode != c.want {
			t.Errorf("%s %s over %q: got %s, want %d", c.method, c.path, c.proto, resp.Status, c.want)
		}
		if hasHSTS := resp.Header.Get("Strict-Transport-Security") != ""; hasHSTS != (c.proto == "https") {
			t.Errorf("%s %s over %q: HSTS %t", c.method, c.path, c.proto, hasHSTS)
		}
	}
	// X-Forwarded-Proto from an untrusted address is ignored.
	n = fixture.Start(t, func(c *gateway.Config) {
		c.HTTPSOnly, c.TrustedProxies = true, []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	})
	if resp := fixture.Fetch(t, "POST", n.LocalURL()+"/whip/demo", "X-Forwarded-Proto", "https"); resp.StatusCode != http.StatusUpgradeRequired {
		t.Errorf("got %s for an untrusted X-Forwarded-Proto, want 426", resp.Status)
	}
}

// TestURLMatchesCertificate checks that the node's URL uses a host that its certificate
// covers.
func TestURLMatchesCertificate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		names []string
		url   string
		want  string // before the port
		warns int
	}{
		"its name":       {[]string{"*.example.org", "localhost", "media.example.org"}, "", "https://media.example.org:", 0},
		"its address":    {[]string{"media.example.org", "192.0.2.7"}, "", "https://192.0.2.7:", 0},
		"wildcard alone": {[]string{"*.example.org"}, "", "https://192.0.2.7:", 1},
		"--url":          {[]string{"*.example.org"}, "https://a.example.org/", "https://a.example.org", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var log testlog.Buffer
			cfg := fixture.LoopbackConfig(t)
			dir := t.TempDir()
			cfg.TLSCert, cfg.TLSKey = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
			fixture.WriteCertificate(t, cfg.TLSCert, cfg.TLSKey, c.names...)
			cfg.HTTP, cfg.Media, cfg.Advertise, cfg.URL, cfg.Open = "0.0.0.0:0", ":0", []string{"192.0.2.7"}, c.url, true
			g, err := gateway.New(cfg, slog.New(slog.NewTextHandler(&log, nil)))
			if err != nil {
				t.Fatal(err)
			}
			if err := g.Close(); err != nil {
				t.Error(err)
			}
			if !strings.HasPrefix(g.URL(), c.want) {
				t.Errorf("the URL is %s, want %s", g.URL(), c.want)
			}
			if got := log.Count("set --url"); got != c.warns {
				t.Errorf("got %d warnings, want %d", got, c.warns)
			}
		})
	}
}
