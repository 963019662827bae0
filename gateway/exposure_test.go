package gateway_test

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func withoutOpen(c *gateway.Config) { c.Open = false }

func TestProxySettingsNeedAuthentication(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change  func(*gateway.Config)
		refused bool
	}{
		"public URL":      {func(c *gateway.Config) { c.URL = "https://media.example" }, true},
		"public node URL": {func(c *gateway.Config) { c.NodeURL = "https://media.example" }, true},
		"trusted proxy":   {func(c *gateway.Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} }, true},
		"loopback URL":    {func(c *gateway.Config) { c.URL = "http://localhost:8000" }, false},
		"open":            {func(c *gateway.Config) { c.URL, c.Open = "https://media.example", true }, false},
		"authentication":  {func(c *gateway.Config) { c.URL, c.AuthTokenFile = "https://media.example", "keys.txt" }, false},
	} {
		cfg := fixture.LoopbackConfig(t)
		cfg.Open = false
		tc.change(&cfg)
		if err := cfg.Check(); (err != nil) != tc.refused || tc.refused && !strings.Contains(err.Error(), "--open") {
			t.Errorf("%s: got %v, want a refusal that names --open: %t", name, err, tc.refused)
		}
	}
}

func TestProxiedRequestsNeedAuthentication(t *testing.T) {
	t.Parallel()
	local, open, secured := fixture.Start(t, withoutOpen), fixture.Start(t), fixture.Start(t, fixture.WithTokens(t))
	for _, path := range []string{"/v1/cluster/snapshot", "/v1/streams"} {
		remote := []string{"X-Forwarded-For", "203.0.113.9"}
		if a := local.Do(t, "GET", path, remote, ""); a.StatusCode != http.StatusForbidden || !strings.Contains(a.Body, "--open") {
			t.Errorf("%s: got %d %.200q, want a 403 that names --open", path, a.StatusCode, a.Body)
		}
		fixture.WantStatus(t, local, http.StatusOK, path, "X-Forwarded-For", "127.0.0.1")
		for host, want := range map[string]int{"media.example.org": 403, "203.0.113.9:8080": 403, "localhost:8080": 200, "studio": 200} {
			fixture.WantStatus(t, local, want, path, "Host", host)
		}
		fixture.WantStatus(t, open, http.StatusOK, path, remote...)
		fixture.WantStatus(t, secured, http.StatusOK, path, append(remote, "Authorization", "Bearer all-admin-key")...)
	}
}

func TestOpenNodeRefusesOtherSites(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, func(c *gateway.Config) { c.CORSOrigins = []string{"https://dashboard.example"} })
	n.CreateRoom(t, "", `{"name":"show"}`)
	for name, header := range map[string][]string{
		"another origin":          {"Origin", "https://other.example"},
		"another name":            {"Origin", "http://other.example", "Host", "other.example"},
		"another name, via proxy": {"Origin", "http://other.example", "Host", "other.example", "X-Forwarded-For", "127.0.0.1"},
	} {
		if a := n.Do(t, "DELETE", "/v1/rooms/show", header, ""); a.StatusCode != http.StatusForbidden || !strings.Contains(a.Body, "--cors-origins") {
			t.Errorf("%s: got %d %q, want a 403 that names --cors-origins", name, a.StatusCode, a.Body)
		}
	}
	fixture.WantStatus(t, n, http.StatusOK, "/v1/rooms/show", "Origin", "https://dashboard.example")
	fixture.WantStatus(t, n, http.StatusOK, "/v1/rooms/show", "Origin", "http://studio.lan:8080", "Host", "studio.lan:8080")
}

func TestMemberNameIsNoPassword(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	n.CreateRoom(t, "all-admin-key", `{"name":"board","members":["ann"]}`)
	a := n.Do(t, "POST", "/v1/rooms/board/join", fixture.AsJSON, `{"identity":"ann"}`)
	if a.StatusCode != http.StatusForbidden || !strings.Contains(a.Body, "member_proof") {
		t.Errorf("got %d %s, want a 403 that names member_proof", a.StatusCode, a.Body)
	}
}
