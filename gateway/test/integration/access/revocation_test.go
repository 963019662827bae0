//go:build e2e

package access_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestRevocationEndsMedia revokes a viewer's token during playback.
func TestRevocationEndsMedia(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, n.URL(), "demo?token=publish-key", 30, vp8)
		testwait.Eventually(t, "the room is live", func() bool {
			return strings.Contains(n.DoJSON(t, "GET", "/v1/rooms/demo", "admin-key-1", "").Body, `"live":true`)
		})
		claims := fixture.ClaimsWith("ann", "demo", auth.Subscribe)
		claims.ID = "one"
		token := fixture.Mint(t, claims)
		claims.ID = "two"
		kept := gatewaytest.View(t, n.URL(), "demo?token="+fixture.Mint(t, claims), vp8)
		revoked := gatewaytest.View(t, n.URL(), "demo?token="+token, vp8)
		fixture.NextFrame(t, revoked)
		session := fixture.PathOf(t, revoked.Session.Location())
		at := time.Now()
		if resp := n.DoJSON(t, "POST", "/v1/revocations", "all-admin-key", `{"token_id":"one"}`); resp.StatusCode != http.StatusCreated {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		if cause := n.CauseOf(t, session); cause != "token-revoked" {
			t.Errorf("the session has the cause %q, want token-revoked", cause)
		}
		for f := fixture.NextFrame(t, kept); f.At.Before(at.Add(1500 * time.Millisecond)); f = fixture.NextFrame(t, kept) {
		}
		var last time.Time
		for len(revoked.Frames) > 0 {
			last = (<-revoked.Frames).At
		}
		t.Logf("the last frame came %v after the revocation", last.Sub(at))
		if last.Sub(at) > time.Second {
			t.Errorf("the last frame came %v after the revocation", last.Sub(at))
		}
		resp, err := n.Client.Post(n.URL()+"/whep/demo?token="+token, "application/sdp", strings.NewReader(""))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close() // only the status matters
		if resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("the same token again: got %d, want 401", resp.StatusCode)
		}
	})
}

// TestKickRevokesTokenInRoom checks that a kick revokes a user's token in that room
// only, and does not revoke a stream key.
func TestKickRevokesTokenInRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		claims := fixture.ClaimsWith("ann", "*", auth.Publish)
		token := fixture.Mint(t, claims)
		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		kick := func(session string) {
			t.Helper()
			id := strings.TrimPrefix(session, "/s/")
			if resp := n.DoJSON(t, "DELETE", "/v1/rooms/demo/sessions/"+id, "moderate-key", ""); resp.StatusCode != http.StatusNoContent {
				t.Fatalf("kick: got %d %s", resp.StatusCode, resp.Body)
			}
		}
		session, _ := n.Post(t, "/whip/demo", token, sdp)
		second, _ := n.Post(t, "/whip/demo/second", token, sdp)
		elsewhere, _ := n.Post(t, "/whip/other", token, sdp)
		kick(session)
		for path, want := range map[string]string{session: "kicked", second: "token-revoked", elsewhere: ""} {
			if got := n.CauseOf(t, path); got != want {
				t.Errorf("%s: got the cause %q, want %q", path, got, want)
			}
		}
		again := n.Do(t, "POST", "/whip/demo", append(fixture.BearerOf(token), "Content-Type", "application/sdp"), sdp)
		if again.StatusCode != http.StatusUnauthorized || !strings.Contains(again.Body, "/problems/token-revoked") {
			t.Errorf("the kicked token: got %d %s, want 401 token-revoked", again.StatusCode, again.Body)
		}
		if resp := n.Do(t, "POST", elsewhere+"/refresh", fixture.BearerOf(token), ""); resp.StatusCode != http.StatusOK {
			t.Errorf("in another room: got %d %s", resp.StatusCode, resp.Body)
		}
		newer, _ := n.Post(t, "/whip/demo", fixture.Mint(t, claims), sdp) // a newly issued token is admitted
		kick(newer)
		key, _ := n.Post(t, "/whip/demo", "publish-key", sdp)
		kick(key)
		if n.CauseOf(t, key) != "kicked" {
			t.Error("the encoder was not kicked")
		}
		n.Post(t, "/whip/demo", "publish-key", sdp)
	})
}

