package webhook_test

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestResponseStatuses checks how each status affects the event and the other rooms.
func TestResponseStatuses(t *testing.T) {
	for _, tc := range []struct {
		status      int
		class       string
		unavailable bool // otherwise the event is rejected and only its room waits
	}{
		{301, "3xx", false},
		{304, "3xx", false},
		{400, "4xx", false},
		{401, "4xx", false},
		{404, "4xx", false},
		{408, "busy", true},
		{410, "410", true},
		{425, "busy", true},
		{429, "busy", true},
		{500, "5xx", false},
		{501, "5xx", false},
		{502, "5xx", true},
		{503, "busy", true},
		{504, "5xx", true},
	} {
		t.Run(http.StatusText(tc.status), func(t *testing.T) {
			r := newReceiver(t)
			cfg := fastConfig(t, r.server.URL)
			cfg.MinWait, cfg.MaxWait, cfg.GoneWait, cfg.Workers = time.Hour, time.Hour, time.Hour, 1
			r.respondWith(func(w http.ResponseWriter, g receivedRequest) {
				if g.event.Room == "failing" {
					w.Header().Set("Location", "/elsewhere")
					w.WriteHeader(tc.status)
				}
			})
			o := open(t, cfg)
			o.Put(event("failing", 1))
			testwait.Eventually(t, "the failure is counted", func() bool { return endpointStatus(t, o).Failed[tc.class] == 1 })
			o.Put(event("healthy", 1))
			if err := o.Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
			if tc.unavailable {
				if s := endpointStatus(t, o); s.State != webhook.StateAway || time.Until(s.Next) < 25*time.Minute || s.Backlog != 2 {
					t.Errorf("got %+v, want StateAway", s)
				}
			} else {
				testwait.Eventually(t, "the other room continues", func() bool { return r.acceptedCount() == 1 })
				if s := endpointStatus(t, o); s.State != webhook.StateWell {
					t.Errorf("got %+v, want StateWell", s)
				}
			}
			if n := len(r.requests()); tc.unavailable && n != 1 || n > 2 {
				t.Errorf("got %d requests", n)
			}
			if s := endpointStatus(t, o); !strings.HasPrefix(s.LastError, "the receiver answered ") || s.LastFailure.IsZero() {
				t.Errorf("got last error %q at %v", s.LastError, s.LastFailure)
			}
		})
	}
}

// rawServer starts a TCP server that passes each connection to serve.
func rawServer(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { // waited for below
		defer close(done)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			serve(conn)
			_ = conn.Close() // the test is done with the connection
		}
	}()
	t.Cleanup(func() {
		_ = ln.Close() // only ends Accept
		<-done
	})
	return "http://" + ln.Addr().String()
}

// readRequest reads a whole request.
func readRequest(conn net.Conn) {
	req, err := http.ReadRequest(bufio.NewReader(conn))
	if err == nil {
		_, _ = io.Copy(io.Discard, req.Body) // the body is irrelevant
	}
}

// An event stays pending if there is no valid response.
func TestTransportFailures(t *testing.T) {
	untrusted := httptest.NewUnstartedServer(http.NotFoundHandler())
	untrusted.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	untrusted.StartTLS()
	defer untrusted.Close()
	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()
	plain := newReceiver(t)
	for name, tc := range map[string]struct{ url, class string }{
		"connection refused": {closed.URL, "unreachable"},
		"no such host":       {"http://nothing.invalid/", "unreachable"},
		"untrusted":          {untrusted.URL, "tls"},
		"plain for TLS":      {strings.Replace(plain.server.URL, "http:", "https:", 1), "garbage"},
		"hangs up":           {rawServer(t, readRequest), "unreachable"},
		"garbage":            {rawServer(t, func(c net.Conn) { readRequest(c); _, _ = io.WriteString(c, "\x00\xffno HTTP\r\n\r\n") }), "garbage"},
		"endless header": {rawServer(t, func(c net.Conn) {
			readRequest(c)
			_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nX: "+strings.Repeat("x", 200<<10))
		}), "garbage"},
		"too slow":         {rawServer(t, func(c net.Conn) { readRequest(c); _, _ = c.Read(make([]byte, 1)) }), "timeout"},
		"broken half way":  {rawServer(t, func(c net.Conn) { readRequest(c); _, _ = io.WriteString(c, "HTTP/1.1 2") }), "garbage"},
		"early hints only": {rawServer(t, func(c net.Conn) { readRequest(c); _, _ = io.WriteString(c, "HTTP/1.1 103 Early Hints\r\n\r\n") }), "unreachable"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := fastConfig(t, tc.url)
			if tc.class == "timeout" {
				cfg.Timeout = 300 * time.Millisecond
			}
			o := open(t, cfg)
			o.Put(event("a", 1))
			testwait.Eventually(t, "it is tried twice", func() bool {
				failed := endpointStatus(t, o).Failed
				if len(failed) > 0 && failed[tc.class] == 0 {
					t.Fatalf("the failures are %v, want %s: %s", failed, tc.class, endpointStatus(t, o).LastError)
				}
				return failed[tc.class] >= 2
			})
			s := endpointStatus(t, o)
			if s.Backlog != 1 || s.Dead != 0 || s.State != webhook.StateAway || s.LastError == "" || strings.Contains(s.LastError, "Post ") {
				t.Errorf("got %+v", s)
			}
		})
	}
}

