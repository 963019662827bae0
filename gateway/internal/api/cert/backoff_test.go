package cert_test

import (
	"context"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api/cert"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

const domain = "media.example.org"

// restart returns a keeper that has started and stopped, as a node does.
func restart(t *testing.T, cfg cert.Config) *cert.Keeper {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	k := cert.New(cfg)
	k.Run(ctx)
	return k
}

// wantWait runs a round and checks the wait that it stores.
func wantWait(t *testing.T, k *cert.Keeper, store *memStore, want time.Duration) {
	t.Helper()
	began := time.Now()
	k.Round(t.Context())
	lock, _ := store.find("turn ")
	if lock.until.Before(began.Add(want)) || lock.until.After(time.Now().Add(want)) {
		t.Errorf("got a wait of %v, want %v", lock.until.Sub(began), want)
	}
}

func TestRetryAfterSurvivesRestarts(t *testing.T) {
	for _, tc := range []struct {
		status           int
		kind, retryAfter string
		want             time.Duration
	}{
		{http.StatusTooManyRequests, "rateLimited", "7200", 2 * time.Hour},
		{http.StatusServiceUnavailable, "rateLimited", "7200", 2 * time.Hour},
		{http.StatusServiceUnavailable, "serverInternal", "7200", 2 * time.Hour},
		{http.StatusServiceUnavailable, "serverInternal", "30", time.Minute},
		{http.StatusTooManyRequests, "rateLimited", "", time.Minute},
		{http.StatusServiceUnavailable, "", "Fri, 31 Dec 9999 23:59:59 GMT", 7 * 24 * time.Hour},
		{http.StatusServiceUnavailable, "", "99999999999999999999999", 7 * 24 * time.Hour},
	} {
		t.Run(tc.kind+" "+tc.retryAfter, func(t *testing.T) {
			t.Parallel()
			directory, roots, orders := newRefusingCA(t, tc.status, tc.kind, tc.retryAfter)
			store, log := newMemStore(), &testlog.Buffer{}
			cfg := cert.Config{Domains: []string{domain}, Directory: directory, Roots: roots, Node: "one", Store: store, Log: slog.New(slog.NewTextHandler(log, nil))}
			wantWait(t, cert.New(cfg), store, tc.want)
			k := restart(t, cfg)
			k.Round(t.Context())
			if got := orders(); got != 1 || !log.Contains("the authority asked to wait") {
				t.Errorf("got %d orders, want 1 and a log line about the wait", got)
			}
			k.Retry()
			k.Round(t.Context())
			if got := orders(); got != 2 {
				t.Errorf("got %d orders after Retry, want 2", got)
			}
		})
	}
}

func TestBackoffReachesOneDay(t *testing.T) {
	t.Parallel()
	directory, roots, _ := newRefusingCA(t, http.StatusBadRequest, "dns", "")
	store := newMemStore()
	cfg := cert.Config{Domains: []string{domain}, Directory: directory, Roots: roots, Node: "one", Store: store, Log: slog.New(slog.DiscardHandler)}
	for _, minutes := range []time.Duration{1, 5, 20, 60, 3 * 60, 8 * 60, 24 * 60, 24 * 60} {
		wantWait(t, restart(t, cfg), store, minutes*time.Minute) // a restart ends the wait but keeps the count
	}
}
