//go:build e2e

package remotes_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// startRefusing returns the URL of a server that refuses every request, and the times of the first ones.
func startRefusing(t *testing.T, status int, retryAfter func() string) (string, <-chan time.Time) {
	t.Helper()
	requests := make(chan time.Time, 100)
	s := sim.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case requests <- time.Now():
		default:
		}
		w.Header().Set("Retry-After", retryAfter())
		w.WriteHeader(status)
	}))
	t.Cleanup(s.Close)
	return s.URL, requests
}

func TestRetryAfterIsHonored(t *testing.T) {
	text := func(s string) func() string { return func() string { return s } }
	date := func() string { return time.Now().Add(46 * time.Second).UTC().Format(http.TimeFormat) }
	for name, c := range map[string]struct {
		path       string
		status     int
		retryAfter func() string
		want       time.Duration
	}{
		"not live":     {source, 409, text("60"), time.Minute},
		"rate limited": {source, 429, text("7"), 7 * time.Second},
		"a date":       {source, 503, date, 45 * time.Second},
		"too long":     {source, 503, text("99999999999999999999"), 10 * time.Minute},
		"invalid":      {source, 409, text("soon"), time.Second},
		"destination":  {destination, 503, text("40"), 40 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				n := startNode(t)
				address, requests := startRefusing(t, c.status, c.retryAfter)
				if c.path == destination {
					gatewaytest.PublishClips(t, n.URL()+"/whip/yard", gatewaytest.Way{}, fixture.HLSVideo(), fixture.HLSAudio())
				}
				send(t, n, "PUT", c.path, `{"url":"`+address+`"}`, 201)
				first := <-requests
				if got := (<-requests).Sub(first); got < c.want || got > c.want+2*time.Second {
					t.Errorf("got the next request after %v, want it after %v", got, c.want)
				}
			})
		})
	}
}

// A viewer must not be able to shorten the wait by leaving and returning.
func TestRetryAfterOutlastsDemand(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		n := startNode(t)
		address, requests := startRefusing(t, 409, func() string { return "300" })
		send(t, n, "PUT", source, `{"url":"`+address+`","on_demand":true}`, 201)
		send(t, n, "PATCH", room, `{"hls":true}`, 200)
		demand := func() { n.Do(t, "GET", "/hls/yard/index.m3u8", nil, "") }
		for range 2 {
			demand()
			await(t, n, source, "retrying", "refused")
			await(t, n, source, "idle", "")
		}
		if len(requests) != 1 {
			t.Errorf("got %d requests, want 1", len(requests))
		}
		send(t, n, "PUT", source, `{"url":"`+address+`/other","on_demand":true}`, 200)
		demand()
		await(t, n, source, "retrying", "refused")
		if len(requests) != 2 {
			t.Errorf("after a change of the source: got %d requests, want 2", len(requests))
		}
	})
}
