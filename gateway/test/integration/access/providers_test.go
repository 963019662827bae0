//go:build e2e

package access_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// TestProviderTokens covers the claim settings, a token near the header limit and a room token derived from it.
func TestProviderTokens(t *testing.T) {
	t.Parallel()
	keys := newKeyServer(t)
	n := fixture.Start(t, func(c *gateway.Config) {
		c.AuthJWKS, c.AuthIssuer = keys.URL, keyIssuer
		c.AuthAudience, c.AuthAudienceClaim = "app", []string{"client_id"}
		c.AuthGrantsClaim, c.AuthRoomsClaim, c.AuthDefaultRooms = []string{"scope=sluice/", " realm_access.roles"}, []string{"custom:rooms"}, []string{"demo"}
	})
	token := func(changes ...any) string {
		return keys.sign(t, fixture.ClaimsFor("all", append([]any{"rooms", nil, "client_id", "app", "scope", "openid sluice/subscribe"}, changes...)...))
	}
	large := token("groups", slices.Repeat([]string{strings.Repeat("0", 36)}, 290), "name", strings.Repeat("ก", 43))
	var joined struct{ Token string }
	if resp := n.DoJSON(t, "POST", "/v1/rooms/demo/join", large, `{}`); resp.StatusCode != http.StatusCreated || json.Unmarshal([]byte(resp.Body), &joined) != nil {
		t.Fatalf("join with a token of %d bytes: got %d %s", len(large), resp.StatusCode, resp.Body)
	}
	for _, tc := range []struct {
		name, token, room string
		status            int
		body              string
	}{
		{"room token", joined.Token, "demo", 200, `"name":"` + strings.Repeat("ก", 42) + `","grants":["subscribe"]`},
		{"two claims", token("realm_access", map[string]any{"roles": []string{"admin", "offline_access"}}), "demo", 200, `"grants":["subscribe","admin"]`},
		{"outside the default rooms", token(), "other", 200, `"grants":[]`},
		{"own rooms", token("custom:rooms", "a other"), "other", 200, `"grants":["subscribe"]`},
		{"another client", token("client_id", "other"), "demo", 401, "the claim client_id is missing or does not contain --auth-audience"},
		{"wrong type", token("scope", 7), "demo", 401, "the claim scope is not a string"},
		{"wrong signature", large[:len(large)-8] + "AAAAAAAA", "demo", 401, "missing characters"},
	} {
		if resp := n.Do(t, "GET", "/v1/me?room="+tc.room, fixture.BearerOf(tc.token), ""); resp.StatusCode != tc.status || !strings.Contains(resp.Body, tc.body) {
			t.Errorf("%s: got %d %s, want %d with %s", tc.name, resp.StatusCode, resp.Body, tc.status, tc.body)
		}
	}
}

func TestLongLifetimeExtendsRevocations(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	n := fixture.Start(t, func(c *gateway.Config) {
		fixture.WithKeys(t)(c)
		c.AuthMaxLifetime = month
	})
	startTime := time.Now().Truncate(time.Second)
	token := func(life time.Duration) string {
		return fixture.Sign(t, fixture.ClaimsFor("subscribe", "jti", "t-1", "iat", startTime.Unix(), "exp", startTime.Add(life).Unix()))
	}
	if resp := n.Do(t, "GET", "/v1/me", fixture.BearerOf(token(month+time.Second)), ""); resp.StatusCode != http.StatusUnauthorized || !strings.Contains(resp.Body, "--auth-max-lifetime") {
		t.Errorf("above the limit: got %d %s", resp.StatusCode, resp.Body)
	}
	var joined, revocation struct{ Expires time.Time }
	resp := n.DoJSON(t, "POST", "/v1/rooms/demo/join", token(month), `{}`)
	if json.Unmarshal([]byte(resp.Body), &joined) != nil || resp.StatusCode != http.StatusCreated || time.Until(joined.Expires) > 12*time.Hour {
		t.Errorf("join: got %d %s, want a room token for 12 hours", resp.StatusCode, resp.Body)
	}
	admin := fixture.Sign(t, fixture.ClaimsFor("admin", "sub", "operator", "rooms", "*"))
	for _, body := range []string{`{"token_id":"t-1"}`, `{"identity":"ann"}`, `{"room":"demo"}`} {
		resp := n.DoJSON(t, "POST", "/v1/revocations", admin, body)
		if json.Unmarshal([]byte(resp.Body), &revocation) != nil || resp.StatusCode != http.StatusCreated || revocation.Expires.Before(startTime.Add(month)) {
			t.Errorf("%s: got %d %s, want a revocation that outlives the token", body, resp.StatusCode, resp.Body)
		}
	}
}

func TestJWTSettingsAreChecked(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*gateway.Config){
		`auth-grants-claim: "a b" is not`: func(c *gateway.Config) { c.AuthGrantsClaim = []string{"a b"} },
		`auth-rooms-claim: "=x" is not`:   func(c *gateway.Config) { c.AuthRoomsClaim = []string{"=x"} },
		"more than 8 claims":              func(c *gateway.Config) { c.AuthRoomsClaim = slices.Repeat([]string{"a"}, 9) },
		`auth-default-rooms: "a/b"`:       func(c *gateway.Config) { c.AuthDefaultRooms = []string{"a/b"} },
		"set auth-audience to":            func(c *gateway.Config) { c.AuthAudienceClaim = []string{"azp"} },
		"require auth-key-file":           func(c *gateway.Config) { c.AuthKeyFile, c.AuthGrantsClaim = "", []string{"roles"} },
		"auth-max-lifetime":               func(c *gateway.Config) { c.AuthMaxLifetime = -time.Hour },
	} {
		cfg := fixture.LoopbackConfig(t)
		cfg.AuthKeyFile = "key"
		change(&cfg)
		if err := cfg.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
