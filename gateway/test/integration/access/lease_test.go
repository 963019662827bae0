//go:build e2e

package access_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestMediaEndsWithTheToken starts two viewers with short-lived tokens. The one that
// refreshes its token misses no frame; the other's media stops within a second of the
// expiry.
func TestMediaEndsWithTheToken(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, n.URL(), "demo?token=publish-key", 30, vp8)
		testwait.Eventually(t, "the room is live", func() bool {
			return strings.Contains(n.Do(t, "GET", "/v1/rooms/demo", fixture.BearerOf("admin-key-1"), "").Body, `"live":true`)
		})
		claims := fixture.ClaimsWith("ann", "demo", auth.Subscribe)
		claims.Expires = time.Now().Add(8 * time.Second).Truncate(time.Second)
		refreshed := gatewaytest.View(t, n.URL(), "demo?token="+fixture.Mint(t, claims), vp8)
		expired := gatewaytest.View(t, n.URL(), "demo?token="+fixture.Mint(t, claims), vp8)
		first := fixture.NextFrame(t, refreshed)
		fixture.NextFrame(t, expired)
		expiredSession := fixture.PathOf(t, expired.Session.Location())
		resp := n.Do(t, "POST", fixture.PathOf(t, refreshed.Session.Location())+"/refresh", fixture.BearerOf(fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Subscribe))), "")
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("refresh: got %d %s", resp.StatusCode, resp.Body)
		}

		next := first.Number + 1
		for f := first; f.At.Before(claims.Expires.Add(2 * time.Second)); next++ {
			f = fixture.NextFrame(t, refreshed)
			if f.Number != next {
				t.Fatalf("the refreshed viewer got frame %d, want %d", f.Number, next)
			}
		}
		if cause := n.CauseOf(t, expiredSession); cause != "token-expired" {
			t.Errorf("got the cause %q for the expired viewer, want token-expired", cause)
		}
		var last time.Time
		for len(expired.Frames) > 0 {
			last = (<-expired.Frames).At
		}
		if late := last.Sub(claims.Expires); late.Abs() > time.Second {
			t.Errorf("the last frame came %v after the token expired", late)
		}
		t.Logf("the last frame came %v after the token expired", last.Sub(claims.Expires))
	})
}

// TestRefresh tries tokens of every kind on a session.
func TestRefresh(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		first := fixture.ClaimsWith("ann", "demo", auth.Publish)
		first.Expires = time.Now().Add(30 * time.Minute).Truncate(time.Second)
		opened := fixture.Mint(t, first)
		session, _ := n.Post(t, "/whip/demo", opened, fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		older := fixture.ClaimsWith("ann", "demo", auth.Publish)
		older.Expires = first.Expires.Add(-time.Minute)
		for _, tc := range []struct {
			name, path, token string
			status            int
			problem           string
		}{
			{"no token", session, "", 401, "unauthorized"},
			{"an unknown one", session, "wrong-token", 401, "invalid-token"},
			{"another identity", session, fixture.Mint(t, fixture.ClaimsWith("bob", "demo", auth.Publish)), 403, "other-identity"},
			{"a stream key", session, "publish-key", 403, "other-identity"},
			{"another grant", session, fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Subscribe)), 403, "insufficient-scope"},
			{"another room", session, fixture.Mint(t, fixture.ClaimsWith("ann", "other", auth.Publish)), 403, "insufficient-scope"},
			{"an older one", session, fixture.Mint(t, older), 422, "token-not-newer"},
			{"no token, no session", "/s/n.none", "", 401, "unauthorized"},
			{"no session", "/s/n.none", opened, 404, "session-not-found"},
		} {
			resp := n.Do(t, "POST", tc.path+"/refresh", fixture.BearerOf(tc.token), "")
			if resp.StatusCode != tc.status || !strings.Contains(resp.Body, "/problems/"+tc.problem) {
				t.Errorf("%s: got %d %s, want %d %s", tc.name, resp.StatusCode, resp.Body, tc.status, tc.problem)
			}
		}
		newer := fixture.ClaimsWith("ann", "demo", auth.Publish)
		newer.Expires = time.Now().Add(time.Hour).Truncate(time.Second)
		for _, tc := range []struct {
			name, token string
			want        string
		}{
			{"the same", opened, expiresJSON(first.Expires)},
			{"a newer one", fixture.Mint(t, newer), expiresJSON(newer.Expires)},
			{"the first, which is the older one now", opened, "/problems/token-not-newer"},
		} {
			if resp := n.Do(t, "POST", session+"/refresh", fixture.BearerOf(tc.token), ""); !strings.Contains(resp.Body, tc.want) {
				t.Errorf("%s: got %d %s, want %s", tc.name, resp.StatusCode, resp.Body, tc.want)
			}
		}
	})
}

func TestClaimedIdentityDoesNotRefreshAProvedOne(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b, claims := fixture.StartRoom(t), fixture.ClaimsWith("bob", "demo", auth.Publish)
		claims.Expires = time.Now().Add(time.Minute)
		session, _ := b.Node.Post(t, "/whip/demo/bob", fixture.Mint(t, claims), fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		b.Call("other-identity", "POST", session+"/refresh", b.Guest("bob"), "")
		b.Call("", "POST", session+"/refresh", b.Join(fixture.Mint(t, fixture.ClaimsWith("bob", "demo", auth.Publish)), `{}`), "")
	})
}

func expiresJSON(at time.Time) string {
	return `{"expires":"` + at.UTC().Format("2006-01-02T15:04:05.000Z") + `"}`
}

// TestNothingToRefresh checks a refresh with a stream key, which never expires, and on
// an open node.
func TestNothingToRefresh(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		for name, tc := range map[string]struct {
			n             fixture.Node
			token, refuse string
		}{
			"a stream key": {fixture.Start(t, fixture.WithTokens(t)), "publish-key", "unauthorized"},
			"an open node": {fixture.Start(t), "", ""},
		} {
			session, _ := tc.n.Post(t, "/whip/demo", tc.token, fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
			if resp := tc.n.Do(t, "POST", session+"/refresh", fixture.BearerOf(tc.token), ""); resp.Body != `{"expires":null}` {
				t.Errorf("%s: got %d %s", name, resp.StatusCode, resp.Body)
			}
			if resp := tc.n.Do(t, "POST", session+"/refresh", nil, ""); !strings.Contains(resp.Body, tc.refuse) {
				t.Errorf("%s, without a token: got %d %s", name, resp.StatusCode, resp.Body)
			}
			if resp := tc.n.Do(t, "POST", "/s/n.none/refresh", fixture.BearerOf(tc.token), ""); resp.StatusCode != http.StatusNotFound {
				t.Errorf("%s, no session: got %d %s", name, resp.StatusCode, resp.Body)
			}
		}
	})
}