// TestKickRevokesRefreshedTokens checks that a kick revokes every token that the
// session has used.
func TestKickRevokesRefreshedTokens(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		claims := fixture.ClaimsWith("ann", "demo", auth.Publish)
		first, second, third := fixture.Mint(t, claims), fixture.Mint(t, claims), fixture.Mint(t, claims)
		session, _ := n.Post(t, "/whip/demo", first, fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		for _, token := range []string{second, third} {
			if resp := n.Do(t, "POST", session+"/refresh", fixture.BearerOf(token), ""); resp.StatusCode != http.StatusOK {
				t.Fatalf("refresh: got %d %s", resp.StatusCode, resp.Body)
			}
		}
		id := strings.TrimPrefix(session, "/s/")
		if resp := n.DoJSON(t, "DELETE", "/v1/rooms/demo/sessions/"+id, "moderate-key", ""); resp.StatusCode != http.StatusNoContent {
			t.Fatalf("kick: got %d %s", resp.StatusCode, resp.Body)
		}
		for name, token := range map[string]string{"the first": first, "the second": second, "the third": third} {
			if p := n.ProbeOffer(t, "/whip/demo", token); p != "token-revoked" {
				t.Errorf("%s token: got %q, want token-revoked", name, p)
			}
		}
	})
}

// TestRevokedKeysStayRevoked checks that the revocation of a token without expiry never
// expires, while other revocations do.
func TestRevokedKeysStayRevoked(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		local, service := fixture.Start(t, fixture.WithKeys(t)), newAuthService(t)
		secrets := filepath.Join(t.TempDir(), "secrets")
		if err := os.WriteFile(secrets, []byte(fixture.HookSecret), 0o600); err != nil {
			t.Fatal(err)
		}
		withService := fixture.Start(t, fixture.WithKeys(t), func(c *gateway.Config) { c.AuthWebhook, c.AuthWebhookSecretFile = service.URL, secrets })
		for _, tc := range []struct {
			n       fixture.Node
			body    string
			endless bool
		}{
			{local, `{"identity":"key-0123456789abcdef"}`, true},
			{local, `{"token_id":"tok-0123456789abcdef"}`, true},
			{local, `{"identity":"key-0123456789abcdef","expires":"2099-01-02T03:04:05Z"}`, false},
			{local, `{"token_id":"x"}`, false},
			{local, `{"identity":"ann"}`, false},
			{local, `{"room":"demo"}`, false},
			{withService, `{"token_id":"x"}`, true},
			{withService, `{"identity":"ann"}`, false},
			{withService, `{"room":"demo"}`, false},
		} {
			resp := tc.n.DoJSON(t, "POST", "/v1/revocations", "all-admin-key", tc.body)
			if resp.StatusCode != http.StatusCreated || strings.Contains(resp.Body, `"expires":null`) != tc.endless {
				t.Errorf("%s: got %d %s, want an expiry: %t", tc.body, resp.StatusCode, resp.Body, !tc.endless)
			}
		}
	})
}

func TestRevocationsAreListed(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		for _, tc := range []struct {
			token, body, want string
			status            int
		}{
			{"all-admin-key", `{"token_id":"x"}`, `"token_id":"x"`, 201},
			{"all-admin-key", `{"identity":"ann"}`, `"before":"`, 201},
			{"admin-key-1", `{"identity":"ann","room":"demo","before":"2026-01-02T03:04:05.678Z"}`, `"before":"2026-01-02T03:04:05.678Z"`, 201},
			{"admin-key-1", `{"room":"demo","expires":"2099-01-02T03:04:05Z"}`, `"expires":"2099-01-02T03:04:05.000Z"`, 201},
			{"admin-key-1", `{"identity":"ann"}`, "insufficient-scope", 403},
			{"admin-key-1", `{"room":"other"}`, "insufficient-scope", 403},
			{"moderate-key", `{"room":"demo"}`, "insufficient-scope", 403},
			{"all-admin-key", `{}`, "field-invalid", 422},
			{"all-admin-key", `{"room":".."}`, "field-invalid", 422},
			{"all-admin-key", `{"token_id":"` + strings.Repeat("x", 257) + `"}`, "field-invalid", 422},
			{"all-admin-key", `{"identity":"ann","expires":"2020-01-01T00:00:00Z"}`, "field-invalid", 422},
			{"all-admin-key", `{"identity":"ann","before":"9999-12-31T12:00:00Z"}`, "field-invalid", 422}, // a day later cannot be encoded in JSON
			{"all-admin-key", `{"identity":"ann","before":"0000-01-01T00:00:00+01:00"}`, "field-invalid", 422},
			{"all-admin-key", `{"identity":"ann","expires":"9999-12-31T23:59:59-01:00"}`, "field-invalid", 422},
			{"all-admin-key", `{"identity":7}`, "json-malformed", 400},
		} {
			resp := n.DoJSON(t, "POST", "/v1/revocations", tc.token, tc.body)
			if resp.StatusCode != tc.status || !strings.Contains(resp.Body, tc.want) {
				t.Errorf("%s %s: got %d %s, want %d %s", tc.token, tc.body, resp.StatusCode, resp.Body, tc.status, tc.want)
			}
		}
		for token, want := range map[string]int{"all-admin-key": 4, "admin-key-1": 2, "other-room-key": 0} {
			var page struct{ Items []struct{ ID string } }
			resp := n.DoJSON(t, "GET", "/v1/revocations", token, "")
			if err := json.Unmarshal([]byte(resp.Body), &page); err != nil || len(page.Items) != want {
				t.Errorf("%s sees %s, want %d", token, resp.Body, want)
			}
		}
		once := func() string {
			return n.DoJSON(t, "POST", "/v1/revocations", "all-admin-key", `{"identity":"bob"}`, "Idempotency-Key", "k1").Body
		}
		if first := once(); first != once() {
			t.Error("the same request created two revocations")
		}
	})
}

