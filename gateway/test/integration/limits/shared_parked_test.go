//go:build e2e

package limits_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const parkedMemory = 4 << 20 // room for about 100 requests

func withLittleHTTPMemory(c *gateway.Config) {
	c.HTTPMemory, c.TrustedProxies = parkedMemory, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
}

// flood sends 300 requests from one address, and returns once half of them have given way.
// A window of 0 lets no response end. A "*" in path differs in each request.
func flood(t *testing.T, n fixture.Node, path string, window uint32) {
	t.Helper()
	const connections, each = 3, 100
	var senders sync.WaitGroup
	t.Cleanup(senders.Wait)
	results := make(chan fixture.FloodResult, connections*each)
	for i := range connections {
		c := fixture.DialFlood(t, n.LocalURL(), "")
		c.Client, c.Window = "203.0.113.1", window
		senders.Go(func() { c.Send(strings.ReplaceAll(path, "*", fmt.Sprint(i, "-*")), each, results) })
	}
	gatewaytest.Eventually(t, "half of the flood has given way", func() bool {
		return fixture.HLSMetric(n.Metrics(t), `sluice_http_evicted_total{kind="request"}`) >= connections*each/2
	})
	if window == 0 {
		return
	}
	for range connections * each {
		if (<-results).Status == http.StatusServiceUnavailable {
			return
		}
	}
	t.Error("no request of the flood got status 503")
}

// sharedParkedRequests fills the memory for HTTP with requests that wait for a stream,
// while a CDN edge multiplexes the viewers of another room.
func sharedParkedRequests(t *testing.T) {
	n := fixture.Start(t, fixture.HLSWithoutFFmpeg, withLittleHTTPMemory)
	n.CreateRoom(t, "", `{"name":"demo","hls":true}`)
	n.CreateRoom(t, "", `{"name":"stalled","hls":true}`)
	fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo())
	withoutKeyframes := fixture.HLSVideo()
	withoutKeyframes.Clip.Frames[0] = withoutKeyframes.Clip.Frames[1]
	fixture.HLSPublish(t, n, "stalled", "", withoutKeyframes)
	p, edge := fixture.HLSOpen(t, n), fixture.H2Client(t)
	play := func(viewers *sync.WaitGroup, path string) {
		for range 10 {
			viewers.Go(func() {
				if status, text := fixture.FetchFrom(t.Context(), edge, "198.51.100.1", n.LocalURL()+path); status != http.StatusOK {
					t.Errorf("a viewer got %d %.200s, want 200", status, text)
				}
			})
		}
	}
	var viewers sync.WaitGroup
	defer viewers.Wait()
	play(&viewers, p.Reload(p.MSN+1, 0))
	flood(t, n, "/hls/stalled/index.m3u8", 1<<20)
	play(&viewers, p.Hint)
	play(&viewers, p.Next())
}

// TestHeldRequestsAreLimited walks the other ways in which a request stays in progress.
func TestHeldRequestsAreLimited(t *testing.T) {
	t.Parallel()
	for name, path := range map[string]string{
		"an unread probe":  "/healthz",
		"an unread page":   "/play/demo",
		"an unread error":  "/none",
		"an unread list":   "/v1/rooms",
		"an unread stream": "/v1/rooms/demo/events",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := fixture.Start(t, withLittleHTTPMemory)
			n.CreateRoom(t, "", `{"name":"demo"}`)
			flood(t, n, path, 0)
			if status, text := fixture.FetchFrom(t.Context(), fixture.H2Client(t), "198.51.100.1", n.LocalURL()+"/v1/rooms/demo"); status != http.StatusOK {
				t.Errorf("another address got %d %s, want 200", status, text)
			}
		})
	}
	t.Run("unfinished bodies", func(t *testing.T) {
		t.Parallel()
		n := fixture.Start(t, withLittleHTTPMemory)
		for range 60 {
			c, err := sim.Dial(t, strings.TrimPrefix(n.LocalURL(), "http://"))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			fmt.Fprint(c, "POST /whip/demo HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/sdp\r\nContent-Length: 60000\r\n\r\nv=0")
		}
		gatewaytest.Eventually(t, "requests have given way", func() bool {
			return fixture.HLSMetric(n.Metrics(t), `sluice_http_evicted_total{kind="request"}`) > 0
		})
	})
}
