//go:build e2e && long && bench && linux

package calls_test

import (
	"crypto/tls"
	"net/http"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EPresenceCost connects 10,000 identities to a node in another process, each on
// its own connection, and measures the growth of its resident memory. It forces no
// garbage collection, and does not count the kernel's sockets.
//
// An HTTP/2 connection for each identity exceeds the limit, because net/http keeps its
// goroutines and buffers. That case is only measured.
func TestE2EPresenceCost(t *testing.T) {
	const (
		identities = 10_000
		limit      = 50 // KiB each
		period     = 24 * time.Second
	)
	for _, tc := range []struct {
		name               string
		websocket, tls, h2 bool
	}{
		{name: "sse"},
		{name: "websocket", websocket: true},
		{name: "sse-tls", tls: true},
		{name: "websocket-tls", websocket: true, tls: true},
		{name: "sse-http2", tls: true, h2: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			flags := signingFlags(t)
			if tc.tls {
				cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
				fixture.WriteCertificate(t, cert, key, "127.0.0.1")
				flags = append(flags, "--tls-cert", cert, "--tls-key", key)
			}
			n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: flags})
			_, empty := n.GroupUsage(t)
			for i := range identities {
				client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: tc.h2}}
				t.Cleanup(client.CloseIdleConnections)
				if identity := "user-" + strconv.Itoa(i); tc.websocket {
					holdWebSocket(t, client, n.URL, identity)
				} else {
					fixture.ConnectCallDevice(t, client, n.URL+"/v1/me/events", callToken(t, identity))
				}
			}
			cpu, peak := n.CPU(t), 0
			for start := time.Now(); time.Since(start) < period; harness.Pause(t, time.Second) {
				_, resident := n.GroupUsage(t)
				peak = max(peak, resident)
			}
			load := 100 * (n.CPU(t) - cpu).Seconds() / period.Seconds()
			if online := harness.Metric(t, n, "sluice_presence_identities"); online != identities {
				t.Fatalf("got %v identities online, want %d", online, identities)
			}
			each := float64(peak-empty) / identities / 1024
			t.Logf("%.1f KiB resident per identity at the peak, of which %.1f KiB are stacks; heartbeats use %.1f%% of a core",
				each, harness.Metric(t, n, "go_memstats_stack_inuse_bytes")/identities/1024, load)
			if !tc.h2 {
				realtime.AtMost(t, "KiB per identity", each, limit)
			}
		})
	}
}
