//go:build e2e

package cluster_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestRedirectTicketEndsWithARestart(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		var last gateway.Config
		nodes := fixture.StartNodes(t, 3, withURLs, func(c *gateway.Config) { last = *c })
		entry, owner := nodes[0], nodes[2]
		sdp, sdpType := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly), []string{"Content-Type", "application/sdp"}
		owner.Do(t, "POST", "/whip/demo/first", sdpType, sdp)
		path, issued := waitRedirect(t, entry, "/whip/demo/second", "", sdp).RequestURI(), time.Now()
		if resp := owner.Do(t, "POST", path, sdpType, sdp); resp.StatusCode != http.StatusCreated {
			t.Fatalf("got %d %s, want 201", resp.StatusCode, resp.Body)
		}
		if err := owner.Stop(); err != nil {
			t.Fatal(err)
		}
		owner = fixture.Start(t, func(c *gateway.Config) { *c = last })
		owner.WaitReady(t)
		if age := time.Since(issued); age >= 30*time.Second {
			t.Fatalf("the restart took %v, so the ticket has expired", age)
		}
		if resp := owner.Do(t, "POST", path, sdpType, sdp); !strings.Contains(resp.Body, "/problems/ticket-refused") {
			t.Errorf("got %d %.80s, want 401 ticket-refused", resp.StatusCode, resp.Body)
		}
	})
}

// TestRedirectTicketFollowsMovedRoom checks that a ticket still works if the room moves
// after the redirect.
func TestRedirectTicketFollowsMovedRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t), withURLs)
		a, b, c := nodes[0], nodes[1], nodes[2]
		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		a.Post(t, "/whip/demo/first", "publish-key", sdp)
		at := waitRedirect(t, b, "/whip/demo/second", "publish-key", sdp)
		headers := append([]string{"Content-Type", "application/json"}, fixture.BearerOf("all-admin-key")...)
		if resp := a.Do(t, "POST", "/v1/rooms/demo/move", headers, `{"to":"n3"}`); resp.StatusCode != http.StatusOK {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		resp := a.Do(t, "POST", at.RequestURI(), []string{"Content-Type", "application/sdp"}, sdp)
		if resp.StatusCode != http.StatusCreated || c.OwnerOf("demo") != "n3" || !strings.Contains(resp.Header.Get("Location"), "/s/n3.") {
			t.Errorf("got %d %s at %s, want a session at n3", resp.StatusCode, resp.Body, resp.Header.Get("Location"))
		}
	})
}

// TestOneNodeWins sends two offers for one publication to two nodes at once. The same
// node must handle both; there, the first to send media wins.
func TestOneNodeWins(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3)
		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		const races = 100
		wins := map[string]int{}
		for i := range races {
			path := fmt.Sprintf("/whip/race-%d", i)
			var responses [2]fixture.Response
			var racing sync.WaitGroup
			for j := range responses {
				racing.Go(func() {
					responses[j] = nodes[1+j].Do(t, "POST", path, []string{"Content-Type", "application/sdp"}, sdp)
				})
			}
			racing.Wait()
			at := map[string]bool{}
			for j, a := range responses {
				if a.StatusCode != http.StatusCreated && a.StatusCode != http.StatusConflict {
					t.Errorf("race %d: got %d %s", i, a.StatusCode, a.Body)
				}
				if session, ok := strings.CutPrefix(a.Header.Get("Location"), nodes[1+j].URL()+"/s/"); ok {
					node, _, _ := strings.Cut(session, ".")
					at[node] = true
				}
			}
			if len(at) != 1 {
				t.Errorf("race %d was won at %v, want one node", i, at)
			}
			for node := range at {
				wins[node]++
			}
		}
		t.Logf("%d races of two offers at two nodes: one node each, %v", races, wins)
	})
}
