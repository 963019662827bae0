package cluster_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestAnyNodeServesAnyRequest publishes through one node into a room of another and
// deletes the session through a third.
func TestAnyNodeServesAnyRequest(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3)
		a, b, c := nodes[0], nodes[1], nodes[2]
		first, _ := a.Post(t, "/whip/demo/first", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		if !strings.HasPrefix(first, "/s/n1.") {
			t.Fatalf("the first session is %s, want it on the node that got the request", first)
		}
		second, _ := b.Post(t, "/whip/demo/second", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		if !strings.HasPrefix(second, "/s/n1.") {
			t.Errorf("the second session is %s, want it at the owner of the room", second)
		}
		if resp := c.Do(t, "DELETE", second, nil, ""); resp.StatusCode != http.StatusOK {
			t.Errorf("got %d %s, want 200", resp.StatusCode, resp.Body)
		}
		if resp := b.Do(t, "GET", second, nil, ""); resp.StatusCode != http.StatusNotFound {
			t.Errorf("after its end: got %d %s, want 404", resp.StatusCode, resp.Body)
		}
	})
}

// withURLs gives every node its own public URL, before its port is known.
func withURLs(c *gateway.Config) { c.NodeURL = "http://" + c.Node + ".example" }

// waitRedirect posts an offer until the node redirects it, and returns the target.
// Offers are proxied until every node has the ticket key.
func waitRedirect(t *testing.T, n fixture.Node, path, token, sdp string) *url.URL {
	t.Helper()
	var at *url.URL
	testwait.Eventually(t, "the offer is redirected", func() bool {
		headers := []string{"Content-Type", "application/sdp"}
		if token != "" {
			headers = append(headers, fixture.BearerOf(token)...)
		}
		resp := n.Do(t, "POST", path, headers, sdp)
		if resp.StatusCode == http.StatusCreated {
			session := strings.TrimPrefix(resp.Header.Get("Location"), n.URL())
			if resp := n.Do(t, "DELETE", session, nil, ""); resp.StatusCode != http.StatusOK {
				t.Errorf("DELETE: got %d %s", resp.StatusCode, resp.Body)
			}
			return false
		}
		if resp.StatusCode != http.StatusTemporaryRedirect {
			t.Fatalf("got %d %s, want 307", resp.StatusCode, resp.Body)
		}
		for name, want := range map[string]string{
			"Cache-Control": "private, no-store", "Referrer-Policy": "no-referrer", "Link": "", "Access-Control-Allow-Origin": "*", "Set-Cookie": "",
		} {
			if got := resp.Header.Get(name); got != want {
				t.Errorf("%s is %q, want %q", name, got, want)
			}
		}
		var err error
		if at, err = url.Parse(resp.Header.Get("Location")); err != nil {
			t.Fatal(err)
		}
		return true
	})
	return at
}

// TestRedirectTickets checks that a redirect ticket is valid once, on its target node
// and for its path.
func TestRedirectTickets(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t), withURLs, func(c *gateway.Config) { c.AuthAllowQuery = true })
		a, b, c := nodes[0], nodes[1], nodes[2]
		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		a.Post(t, "/whip/demo/first", "publish-key", sdp)
		sdpType := []string{"Content-Type", "application/sdp"}
		refused := func(what string, n fixture.Node, path string) {
			t.Helper()
			resp := n.Do(t, "POST", path, sdpType, sdp)
			if resp.StatusCode != http.StatusUnauthorized || !strings.Contains(resp.Body, "/problems/ticket-refused") {
				t.Errorf("%s: got %d %s, want 401 ticket-refused", what, resp.StatusCode, resp.Body)
			}
		}
		at := waitRedirect(t, b, "/whip/demo/second?token=publish-key", "", sdp)
		if at.Host != "n1.example" || at.Path != "/whip/demo/second" || strings.Contains(at.String(), "publish-key") {
			t.Errorf("the redirect leads to %s", at)
		}
		path := at.RequestURI()
		refused("at another node", c, path)
		refused("for another publication", a, strings.Replace(path, "second", "third", 1))
		refused("after a failed use", a, path)

		path = waitRedirect(t, b, "/whip/demo/second", "publish-key", sdp).RequestURI()
		resp := a.Do(t, "POST", path, sdpType, sdp)
		if resp.StatusCode != http.StatusCreated {
			t.Fatalf("with its ticket: got %d %s, want 201", resp.StatusCode, resp.Body)
		}
		refused("a second time", a, path)
		refused("forged", a, path[:len(path)-2]+"AA")
		if resp := b.Do(t, "POST", "/whip/demo/second", sdpType, sdp); resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("without a token: got %d, want 401 from the first node", resp.StatusCode)
		}
	})
}

// TestNoLeader checks that without a leader an offer for an unowned room waits and then
// gets 503 with Retry-After, while rooms that the node owns keep working.
func TestNoLeader(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2)
		founder, left := nodes[0], nodes[1]
		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		session, _ := left.Post(t, "/whip/demo", "", sdp)
		if !strings.HasPrefix(session, "/s/n2.") {
			t.Fatalf("the session is %s, want it at n2", session)
		}
		if err := founder.Stop(); err != nil {
			t.Fatal(err)
		}
		startTime := time.Now()
		resp := left.Do(t, "POST", "/whip/other", []string{"Content-Type", "application/sdp"}, sdp)
		took := time.Since(startTime)
		if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") != "1" || !strings.Contains(resp.Body, "/problems/registry-unavailable") {
			t.Errorf("got %d, Retry-After %q, %s", resp.StatusCode, resp.Header.Get("Retry-After"), resp.Body)
		}
		if took < time.Second || took > 5*time.Second {
			t.Errorf("the request took %v, want 3 s", took)
		}
		left.Post(t, "/whip/demo/more", "", sdp)
		if !left.Ready(t) {
			t.Error("a node without a leader is not ready")
		}
	})
}

// TestRelayAlways checks that a viewer is served by the node that it contacts, not by
// the room's owner.
func TestRelayAlways(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) { c.Relay = "always" })
		gatewaytest.Publish(t, nodes[0].URL(), "demo", 30, fixture.CodecNamed(t, "VP8"))
		fixture.WaitLive(t, nodes[0].URL(), "demo")
		recvonly := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
		testwait.Eventually(t, "the other node serves the viewer", func() bool {
			resp := nodes[1].Do(t, "POST", "/whep/demo", []string{"Content-Type", "application/sdp"}, recvonly)
			return resp.StatusCode == http.StatusCreated && strings.Contains(resp.Header.Get("Location"), "/s/n2.")
		})
	})
}
