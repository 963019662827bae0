//go:build e2e

package access_test

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// TestJWTValidation checks that a JWT's signature and claims are verified and that a
// refusal names the reason (WHIP-AUTH-03, WHIP-AUTH-09).
func TestJWTValidation(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithKeys(t))
	at := func(d time.Duration) int64 { return time.Now().Add(d).Unix() }
	parts := strings.Split(fixture.Sign(t, fixture.ClaimsFor("publish")), ".")
	encode := base64.RawURLEncoding.EncodeToString
	for _, tc := range []struct {
		name, token string
		status      int
		problem     string
	}{
		{"good", fixture.Sign(t, fixture.ClaimsFor("publish")), 415, "media-type"},
		{"expired", fixture.Sign(t, fixture.ClaimsFor("publish", "iat", at(-time.Hour), "exp", at(-time.Second))), 401, "token-expired"},
		{"not valid before", fixture.Sign(t, fixture.ClaimsFor("publish", "nbf", at(time.Minute))), 401, "token-not-yet-valid"},
		{"issued later", fixture.Sign(t, fixture.ClaimsFor("publish", "iat", at(time.Minute))), 401, "token-not-yet-valid"},
		{"without expiry", fixture.Sign(t, fixture.ClaimsFor("publish", "exp", nil)), 401, "invalid-token"},
		{"for a month", fixture.Sign(t, fixture.ClaimsFor("publish", "exp", at(30*24*time.Hour))), 401, "invalid-token"},
		{"alg none", encode([]byte(`{"alg":"none"}`)) + "." + parts[1] + ".", 401, "invalid-token"},
		{"no signature", parts[0] + "." + parts[1] + ".", 401, "invalid-token"},
		{"another signature", parts[0] + "." + parts[1] + "." + encode([]byte("forged")), 401, "invalid-token"},
		{"other claims", parts[0] + "." + encode([]byte(`{"rooms":["*"],"can":["admin"],"exp":9999999999}`)) + "." + parts[2], 401, "invalid-token"},
		{"a critical extension", encode([]byte(`{"alg":"HS256","crit":["x"],"x":1}`)) + "." + parts[1] + "." + parts[2], 401, "invalid-token"},
		{"another room", fixture.Sign(t, fixture.ClaimsFor("publish", "rooms", []string{"other"})), 403, "insufficient-scope"},
		{"another grant", fixture.Sign(t, fixture.ClaimsFor("subscribe")), 403, "insufficient-scope"},
		{"no rooms", fixture.Sign(t, fixture.ClaimsFor("publish", "rooms", nil)), 403, "insufficient-scope"},
	} {
		resp := n.Do(t, "POST", "/whip/demo", append(fixture.BearerOf(tc.token), "Content-Type", "text/plain"), "x")
		if resp.StatusCode != tc.status || !strings.Contains(resp.Body, "/problems/"+tc.problem) {
			t.Errorf("%s: got %d %s, want %d %s", tc.name, resp.StatusCode, resp.Body, tc.status, tc.problem)
		}
		want := map[int]string{
			http.StatusUnauthorized: `Bearer realm="sluice", error="invalid_token"`,
			http.StatusForbidden:    `Bearer realm="sluice", error="insufficient_scope", scope="publish"`,
		}[tc.status]
		if got := resp.Header.Get("WWW-Authenticate"); got != want {
			t.Errorf("%s: WWW-Authenticate is %q, want %q", tc.name, got, want)
		}
	}
}