// The body of a successful response is read only up to a limit.
func TestEndlessResponse(t *testing.T) {
	var sent atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for {
			n, err := w.Write(make([]byte, 4096))
			sent.Add(int64(n))
			if err != nil {
				return
			}
		}
	}))
	defer server.Close()
	o := open(t, fastConfig(t, server.URL))
	o.Put(event("a", 1))
	testwait.Eventually(t, "it counts as delivered", func() bool { return endpointStatus(t, o).Sent == 1 })
	// Kernel buffers hold a few megabytes at most.
	if n := sent.Load(); n > 32<<20 {
		t.Errorf("the receiver wrote %d bytes of its response, want at most 32 MiB", n)
	}
}

// Proxy settings in the environment are ignored.
func TestNoProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the proxy received a request") }))
	defer proxy.Close()
	t.Setenv("HTTP_PROXY", proxy.URL)
	t.Setenv("http_proxy", proxy.URL)
	cfg := fastConfig(t, "http://nothing.invalid/")
	o := open(t, cfg)
	o.Put(event("a", 1))
	testwait.Eventually(t, "the host lookup fails", func() bool { return endpointStatus(t, o).Failed["unreachable"] > 0 })
}

// Retry-After applies if it is longer than the backoff, up to an hour.
func TestRetryAfter(t *testing.T) {
	for name, tc := range map[string]struct {
		header   string
		from, to time.Duration
	}{
		"seconds":  {"90", 85 * time.Second, 90 * time.Second},
		"a date":   {time.Now().Add(5 * time.Minute).UTC().Format(http.TimeFormat), 4 * time.Minute, 5 * time.Minute},
		"the past": {time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat), 0, 50 * time.Millisecond},
		"for ever": {"4000000000", 59 * time.Minute, time.Hour},
		"negative": {"-5", 0, 50 * time.Millisecond},
		"no time":  {"soon", 0, 50 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReceiver(t)
			r.respondWith(func(w http.ResponseWriter, _ receivedRequest) {
				w.Header().Set("Retry-After", tc.header)
				w.WriteHeader(http.StatusTooManyRequests)
			})
			o := open(t, fastConfig(t, r.server.URL))
			o.Put(event("a", 1))
			testwait.Eventually(t, "the endpoint is unavailable", func() bool { return endpointStatus(t, o).State == webhook.StateAway })
			s := endpointStatus(t, o)
			if wait := s.Next.Sub(s.LastFailure); wait < tc.from || wait > tc.to {
				t.Errorf("got a delay of %v, want %v to %v", wait, tc.from, tc.to)
			}
		})
	}
}

// After fixing the receiver, an operator can resume delivery with a ping.
func TestPingResumesDelivery(t *testing.T) {
	r := newReceiver(t)
	r.respondWith(status(http.StatusGone))
	cfg := fastConfig(t, r.server.URL)
	cfg.GoneWait = time.Hour
	o := open(t, cfg)
	o.Put(event("a", 1))
	testwait.Eventually(t, "the endpoint is unavailable", func() bool { return endpointStatus(t, o).State == webhook.StateAway })
	if pongs, err := o.Ping(t.Context()); err != nil || len(pongs) != 1 || pongs[0].OK || pongs[0].Class != "410" {
		t.Errorf("got %+v, %v", pongs, err)
	}
	if endpointStatus(t, o).State != webhook.StateAway {
		t.Error("a ping that failed ended the wait")
	}
	r.respondWith(nil)
	if pongs, err := o.Ping(t.Context()); err != nil || len(pongs) != 1 || !pongs[0].OK || pongs[0].Took <= 0 {
		t.Errorf("got %+v, %v", pongs, err)
	}
	testwait.Eventually(t, "the event follows", func() bool { return endpointStatus(t, o).Sent == 1 })
	if last := r.requests()[len(r.requests())-1]; last.event.Room != "a" {
		t.Errorf("the last request is %+v", last)
	}
}

// An unavailable receiver gets one request at a time, however many rooms are pending.
func TestSingleProbeWhileUnavailable(t *testing.T) {
	r := newReceiver(t)
	r.respondWith(status(http.StatusServiceUnavailable))
	cfg := fastConfig(t, r.server.URL)
	cfg.MinWait, cfg.MaxWait = 20*time.Millisecond, 20*time.Millisecond
	o := open(t, cfg)
	for room := range 500 {
		o.Put(event("room-"+string(rune('a'+room%26))+strings.Repeat("x", room/26), 1))
	}
	testwait.Eventually(t, "it is tried six times", func() bool { return len(r.requests()) >= cfg.Workers+6 })
	all := r.requests()
	// The first requests were sent concurrently, before any had failed.
	for i := cfg.Workers + 1; i < len(all); i++ {
		if gap := all[i].at.Sub(all[i-1].at); gap < 9*time.Millisecond {
			t.Errorf("request %d came %v after the previous one", i, gap)
		}
	}
	r.respondWith(nil)
	testwait.Eventually(t, "all arrive", func() bool { return r.acceptedCount() == 500 })
	r.checkOrder()
}
