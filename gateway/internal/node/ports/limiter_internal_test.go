package ports

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestLimiterEvictsLongestIdle(t *testing.T) {
	l := &New(Config{}).limiter
	l.limit = 2
	var conns [5]*conn
	for i := range conns {
		raw, _ := net.Pipe()
		conns[i] = &conn{Conn: raw, limiter: l}
	}
	admit := func(i int, want *conn) {
		t.Helper()
		if got := l.admit(conns[i]); got != want {
			t.Fatalf("connection %d evicted %p, want %p", i, got, want)
		}
	}
	admit(0, nil)
	admit(1, nil)
	ConnState(conns[0], http.StateActive)
	ConnState(conns[0], http.StateIdle)
	admit(2, conns[1])
	ConnState(conns[1], http.StateIdle) // reported after its eviction
	ConnState(conns[0], http.StateHijacked)
	inner := tls.Server(conns[2], nil)
	ConnState(&peekedTLSConn{conn{Conn: inner}, inner}, http.StateActive)
	admit(3, conns[3])
	conns[0].Close()
	admit(4, nil)
}

func TestLimiterSparesRequestsInProgress(t *testing.T) {
	source := httptest.NewTLSServer(nil)
	source.Close() // only its certificate is used
	for name, tc := range map[string]struct {
		proto  Protocol
		enable func(*http.Protocols, bool)
	}{
		"HTTP/1":        {HTTP, (*http.Protocols).SetHTTP1},
		"HTTP/2":        {HTTP, (*http.Protocols).SetUnencryptedHTTP2},
		"HTTP/1 in TLS": {HTTPS, (*http.Protocols).SetHTTP1},
		"HTTP/2 in TLS": {HTTPS, (*http.Protocols).SetHTTP2},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(Config{TLS: &tls.Config{Certificates: source.TLS.Certificates}, Log: slog.New(slog.DiscardHandler)})
			s.limiter.limit = 1
			ln, err := s.Listen(tc.proto, "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			versions, finish := new(http.Protocols), make(chan struct{})
			tc.enable(versions, true)
			server := &http.Server{Protocols: versions, ConnState: ConnState, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.(http.Flusher).Flush()
				<-finish
			})}
			go func() { _ = server.Serve(ln) }() // ends with Close
			defer server.Close()
			get := func() error {
				client := http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{Protocols: versions, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
				resp, err := client.Get(tc.proto.String() + "://" + ln.Addr().String())
				if err == nil {
					t.Cleanup(func() { resp.Body.Close() })
				}
				return err
			}
			if first, second := get(), get(); first != nil || second == nil {
				t.Errorf("got %v and %v, want only the second connection refused", first, second)
			}
			close(finish)
			for deadline := time.Now().Add(30 * time.Second); get() != nil; time.Sleep(5 * time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatal("the idle connection does not make room")
				}
			}
		})
	}
}
