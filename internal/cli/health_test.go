package cli

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// result is the outcome of a command.
type result struct {
	status         int
	stdout, stderr string
}

func sluice(t *testing.T, args ...string) result {
	t.Helper()
	var stdout, stderr strings.Builder
	status := Run(t.Context(), args, nil, &stdout, &stderr)
	return result{status, stdout.String(), stderr.String()}
}

// expect checks the exit status, and that the output contains every text in want.
func (r result) expect(t *testing.T, status int, want ...string) result {
	t.Helper()
	if r.status != status {
		t.Errorf("got %+v, want status %d", r, status)
	}
	for _, text := range want {
		if !strings.Contains(r.stdout+r.stderr, text) {
			t.Errorf("got %+v, want %q", r, text)
		}
	}
	return r
}

func portOf(url string) string { return url[strings.LastIndexByte(url, ':')+1:] }

func TestHealthFindsTheLocalNode(t *testing.T) {
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.Admin = "127.0.0.1:0" })
	port := portOf(n.URL())
	for _, host := range []string{"", "0.0.0.0", "[::]", "127.0.0.1"} {
		sluice(t, "health", "--admin", "off", "--http", host+":"+port).expect(t, 0, "healthy\n")
		sluice(t, "health", "--admin", host+":"+portOf(n.AdminURL()), "--http", "127.0.0.1:0", "--ready").expect(t, 0, "ready\n")
	}
	sluice(t, "health", "--admin", ":0", "--http", ":0").expect(t, 1, "fixed port")
	for _, url := range []string{n.URL(), n.URL() + "/", n.URL() + "/healthz", n.AdminURL(), "127.0.0.1:" + port} {
		sluice(t, "health", url).expect(t, 0, "healthy\n")
	}
	t.Setenv("SLUICE_CONFIG", configFile(t, "admin: off\nhttp: 127.0.0.1:0\n"))
	t.Setenv("SLUICE_HTTP", ":"+port)
	sluice(t, "health").expect(t, 0, "healthy\n")
	sluice(t, "health", "--config", configFile(t, "nonsense: 1\n")).expect(t, 1, "unknown setting")
}

func TestHealthBehindProxyProtocol(t *testing.T) {
	t.Parallel()
	for _, proxies := range []string{"127.0.0.0/8", "192.0.2.0/24"} {
		flags := []string{"--proxy-protocol", "--trusted-proxies", proxies, "--admin", "off", "--open"}
		url, _ := startNode(t, flags...)
		sluice(t, append([]string{"health", "--http", ":" + portOf(url)}, flags...)...).expect(t, 0, "healthy\n")
	}
}

func TestHealthFailures(t *testing.T) {
	t.Parallel()
	server := func(handler http.HandlerFunc) string {
		s := httptest.NewServer(handler)
		t.Cleanup(s.Close)
		return s.URL
	}
	silent, err := new(net.ListenConfig).Listen(context.WithoutCancel(t.Context()), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for want, args := range map[string][]string{
		"did not respond within 50ms":       {silent.Addr().String(), "--timeout", "50ms"},
		"not the response of a sluice node": {server(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html>\n") })},
		"302 Found":                         {server(func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/", http.StatusFound) })},
		"draining":                          {server(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "not ready", 503) }), "--ready"},
		"want the URL of a node":            {"ftp://127.0.0.1"},
	} {
		if r := sluice(t, append([]string{"health"}, args...)...).expect(t, 1, want); strings.Count(r.stderr, "\n") != 1 || r.stdout != "" {
			t.Errorf("%q: got %+v, want one line on stderr", args, r)
		}
	}
}
