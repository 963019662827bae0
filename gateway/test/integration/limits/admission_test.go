//go:build e2e

package limits_test

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/gateway/test/inspect"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestOverload(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		log := &testlog.Buffer{}
		n, b := fixture.StartWithFakeLoad(t, slog.New(slog.NewTextHandler(log, nil)), fixture.WithTokens(t))
		sdp := []string{"Content-Type", "application/sdp"}
		with := func(token string) []string { return append([]string{"Authorization", "Bearer " + token}, sdp...) }
		publish, watch := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly), fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
		session, created := n.Post(t, "/whip/demo", "publish-key", publish)

		// A busy shard refuses only viewers.
		b.Busy.Store(92)
		testwait.Eventually(t, "viewers are refused", func() bool {
			return n.Do(t, "POST", "/whep/demo", with("watch-key-1"), watch).StatusCode == http.StatusServiceUnavailable
		})
		retries := map[string]bool{}
		for range 30 {
			got := n.Do(t, "POST", "/whep/demo", with("watch-key-1"), watch)
			after, err := strconv.Atoi(got.Header.Get("Retry-After"))
			if got.StatusCode != http.StatusServiceUnavailable || err != nil || after < 7 || after > 13 {
				t.Fatalf("got %d with Retry-After %q, want 503 and about ten seconds", got.StatusCode, got.Header.Get("Retry-After"))
			}
			if !strings.Contains(got.Body, `"type":"/problems/overloaded"`) || got.Header.Get("Content-Type") != "application/problem+json" {
				t.Fatalf("got %s", got.Body)
			}
			retries[got.Header.Get("Retry-After")] = true
		}
		if len(retries) < 2 {
			t.Error("all refusals have the same Retry-After, want jitter")
		}
		if got := n.Do(t, "POST", "/whip/demo", with("publish-key"), "x"); got.StatusCode == http.StatusServiceUnavailable {
			t.Error("got 503 for a publisher, want only viewers refused")
		}
		// An unauthorized or invalid request gets its usual error, which reveals nothing
		// about the load.
		for _, tc := range []struct {
			path, token string
			status      int
		}{
			{"/whep/demo", "wrong-token", 401}, {"/whep/demo", "publish-key", 403}, {"/whep/a~b", "watch-key-1", 404},
		} {
			if got := n.Do(t, "POST", tc.path, with(tc.token), watch); got.StatusCode != tc.status {
				t.Errorf("%s as %s: got %d, want %d", tc.path, tc.token, got.StatusCode, tc.status)
			}
		}

		// When the process is overloaded, publishers are refused as well.
		b.Percent.Store(100)
		testwait.Eventually(t, "publishers are refused", func() bool {
			return n.Do(t, "POST", "/whip/demo", with("publish-key"), "x").StatusCode == http.StatusServiceUnavailable
		})
		n.WaitMetric(t, `sluice_admission_open{role="publisher"} 0`)
		if status, _ := fixture.Get(t, n.Client, n.AdminURL()+"/readyz"); status != http.StatusOK {
			t.Errorf("readiness: got %d, want 200", status)
		}
		// Existing sessions are not affected.
		if got := n.Do(t, "PATCH", session, append([]string{"If-Match", created.Header.Get("ETag")}, "Content-Type", "application/trickle-ice-sdpfrag"), ""); got.StatusCode == http.StatusServiceUnavailable {
			t.Error("PATCH: got 503, want it exempt from admission")
		}
		if got := n.Do(t, "DELETE", session, nil, ""); got.StatusCode != http.StatusOK {
			t.Errorf("DELETE: got %d, want 200", got.StatusCode)
		}

		// When the load drops, admission reopens without waiting for a request.
		b.Percent.Store(10)
		b.Busy.Store(10)
		n.WaitMetric(t, `sluice_admission_open{role="viewer"} 1`)
		n.WaitMetric(t, `sluice_admission_open{role="publisher"} 1`)
		n.Post(t, "/whip/demo", "publish-key", publish)
		if refused, again := log.Count("offers refused for load"), log.Count("offers accepted again"); refused != 2 || again != 2 {
			t.Errorf("got %d log lines for closing admission and %d for reopening it, want 2 and 2", refused, again)
		}
	})
}

func TestOverloadRefusesBeforeReadingOffer(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n, b := fixture.StartWithFakeLoad(t, slog.New(slog.DiscardHandler))
		b.Percent.Store(200) // well above the limit, so that a late sample cannot look like spare capacity
		testwait.Eventually(t, "offers are refused", func() bool {
			return n.Do(t, "POST", "/whip/demo", []string{"Content-Type", "application/sdp"}, "x").StatusCode == http.StatusServiceUnavailable
		})
		for _, path := range []string{"/whip/demo", "/whep/demo"} {
			conn, err := sim.Dial(t, strings.TrimPrefix(n.LocalURL(), "http://"))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Type: application/sdp\r\nExpect: 100-continue\r\nContent-Length: 1000\r\n\r\n", path); err != nil {
				t.Fatal(err)
			}
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, resp.Body) // only the status matters
			if err := resp.Body.Close(); err != nil {
				t.Error(err)
			}
			if err := conn.Close(); err != nil {
				t.Error(err)
			}
			if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" {
				t.Errorf("%s: got %s, want 503 before anything was read", path, resp.Status)
			}
		}
	})
}

// TestBusyMachineAdmitsOffers checks that load from other work, such as the tests in
// this process, does not close admission.
func TestBusyMachineAdmitsOffers(t *testing.T) {
	t.Parallel()
	cfg := fixture.LoopbackConfig(t)
	busy := load.Source{
		Process: func() load.Process {
			return load.Process{CPU: time.Duration(time.Now().UnixNano()), Cores: 1, Sched: time.Second}
		},
		Media:  func() load.Media { return load.Media{Delay: time.Second} },
		Census: func() load.Census { return load.Census{} },
	}
	n := fixture.AsNode(gatewaytest.Run(t, cfg, slog.New(slog.DiscardHandler), func(g *gateway.Gateway) { inspect.Of(g).Watch(busy) }))
	n.WaitMetric(t, `sluice_load_delay_seconds{signal="packets"} 1`)
	for range 5 {
		n.Post(t, "/whip/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
	}
}
