//go:build e2e

package api_test

import (
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// tokenGrants describes each token of requiredToken. Any one of the grants is enough.
// It must cover the room, or all rooms if rooms is "*".
var tokenGrants = map[string]struct {
	rooms  auth.Pattern
	grants []auth.Grant
}{
	"publish-key":   {"demo", []auth.Grant{auth.Publish}},
	"watch-key-1":   {"demo", []auth.Grant{auth.Subscribe}},
	"listen-key-1":  {"demo", []auth.Grant{auth.Subscribe, auth.Publish, auth.Moderate, auth.Admin}},
	"record-key-1":  {"demo", []auth.Grant{auth.Record}},
	"moderate-key":  {"demo", []auth.Grant{auth.Moderate}},
	"admin-key-1":   {"demo", []auth.Grant{auth.Admin}},
	"all-admin-key": {"*", []auth.Grant{auth.Admin}},
}

// limitedGrants maps a route to an additional grant that gives some access to it.
var limitedGrants = map[string]auth.Grant{
	"PATCH /v1/rooms/:room": auth.Moderate, // the lock and the program

	"GET /v1/rooms/:room/info":  auth.Publish, // a publisher learns that it is recorded
	"HEAD /v1/rooms/:room/info": auth.Publish,

	"GET /v1/rooms/:room/keys":           auth.Admin,
	"HEAD /v1/rooms/:room/keys":          auth.Admin,
	"POST /v1/rooms/:room/keys":          auth.Admin,
	"DELETE /v1/rooms/:room/keys/:id":    auth.Admin,
	"GET /v1/rooms/:room/invites":        auth.Moderate,
	"HEAD /v1/rooms/:room/invites":       auth.Moderate,
	"POST /v1/rooms/:room/invites":       auth.Moderate,
	"DELETE /v1/rooms/:room/invites/:id": auth.Moderate,

	"POST /v1/rooms/:room/end":                                 auth.Admin,
	"GET /v1/rooms/:room/mix":                                  auth.Admin,
	"HEAD /v1/rooms/:room/mix":                                 auth.Admin,
	"GET /v1/rooms/:room/direct":                               auth.Admin,
	"HEAD /v1/rooms/:room/direct":                              auth.Admin,
	"GET /v1/rooms/:room/publications/:publication/thumbnail":  auth.Admin,
	"HEAD /v1/rooms/:room/publications/:publication/thumbnail": auth.Admin,
}

// spansRooms reports whether a route serves any caller that has the grant in some room.
func spansRooms(route string) bool {
	return strings.HasSuffix(route, " /v1/rooms") || strings.Contains(route, " /v1/revocations") || strings.Contains(route, " /v1/recordings") ||
		strings.Contains(route, " /v1/analytics") || strings.HasSuffix(route, " /v1/storage")
}

// TestRouteTable tries every route with every kind of JWT. A new route needs an entry
// in requiredToken, and a new token one in tokenGrants.
func TestRouteTable(t *testing.T) {
	t.Parallel()
	const batch = 15 // routes per node, to stay below the failure limit
	var routes []string
	n := fixture.Start(t, fixture.WithKeys(t))
	for _, route := range n.Routes() {
		if !strings.HasPrefix(route, http.MethodOptions) && requiredToken[route] != "" {
			routes = append(routes, route)
		}
	}
	for some := range slices.Chunk(routes, batch) {
		n := fixture.Start(t, fixture.WithKeys(t))
		revoked := fixture.ClaimsWith("eve", "*", fixture.AllGrants...)
		if resp := n.DoJSON(t, "POST", "/v1/revocations", "all-admin-key", `{"identity":"eve"}`); resp.StatusCode != http.StatusCreated {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		revoked.Issued = time.Now().Add(-time.Minute)
		revokedToken := fixture.Mint(t, revoked)
		for _, route := range some {
			need, known := tokenGrants[requiredToken[route]]
			if !known {
				t.Errorf("%s: add %s to tokenGrants", route, requiredToken[route])
				continue
			}
			table := append(invalidTokens(t, need.rooms), fixture.Expectation{Name: "a revoked one", Token: revokedToken, Problem: "token-revoked"})
			if !spansRooms(route) {
				table = append(table, fixture.Expectation{Name: "another room", Token: fixture.Mint(t, fixture.ClaimsWith("ann", "other", fixture.AllGrants...)), Problem: "insufficient-scope"})
			}
			for _, grant := range fixture.AllGrants {
				want := fixture.Expectation{Name: "the grant " + string(grant), Token: fixture.Mint(t, fixture.ClaimsWith("ann", string(need.rooms), grant)), Problem: "insufficient-scope"}
				if slices.Contains(need.grants, grant) || limitedGrants[route] == grant {
					want.Problem = ""
				}
				table = append(table, want)
			}
			for _, want := range table {
				n.Expect(t, route, want)
			}
		}
	}
}

// invalidTokens returns missing, malformed, unknown, expired and not yet valid tokens.
// The last two carry all grants.
func invalidTokens(t *testing.T, rooms auth.Pattern) []fixture.Expectation {
	t.Helper()
	all := func(changes ...any) string {
		return fixture.Sign(t, fixture.ClaimsFor("admin", append([]any{"rooms", []auth.Pattern{rooms}, "can", fixture.AllGrants}, changes...)...))
	}
	return []fixture.Expectation{
		{Name: "none", Token: "", Problem: "unauthorized"},
		{Name: "a malformed one", Token: "a.b.c", Problem: "invalid-token"},
		{Name: "an unknown one", Token: "wrong-token", Problem: "invalid-token"},
		{Name: "an expired one", Token: all("iat", time.Now().Add(-time.Hour).Unix(), "exp", time.Now().Add(-time.Second).Unix()), Problem: "token-expired"},
		{Name: "one that is not yet valid", Token: all("nbf", time.Now().Add(time.Hour).Unix()), Problem: "token-not-yet-valid"},
	}
}

// TestSessionRouteTable checks that a session URL needs no token but refuses a wrong
// one.
func TestSessionRouteTable(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		session, _ := n.Post(t, "/whip/demo", fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Publish)), fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		table := append(invalidTokens(t, "demo")[1:],
			fixture.Expectation{Name: "another room", Token: fixture.Mint(t, fixture.ClaimsWith("ann", "other", fixture.AllGrants...)), Problem: "insufficient-scope"},
			fixture.Expectation{Name: "another grant", Token: fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Subscribe, auth.Moderate)), Problem: "insufficient-scope"})
		tried := 0
		for _, route := range n.Routes() {
			method, path, _ := strings.Cut(route, " ")
			if !strings.HasPrefix(path, "/s/:session") || method == http.MethodOptions {
				continue
			}
			tried++
			at := method + " " + strings.Replace(path, "/s/:session", session, 1)
			for _, want := range table {
				n.Expect(t, at, want)
			}
			switch {
			case strings.HasSuffix(path, "/refresh"):
				n.Expect(t, at, fixture.Expectation{Name: "none", Token: "", Problem: "unauthorized"})
			case method != http.MethodDelete || path != "/s/:session":
				n.Expect(t, at, fixture.Expectation{Name: "none", Token: "", Problem: ""})
			}
		}
		if tried < 10 {
			t.Errorf("only %d routes of sessions were tried", tried)
		}
		if resp := n.Do(t, "DELETE", session, nil, ""); resp.StatusCode != http.StatusOK || n.CauseOf(t, session) != "deleted" {
			t.Errorf("the session ended early: got %d, cause %q", resp.StatusCode, n.CauseOf(t, session))
		}
	})
}

