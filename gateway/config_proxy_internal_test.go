package gateway

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func proxyRanges() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")} }

func serveFrom(h http.Handler, peer, header, value string) int {
	r, w := httptest.NewRequest(http.MethodPost, "/v1/rooms", nil), httptest.NewRecorder()
	r.RemoteAddr = peer
	r.Header.Set(header, value)
	h.ServeHTTP(w, r)
	return w.Code
}

func TestForwardedProto(t *testing.T) {
	g := &Gateway{cfg: Config{HTTPSOnly: true, TrustedProxies: proxyRanges()}, stats: newStats(), log: slog.New(slog.DiscardHandler)}
	h := g.onlyHTTPS(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for proto, want := range map[string]int{
		"https": 200, "wss": 200, "WSS": 200, "https, https": 200, "https,wss": 200,
		"": 426, "http": 426, "ws": 426, "https, http": 426, "http, https": 426, ",": 426, "httpsx": 426,
	} {
		if got := serveFrom(h, "10.0.0.1:1", "X-Forwarded-Proto", proto); got != want {
			t.Errorf("%q: got %d, want %d", proto, got, want)
		}
		if got := serveFrom(h, "192.0.2.1:1", "X-Forwarded-Proto", proto); got != http.StatusUpgradeRequired {
			t.Errorf("%q from an untrusted peer: got %d, want 426", proto, got)
		}
	}
}

func TestUntrustedProxyIsLoggedOnce(t *testing.T) {
	for _, tc := range []struct {
		peer, forwardedFor string
		trusted            []netip.Prefix
		want               int
	}{
		{"10.0.0.1:1", "192.0.2.1", nil, 1},
		{"127.0.0.1:1", "192.0.2.1", nil, 1},
		{"100.64.3.2:1", "192.0.2.1", nil, 1},
		{"[fd00::1]:1", "192.0.2.1", nil, 1},
		{"[::ffff:172.17.0.1]:1", "192.0.2.1", proxyRanges(), 1},
		{"10.0.0.1:1", "192.0.2.1", proxyRanges(), 0},
		{"10.0.0.1:1", "unknown", proxyRanges(), 0},
		{"10.0.0.1:1", "", nil, 0},
		{"198.51.100.1:1", "192.0.2.1", nil, 0},
	} {
		var log bytes.Buffer
		g := &Gateway{cfg: Config{TrustedProxies: tc.trusted}, log: slog.New(slog.NewTextHandler(&log, nil))}
		h := g.forwarded(http.NotFoundHandler())
		for range 3 {
			serveFrom(h, tc.peer, "X-Forwarded-For", tc.forwardedFor)
		}
		if got := strings.Count(log.String(), "--trusted-proxies"); got != tc.want {
			t.Errorf("%+v: got %d warnings: %s", tc, got, &log)
		}
	}
}

// pipeListener accepts the connections that are sent to it.
type pipeListener chan net.Conn

func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }
func (l pipeListener) Close() error   { close(l); return nil }

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func TestIdleTimeout(t *testing.T) {
	for want, cfg := range map[time.Duration]Config{
		60 * time.Second:  {},
		620 * time.Second: {TrustedProxies: proxyRanges()},
		time.Hour:         {TrustedProxies: proxyRanges(), HTTPIdleTimeout: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			srv := (&Gateway{cfg: cfg, log: slog.New(slog.DiscardHandler)}).publicServer(http.NotFoundHandler())
			defer srv.Close()
			listener := make(pipeListener)
			go func() { _ = srv.Serve(listener) }() // ends with Close
			client, server := net.Pipe()
			listener <- server
			if _, err := io.WriteString(client, "HEAD / HTTP/1.1\r\nHost: node\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			if _, err := io.Copy(io.Discard, client); err != nil || time.Since(start) != want {
				t.Errorf("closed after %s with %v, want %s", time.Since(start), err, want)
			}
		})
	}
}

func TestCheckProxies(t *testing.T) {
	for want, cfg := range map[string]Config{
		"--trusted-proxies": {ProxyProtocol: true},
		"http-idle-timeout": {HTTPIdleTimeout: -time.Second},
	} {
		if err := cfg.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error that names %s", err, want)
		}
	}
}
