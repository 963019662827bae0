package listener

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/inflight"
)

// sleep waits like a handler in a queue.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// getFrom requests a handler through the public server and the pipeline.
func getFrom(t *testing.T, handler api.Handler, http2 bool) (resp *http.Response, body string) {
	t.Helper()
	cfg := Config{Log: slog.New(slog.DiscardHandler), InFlight: inflight.New(1<<20, nil)}
	routes, err := api.New(api.Config{Log: cfg.Log}, api.Route{Method: "GET", Path: "/x", Auth: api.Public, Handler: handler})
	if err != nil {
		t.Fatal(err)
	}
	srv := cfg.newPublicServer(routes.Handler())
	defer srv.Close()
	listener := make(pipeListener)
	go func() { _ = srv.Serve(listener) }() // ends with Close
	transport := &http.Transport{Protocols: new(http.Protocols), DialContext: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		listener <- server
		return client, nil
	}}
	defer transport.CloseIdleConnections()
	transport.Protocols.SetHTTP1(!http2)
	transport.Protocols.SetUnencryptedHTTP2(http2)
	resp, err = (&http.Client{Transport: transport}).Get("http://localhost/x")
	if err != nil {
		t.Fatalf("got no response: %v", err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("got status %d without its body: %v", resp.StatusCode, err)
	}
	return resp, string(text)
}

func TestSlowHandlerResponds(t *testing.T) {
	done := func(w http.ResponseWriter, err error) error {
		if err == nil {
			_, err = io.WriteString(w, "done")
		}
		return err
	}
	for name, c := range map[string]struct {
		handler api.Handler
		status  int
		after   time.Duration
	}{
		"waits in a queue": {func(w http.ResponseWriter, r *api.Request) error {
			return done(w, sleep(r.Context(), time.Minute))
		}, 503, 13 * time.Second},
		"cannot be interrupted": {func(w http.ResponseWriter, _ *api.Request) error {
			time.Sleep(time.Minute)
			return done(w, nil)
		}, 200, time.Minute},
		"waits within its longer deadline": {func(w http.ResponseWriter, r *api.Request) error {
			return done(httpx.Stream(w), sleep(r.Context(), 20*time.Second))
		}, 200, 20 * time.Second},
		"waits beyond its longer deadline": {func(w http.ResponseWriter, r *api.Request) error {
			return done(httpx.Stream(w), sleep(r.Context(), time.Minute))
		}, 503, 23 * time.Second},
		"has begun a stream": {func(w http.ResponseWriter, r *api.Request) error {
			w = httpx.Stream(w)
			w.WriteHeader(http.StatusOK)
			return done(w, sleep(r.Context(), 24*time.Second))
		}, 200, 24 * time.Second},
	} {
		for protocol, http2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
			t.Run(name+"/"+protocol, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					start := time.Now()
					resp, body := getFrom(t, c.handler, http2)
					if took := time.Since(start); resp.StatusCode != c.status || took != c.after {
						t.Errorf("got %d %q after %v, want %d after %v", resp.StatusCode, body, took, c.status, c.after)
					}
					if c.status == http.StatusServiceUnavailable && resp.Header.Get("Retry-After") == "" {
						t.Error("got no Retry-After")
					}
				})
			})
		}
	}
}