// TestNoRouteRevealsRooms checks on every route that an unauthorized caller gets the
// same response for an existing and a missing room.
func TestNoRouteRevealsRooms(t *testing.T) {
	t.Parallel()
	// Each token has its own node, since together they would exceed the limit on failures.
	for name, token := range map[string]string{
		"none": "", "for another room": fixture.Mint(t, fixture.ClaimsWith("ann", "demo", fixture.AllGrants...)), "without grants": fixture.Mint(t, fixture.ClaimsWith("ann", "house-1")),
	} {
		t.Run(name, func(t *testing.T) { checkRevealsNoRoom(t, token) })
	}
}

func checkRevealsNoRoom(t *testing.T, token string) {
	t.Helper()
	n := fixture.Start(t, fixture.WithKeys(t))
	for _, body := range []string{`{"name":"house-1","password":"correct horse","wait":true}`, `{"name":"demo"}`} {
		if resp := n.DoJSON(t, "POST", "/v1/rooms", "all-admin-key", body); resp.StatusCode != http.StatusCreated {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
	}
	tried := 0
	for _, route := range n.Routes() {
		method, pattern, _ := strings.Cut(route, " ")
		if !strings.Contains(pattern, ":room") {
			continue
		}
		tried++
		request := func(room string) (fixture.Response, string) {
			path := fixture.RouteParam.ReplaceAllString(strings.Replace(pattern, ":room", room, 1), "none")
			body := ""
			if strings.HasSuffix(pattern, "/join") {
				body = `{"identity":"ann","password":"wrong horse"}`
			}
			resp := n.DoJSON(t, method, path, token, body)
			for _, own := range []string{"X-Request-Id", "Date", "Retry-After"} {
				resp.Header.Del(own)
			}
			resp.Body = strings.ReplaceAll(resp.Body, room, "ROOM")
			return resp, regexp.MustCompile(`"request_id":"[^"]*"`).ReplaceAllString(resp.Body, "")
		}
		existing, text := request("house-1")
		absent, other := request("house-2")
		if existing.StatusCode != absent.StatusCode || text != other || !maps.EqualFunc(existing.Header, absent.Header, slices.Equal) {
			t.Errorf("%s: got %d %v %s for an existing room and %d %v %s for a missing one", route,
				existing.StatusCode, existing.Header, text, absent.StatusCode, absent.Header, other)
		}
	}
	if tried < 20 {
		t.Errorf("only %d routes were tried", tried)
	}
}
