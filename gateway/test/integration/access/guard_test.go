//go:build e2e

package access_test

import (
	"net/http"
	"strconv"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestFailureLimit exceeds an address's failure limit with each kind of bad request and
// checks that a valid request still succeeds.
func TestFailureLimit(t *testing.T) {
	t.Parallel()
	for name, guess := range map[string]struct {
		method, path string
		headers      []string
		body         string
	}{
		"session URLs to delete": {method: "DELETE", path: "/s/n.guess"},
		"session URLs to patch":  {method: "PATCH", path: "/s/n.guess"},
		"tokens":                 {method: "POST", path: "/whip/demo", headers: []string{"Authorization", "Bearer wrong-token"}},
		"tokens by OPTIONS":      {method: "OPTIONS", path: "/whep/demo", headers: []string{"Authorization", "Bearer wrong-token"}},
		"offers":                 {method: "POST", path: "/whep/demo", headers: []string{"Authorization", "Bearer watch-key-1", "Content-Type", "application/sdp"}, body: "v=0"},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				n := fixture.Start(t, fixture.WithTokens(t))
				limited := 0
				for sent := 1; sent <= 1000 && limited < 20; sent++ {
					resp := n.Do(t, guess.method, guess.path, guess.headers, guess.body)
					if resp.StatusCode != http.StatusTooManyRequests {
						continue
					}
					limited++
					if sent <= 300 {
						t.Fatalf("request %d was limited, want 300 failures allowed", sent)
					}
					if after, err := strconv.Atoi(resp.Header.Get("Retry-After")); err != nil || after < 1 {
						t.Errorf("Retry-After is %q", resp.Header.Get("Retry-After"))
					}
				}
				if limited == 0 {
					t.Fatal("none of 1000 failed requests was limited")
				}
				session, _ := n.Post(t, "/whip/demo", "publish-key", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
				if resp := n.Do(t, "DELETE", session, nil, ""); resp.StatusCode != http.StatusOK {
					t.Errorf("a valid DELETE: got %d, want 200", resp.StatusCode)
				}
				n.WantMetrics(t, "sluice_http_limited_total "+strconv.Itoa(limited))
			})
		})
	}
}

// TestFailureLimitIgnoresWaitingViewers checks that not-live does not count as a
// failure.
func TestFailureLimitIgnoresWaitingViewers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		text := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
		for range 500 {
			if resp := n.Do(t, "POST", "/whep/demo", []string{"Content-Type", "application/sdp"}, text); resp.StatusCode != http.StatusConflict {
				t.Fatalf("got %d, want 409", resp.StatusCode)
			}
		}
	})
}
