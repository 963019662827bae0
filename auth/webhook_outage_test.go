package auth_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

// Five failures stop requests for five seconds, and then one probe is sent. Cached
// tokens work meanwhile.
func TestWebhookCircuitBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &fakeService{fallback: response{status: 503}, responses: map[string]response{"ann-token": {status: 200, body: annResponse}}}
		var log bytes.Buffer
		w := webhook(t, auth.WebhookConfig{URL: "https://auth.test/", Transport: a, Log: slog.New(slog.NewTextHandler(&log, nil))})
		wantStats := func(when string, want auth.WebhookStats) {
			t.Helper()
			if got := w.Stats(); got != want {
				t.Errorf("%s: got %+v, want %+v", when, got, want)
			}
		}
		if _, err := w.Verify(t.Context(), "ann-token"); err != nil {
			t.Fatal(err)
		}
		flood := func() {
			t.Helper()
			for i := range 100 {
				if _, err := w.Verify(t.Context(), fmt.Sprintf("token-%d", i)); !errors.Is(err, auth.ErrUnavailable) {
					t.Fatalf("got %v, want ErrUnavailable", err)
				}
			}
		}
		flood()
		if n := a.count(); n != 1+5 {
			t.Errorf("got %d requests, want 6", n)
		}
		wantStats("after five failures", auth.WebhookStats{Questions: 6, Failures: 5, Out: true})
		if _, err := w.Verify(t.Context(), "ann-token"); err != nil {
			t.Errorf("cached token: %v", err)
		}
		time.Sleep(5 * time.Second)
		flood()
		if n := a.count(); n != 1+5+1 {
			t.Errorf("got %d requests, want 7", n)
		}
		time.Sleep(5 * time.Second)
		a.setFallback(response{status: 200, body: annResponse})
		for i := range 100 {
			if _, err := w.Verify(t.Context(), fmt.Sprintf("token-%d", i)); err != nil {
				t.Fatalf("after recovery: %v", err)
			}
		}
		wantStats("after recovery", auth.WebhookStats{Questions: 7 + 100, Failures: 6})
		if n := strings.Count(log.String(), "auth webhook failed"); n != 1 {
			t.Errorf("got %d log lines for six failures in five seconds, want 1", n)
		}
	})
}

// Invalid responses neither open the circuit breaker nor trigger FailOpen.
func TestWebhookInvalidResponses(t *testing.T) {
	for name, invalid := range map[string]response{
		"a status": {status: 400}, "no JSON": {status: 200, body: "<html>"}, "too much": {status: 200, body: strings.Repeat(" ", 65<<10)},
	} {
		t.Run(name, func(t *testing.T) {
			a := &fakeService{fallback: invalid, responses: map[string]response{"ann-token": {status: 200, body: annResponse}}}
			w := webhook(t, auth.WebhookConfig{URL: "https://auth.test/", Transport: a, FailOpen: true})
			for i := range 20 {
				if grants, err := w.Verify(t.Context(), fmt.Sprintf("token-%d", i)); !errors.Is(err, auth.ErrUnavailable) {
					t.Fatalf("token %d: got %v, %v, want ErrUnavailable", i, grants, err)
				}
			}
			if grants, err := w.Verify(t.Context(), "ann-token"); err != nil || grants.Identity != "ann" {
				t.Errorf("a good token afterwards: got %+v, %v", grants, err)
			}
		})
	}
}

// A request times out after two seconds. One beyond the concurrency limit fails
// immediately, and Close cancels those in progress.
func TestWebhookSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &fakeService{fallback: response{status: 200, body: annResponse}, hold: make(chan struct{})}
		defer close(a.hold)
		cfg := auth.WebhookConfig{URL: "https://auth.test/", Transport: a, FailOpen: true}
		w := webhook(t, cfg)
		var all sync.WaitGroup
		for i := range 256 {
			all.Go(func() {
				start := time.Now()
				if _, err := w.Verify(t.Context(), fmt.Sprintf("token-%d", i)); err != nil {
					t.Errorf("FailOpen with an unresponsive service: %v", err)
				}
				if waited := time.Since(start); waited != 2*time.Second {
					t.Errorf("waited %v, want 2 s", waited)
				}
			})
		}
		synctest.Wait()
		start := time.Now()
		// This applies even with FailOpen, because a client can easily reach the limit.
		if _, err := w.Verify(t.Context(), "one-more"); !errors.Is(err, auth.ErrUnavailable) || time.Since(start) != 0 {
			t.Errorf("got %v after %v, want ErrUnavailable at once", err, time.Since(start))
		}
		all.Wait()
		if a.maxActive != 256 {
			t.Errorf("got %d concurrent requests, want 256", a.maxActive)
		}

		w = webhook(t, cfg)
		all.Go(func() {
			if _, err := w.Verify(t.Context(), "ann-token"); !errors.Is(err, auth.ErrUnavailable) {
				t.Errorf("got %v, want ErrUnavailable", err)
			}
		})
		synctest.Wait()
		start = time.Now()
		if err := w.Close(); err != nil || time.Since(start) != 0 {
			t.Errorf("Close took %v (%v)", time.Since(start), err)
		}
		all.Wait()
		if _, err := w.Verify(t.Context(), "ann-token"); !errors.Is(err, auth.ErrUnavailable) {
			t.Errorf("after Close: got %v, want ErrUnavailable", err)
		}
	})
}

// The cache is limited, and rejected tokens do not evict accepted ones.
func TestWebhookCacheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &fakeService{fallback: response{status: 401}, responses: map[string]response{"ann-token": {status: 200, body: annResponse}}}
		w := webhook(t, auth.WebhookConfig{URL: "https://auth.test/", Transport: a})
		const many = 8192 + 100
		if _, err := w.Verify(t.Context(), "ann-token"); err != nil {
			t.Fatal(err)
		}
		for i := range many {
			if _, err := w.Verify(t.Context(), fmt.Sprintf("token-%d", i)); !errors.Is(err, auth.ErrInvalid) {
				t.Fatalf("got %v, want ErrInvalid", err)
			}
		}
		for _, tc := range []struct {
			token    string
			requests int
		}{{"ann-token", 0}, {fmt.Sprintf("token-%d", many-1), 0}, {"token-100", 0}, {"token-99", 1}, {"token-100", 1}, {"token-102", 0}} {
			before := a.count()
			_, err := w.Verify(t.Context(), tc.token)
			if n := a.count() - before; n != tc.requests || errors.Is(err, auth.ErrUnavailable) {
				t.Errorf("%s: got %d requests (%v), want %d", tc.token, n, err, tc.requests)
			}
		}
	})
}