// TestRevocationsSurviveRestart restarts a node on the same data directory.
func TestRevocationsSurviveRestart(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		data, keys := t.TempDir(), fixture.WithKeys(t)
		token := fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Admin))
		for i, want := range []int{http.StatusOK, http.StatusUnauthorized, http.StatusUnauthorized} {
			n := fixture.Start(t, keys, func(c *gateway.Config) { c.Data = data })
			if resp := n.DoJSON(t, "GET", "/v1/rooms", token, ""); resp.StatusCode != want {
				t.Errorf("start %d: got %d %s, want %d", i+1, resp.StatusCode, resp.Body, want)
			}
			if i == 0 {
				if resp := n.DoJSON(t, "POST", "/v1/revocations", "all-admin-key", `{"identity":"ann"}`); resp.StatusCode != http.StatusCreated {
					t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
				}
				if resp := n.DoJSON(t, "GET", "/v1/rooms", token, ""); resp.StatusCode != http.StatusUnauthorized {
					t.Errorf("at once: got %d %s", resp.StatusCode, resp.Body)
				}
			}
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// TestRevocationsAreUndone checks that deleting a revocation restores its tokens at
// once, unless another revocation covers them, and that this survives a restart.
func TestRevocationsAreUndone(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		data, keys := t.TempDir(), fixture.WithKeys(t)
		useData := func(c *gateway.Config) { c.Data = data }
		claims := fixture.ClaimsWith("ann", "demo", auth.Publish)
		claims.ID = "one"
		token := fixture.Mint(t, claims)
		n := fixture.Start(t, keys, useData)
		session, _ := n.Post(t, "/whip/demo", token, fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		wantProblem := func(when, want string) {
			t.Helper()
			if p := n.ProbeOffer(t, "/whip/demo", token); p != want {
				t.Errorf("%s: got %q, want %q", when, p, want)
			}
		}
		good := n.ProbeOffer(t, "/whip/demo", token) // the problem that an authorized probe gets
		byID := n.Revoke(t, "all-admin-key", `{"token_id":"one"}`)
		byName := n.Revoke(t, "all-admin-key", `{"identity":"ann"}`)
		wantProblem("revoked twice", "token-revoked")
		undo := func(path string) {
			t.Helper()
			resp := n.DoJSON(t, "DELETE", path, "all-admin-key", "")
			if resp.StatusCode != http.StatusNoContent || resp.Body != "" {
				t.Errorf("got %d %s, want 204 and nothing", resp.StatusCode, resp.Body)
			}
			again := n.DoJSON(t, "DELETE", path, "all-admin-key", "")
			if p := fixture.ProblemName(t, again); again.StatusCode != http.StatusNotFound || p != "revocation-not-found" {
				t.Errorf("again: got %d %q, want 404 revocation-not-found", again.StatusCode, p)
			}
		}
		undo(byName)
		wantProblem("one of two undone", "token-revoked")
		undo(byID)
		wantProblem("both undone", good)
		if cause := n.CauseOf(t, session); cause != "token-revoked" {
			t.Errorf("the session that was ended has the cause %q", cause)
		}
		n.Revoke(t, "all-admin-key", `{"identity":"bob"}`)
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		n = fixture.Start(t, keys, useData)
		wantProblem("after a restart", good)
		n.Post(t, "/whip/demo", token, fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		if list := n.DoJSON(t, "GET", "/v1/revocations", "all-admin-key", "").Body; strings.Count(list, `"id"`) != 1 || !strings.Contains(list, `"bob"`) {
			t.Errorf("got %s, want only the remaining revocation", list)
		}
	})
}

// TestUndoRevocationPermissions checks that only a caller that could have created a
// revocation may delete it. Other callers cannot learn whether it exists.
func TestUndoRevocationPermissions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		barred := fixture.ClaimsWith("eve", "demo", auth.Admin)
		barred.ID, barred.Rooms = "eve-1", append(barred.Rooms, "other")
		eve := fixture.Mint(t, barred)
		everywhere := n.Revoke(t, "all-admin-key", `{"token_id":"x"}`)
		inDemo := n.Revoke(t, "all-admin-key", `{"token_id":"x","room":"demo"}`)
		inOther := n.Revoke(t, "all-admin-key", `{"token_id":"x","room":"other"}`)
		ofEve := n.Revoke(t, "all-admin-key", `{"token_id":"eve-1","room":"demo"}`)
		none := "/v1/revocations/v0"
		for _, tc := range []struct {
			token, path, problem string
		}{
			{"", everywhere, "unauthorized"},
			{"", none, "unauthorized"},
			{"moderate-key", inDemo, "insufficient-scope"},
			{"moderate-key", none, "insufficient-scope"},
			{"admin-key-1", everywhere, "revocation-not-found"},
			{"admin-key-1", inOther, "revocation-not-found"},
			{"admin-key-1", none, "revocation-not-found"},
			{eve, ofEve, "revocation-not-found"}, // a revoked token cannot undo its own revocation
			{eve, inDemo, "revocation-not-found"},
			{"all-admin-key", none, "revocation-not-found"},
			{"admin-key-1", inDemo, ""},
			{eve, inOther, ""},
			{"all-admin-key", everywhere, ""},
			{"admin-key-1", ofEve, ""}, // created by an administrator of all rooms
		} {
			resp := n.DoJSON(t, "DELETE", tc.path, tc.token, "")
			if got := fixture.ProblemName(t, resp); got != tc.problem {
				t.Errorf("%s by %q: got %d %q, want %q", tc.path, tc.token, resp.StatusCode, got, tc.problem)
			}
		}
		if list := n.DoJSON(t, "GET", "/v1/revocations", "all-admin-key", "").Body; strings.Contains(list, `"id"`) {
			t.Errorf("left: %s", list)
		}
	})
}

