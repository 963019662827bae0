package listener

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/inflight"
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
	cfg := &Config{HTTPSOnly: true, Proxies: proxyRanges()}
	refuse := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUpgradeRequired) })
	h := cfg.enforceHTTPS(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), refuse)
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
		620 * time.Second: {Proxies: proxyRanges()},
		time.Hour:         {Proxies: proxyRanges(), IdleTimeout: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg.Log, cfg.InFlight = slog.New(slog.DiscardHandler), inflight.New(1<<20, nil)
			srv := cfg.newPublicServer(http.NotFoundHandler())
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
