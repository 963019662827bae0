package sim

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// Dial opens a TCP connection on the test's network.
func Dial(t testing.TB, address string) (net.Conn, error) {
	t.Helper()
	return ClientEnv(t).Dialer(&net.Dialer{})(t.Context(), "tcp", address)
}

// Transport returns a new HTTP transport on the test's network. Its idle connections are
// closed when the test ends.
func Transport(t testing.TB) *http.Transport {
	t.Helper()
	// A node closes them after a minute, which would race with a request at that very time.
	transport := &http.Transport{IdleConnTimeout: 30 * time.Second}
	if w := worldOf(t); w != nil {
		transport.DialContext = w.clients.DialContext
	}
	t.Cleanup(transport.CloseIdleConnections)
	return transport
}

// Client returns an HTTP client on the test's network, which keeps no idle connections.
func Client(t testing.TB) *http.Client {
	t.Helper()
	return &http.Client{Transport: &http.Transport{DialContext: ClientEnv(t).Dialer(&net.Dialer{}), DisableKeepAlives: true}}
}

// NewServer is httptest.NewServer on the test's network.
func NewServer(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	l, err := ClientEnv(t).ListenTCP("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	s.Start()
	return s
}