// TestLockedRoomsKeepNewcomersOut checks that a lock refuses newcomers but not current
// participants or moderators.
func TestLockedRoomsKeepNewcomersOut(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		ann, bob := fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Publish)), fixture.Mint(t, fixture.ClaimsWith("bob", "demo", auth.Publish))
		if resp := n.DoJSON(t, "POST", "/v1/rooms", "all-admin-key", `{"name":"demo"}`); resp.StatusCode != http.StatusCreated {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		first, _ := n.Post(t, "/whip/demo/ann", ann, sdp)
		if resp := n.DoJSON(t, "PATCH", "/v1/rooms/demo", "admin-key-1", `{"locked":true}`); resp.StatusCode != http.StatusOK {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		post := func(name, token string) fixture.Response {
			return n.Do(t, "POST", "/whip/demo/"+name, append(fixture.BearerOf(token), "Content-Type", "application/sdp"), sdp)
		}
		if resp := post("bob", bob); resp.StatusCode != http.StatusForbidden || !strings.Contains(resp.Body, "/problems/room-locked") {
			t.Errorf("a newcomer: got %d %s, want 403 room-locked", resp.StatusCode, resp.Body)
		}
		resp := post("ann-screen", ann)
		if resp.StatusCode != http.StatusCreated {
			t.Fatalf("a participant: got %d %s, want 201", resp.StatusCode, resp.Body)
		}
		for _, session := range []string{first, fixture.PathOf(t, resp.Header.Get("Location"))} {
			n.Do(t, "DELETE", session, nil, "")
		}
		if resp := post("ann", ann); resp.StatusCode != http.StatusForbidden {
			t.Errorf("a former participant: got %d %s, want 403", resp.StatusCode, resp.Body)
		}
		if resp := post("host", fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Publish, auth.Moderate))); resp.StatusCode != http.StatusCreated {
			t.Errorf("a moderator: got %d %s, want 201", resp.StatusCode, resp.Body)
		}
	})
}
