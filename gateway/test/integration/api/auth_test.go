//go:build e2e

package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// requiredToken maps each route to the token that it needs. A missing route fails the
// test, so a new route cannot be left unguarded by accident.
var requiredToken = map[string]string{
	"GET /v1/rooms/:room/sources":                 "admin-key-1",
	"HEAD /v1/rooms/:room/sources":                "admin-key-1",
	"GET /v1/rooms/:room/sources/:publication":    "admin-key-1",
	"HEAD /v1/rooms/:room/sources/:publication":   "admin-key-1",
	"PUT /v1/rooms/:room/sources/:publication":    "admin-key-1",
	"PATCH /v1/rooms/:room/sources/:publication":  "admin-key-1",
	"DELETE /v1/rooms/:room/sources/:publication": "admin-key-1",
	"GET /v1/rooms/:room/destinations":            "admin-key-1",
	"HEAD /v1/rooms/:room/destinations":           "admin-key-1",
	"GET /v1/rooms/:room/destinations/:name":      "admin-key-1",
	"HEAD /v1/rooms/:room/destinations/:name":     "admin-key-1",
	"PUT /v1/rooms/:room/destinations/:name":      "admin-key-1",
	"PATCH /v1/rooms/:room/destinations/:name":    "admin-key-1",
	"DELETE /v1/rooms/:room/destinations/:name":   "admin-key-1",

	// These need an identity, which static keys lack: see TestAccessMatrix and TestCallPermissions.
	"GET /v1/me/recordings":             "",
	"HEAD /v1/me/recordings":            "",
	"GET /v1/me/recordings/:recording":  "",
	"HEAD /v1/me/recordings/:recording": "",
	"GET /v1/me/events":                 "",
	"HEAD /v1/me/events":                "",
	"GET /v1/presence":                  "",
	"HEAD /v1/presence":                 "",
	"GET /v1/calls":                     "",
	"HEAD /v1/calls":                    "",
	"POST /v1/calls":                    "",
	"GET /v1/calls/:call":               "",
	"HEAD /v1/calls/:call":              "",
	"POST /v1/calls/:call/accept":       "",
	"POST /v1/calls/:call/join":         "",
	"POST /v1/calls/:call/decline":      "",
	"POST /v1/calls/:call/cancel":       "",
	"POST /v1/calls/:call/hangup":       "",

	"POST /whip/:room":              "publish-key",
	"POST /whip/:room/:publication": "publish-key",
	"POST /whep/:room":              "watch-key-1",
	"POST /whep/:room/:publication": "watch-key-1",
	"GET /v1/rooms/:room/events":    "listen-key-1",
	"HEAD /v1/rooms/:room/events":   "listen-key-1",

	"GET /v1/rooms/:room/participants":                      "listen-key-1",
	"HEAD /v1/rooms/:room/participants":                     "listen-key-1",
	"DELETE /v1/rooms/:room/participants/:participant/hand": "moderate-key",
	"PATCH /v1/rooms/:room/me":                              "listen-key-1",
	"DELETE /v1/rooms/:room/me":                             "listen-key-1",

	"GET /v1/rooms/:room/messages":             "listen-key-1",
	"HEAD /v1/rooms/:room/messages":            "listen-key-1",
	"POST /v1/rooms/:room/messages":            "listen-key-1",
	"GET /v1/rooms/:room/health":               "admin-key-1",
	"HEAD /v1/rooms/:room/health":              "admin-key-1",
	"GET /v1/rooms/:room/placement":            "admin-key-1",
	"HEAD /v1/rooms/:room/placement":           "admin-key-1",
	"POST /v1/rooms/:room/move":                "admin-key-1",
	"GET /v1/storage":                          "admin-key-1",
	"HEAD /v1/storage":                         "admin-key-1",
	"POST /v1/storage/adopt":                   "all-admin-key",
	"POST /v1/rooms/:room/dvr/adopt":           "all-admin-key",
	"DELETE /v1/rooms/:room/dvr/orphans":       "all-admin-key",
	"GET /v1/cluster":                          "all-admin-key",
	"HEAD /v1/cluster":                         "all-admin-key",
	"POST /v1/cluster/transfer":                "all-admin-key",
	"GET /v1/cluster/snapshot":                 "all-admin-key",
	"HEAD /v1/cluster/snapshot":                "all-admin-key",
	"GET /v1/nodes":                            "all-admin-key",
	"HEAD /v1/nodes":                           "all-admin-key",
	"GET /v1/nodes/:node":                      "all-admin-key",
	"HEAD /v1/nodes/:node":                     "all-admin-key",
	"DELETE /v1/nodes/:node":                   "all-admin-key",
	"GET /v1/nodes/:node/drain":                "all-admin-key",
	"HEAD /v1/nodes/:node/drain":               "all-admin-key",
	"POST /v1/nodes/:node/drain":               "all-admin-key",
	"POST /v1/nodes/:node/undrain":             "all-admin-key",
	"GET /v1/analytics/summary":                "admin-key-1",
	"HEAD /v1/analytics/summary":               "admin-key-1",
	"GET /v1/revocations":                      "admin-key-1",
	"HEAD /v1/revocations":                     "admin-key-1",
	"POST /v1/revocations":                     "all-admin-key",
	"DELETE /v1/revocations/:id":               "admin-key-1",
	"GET /v1/rooms":                            "admin-key-1",
	"HEAD /v1/rooms":                           "admin-key-1",
	"POST /v1/rooms":                           "all-admin-key",
	"GET /v1/rooms/:room":                      "admin-key-1",
	"HEAD /v1/rooms/:room":                     "admin-key-1",
	"PATCH /v1/rooms/:room":                    "admin-key-1",
	"DELETE /v1/rooms/:room":                   "admin-key-1",
	"GET /v1/rooms/:room/sessions":             "admin-key-1",
	"HEAD /v1/rooms/:room/sessions":            "admin-key-1",
	"DELETE /v1/rooms/:room/sessions/:session": "moderate-key",
	"GET /v1/rooms/:room/publications":         "admin-key-1",
	"HEAD /v1/rooms/:room/publications":        "admin-key-1",
	"GET /s/:session/events":                   "",
	"HEAD /s/:session/events":                  "",
	"POST /s/:session/events":                  "",
	"GET /s/:session/events/:stream":           "",
	"HEAD /s/:session/events/:stream":          "",
	"DELETE /s/:session/events/:stream":        "",
	"POST /s/:session/stats":                   "",
	"POST /s/:session/layer":                   "",
	"DELETE /s/:session/layer":                 "",
	"GET /s/:session":                          "", // a capability: see TestSessionURL
	"POST /s/:session/refresh":                 "", // see TestRefresh
	"GET /s/:session/status":                   "",
	"HEAD /s/:session/status":                  "",
	"HEAD /s/:session":                         "",
	"PATCH /s/:session":                        "",
	"DELETE /s/:session":                       "",
	"GET /whip/:room":                          "", // reveals nothing: see TestProbesDoNotRevealRooms
	"HEAD /whip/:room":                         "",
	"GET /whip/:room/:publication":             "",
	"HEAD /whip/:room/:publication":            "",
	"GET /whep/:room":                          "",
	"HEAD /whep/:room":                         "",
	"GET /whep/:room/:publication":             "",
	"HEAD /whep/:room/:publication":            "",
	"GET /healthz":                             "", // the same for all callers
	"HEAD /healthz":                            "",
	"GET /startupz":                            "",
	"HEAD /startupz":                           "",
	"GET /readyz":                              "",
	"HEAD /readyz":                             "",
	"GET /openapi.yaml":                        "",
	"HEAD /openapi.yaml":                       "",
	"GET /problems/:name":                      "",
	"HEAD /problems/:name":                     "",
	"GET /":                                    "",
	"HEAD /":                                   "",
	"GET /play":                                "",
	"HEAD /play":                               "",
	"GET /publish":                             "",
	"HEAD /publish":                            "",
	"GET /meet":                                "",
	"HEAD /meet":                               "",
	"GET /play/:room":                          "",
	"HEAD /play/:room":                         "",
	"GET /publish/:room":                       "",
	"HEAD /publish/:room":                      "",
	"GET /recordings/:room":                    "",
	"HEAD /recordings/:room":                   "",
	"GET /meet/:room":                          "",
	"HEAD /meet/:room":                         "",
	"GET /assets/*path":                        "",
	"HEAD /assets/*path":                       "",
	"GET /client/v1/sluice.js":                 "",
	"HEAD /client/v1/sluice.js":                "",
	"GET /client/v1/player.js":                 "",
	"HEAD /client/v1/player.js":                "",
	"GET /client/v1/sluice.d.ts":               "",
	"HEAD /client/v1/sluice.d.ts":              "",

	"GET /v1/rooms/:room/sessions/:session":           "admin-key-1",
	"HEAD /v1/rooms/:room/sessions/:session":          "admin-key-1",
	"GET /v1/rooms/:room/publications/:publication":   "admin-key-1",
	"HEAD /v1/rooms/:room/publications/:publication":  "admin-key-1",
	"PATCH /v1/rooms/:room/publications/:publication": "moderate-key",

	"GET /v1/rooms/:room/publications/:publication/thumbnail":  "moderate-key",
	"HEAD /v1/rooms/:room/publications/:publication/thumbnail": "moderate-key",
	"GET /v1/rooms/:room/mix":                                  "moderate-key",
	"GET /v1/rooms/:room/direct":                               "moderate-key",
	"HEAD /v1/rooms/:room/direct":                              "moderate-key",
	"POST /v1/rooms/:room/direct/stats":                        "listen-key-1",
	"POST /v1/rooms/:room/hls/stats":                           "watch-key-1",
	"POST /v1/rooms/:room/direct/reports":                      "listen-key-1",
	"GET /v1/streams":                                          "",
	"HEAD /v1/streams":                                         "",
	"GET /v1/rooms/:room/info":                                 "watch-key-1",
	"HEAD /v1/rooms/:room/info":                                "watch-key-1",
	"GET /v1/rooms/:room/hls":                                  "watch-key-1",
	"HEAD /v1/rooms/:room/hls":                                 "watch-key-1",
	"GET /v1/rooms/:room/dvr":                                  "watch-key-1",
	"HEAD /v1/rooms/:room/dvr":                                 "watch-key-1",
	"GET /dvr/:room/index.m3u8":                                "watch-key-1",
	"HEAD /dvr/:room/index.m3u8":                               "watch-key-1",
	"GET /dvr/:room/clip.mp4":                                  "watch-key-1",
	"HEAD /dvr/:room/clip.mp4":                                 "watch-key-1",
	"GET /dvr/:room/:key/:generation/:file":                    "watch-key-1",
	"HEAD /dvr/:room/:key/:generation/:file":                   "watch-key-1",
	"DELETE /v1/rooms/:room/dvr":                               "record-key-1",
	"GET /hls/:room/index.m3u8":                                "watch-key-1",
	"HEAD /hls/:room/index.m3u8":                               "watch-key-1",
	"GET /hls/:room/:generation/:file":                         "",
	"HEAD /hls/:room/:generation/:file":                        "",
	"HEAD /v1/rooms/:room/mix":                                 "moderate-key",
	"POST /v1/rooms/:room/join":                                "", // see TestJoinRules

	"POST /v1/rooms/:room/join/wait":                   "", // see TestWaitingTicket
	"GET /v1/rooms/:room/waiting":                      "moderate-key",
	"HEAD /v1/rooms/:room/waiting":                     "moderate-key",
	"POST /v1/rooms/:room/waiting/admit":               "moderate-key",
	"POST /v1/rooms/:room/waiting/deny":                "moderate-key",
	"DELETE /v1/rooms/:room/participants/:participant": "moderate-key",
	"POST /v1/rooms/:room/mute":                        "moderate-key",
	"POST /v1/rooms/:room/end":                         "moderate-key",

	"GET /v1/rooms/:room/keys":           "admin-key-1",
	"HEAD /v1/rooms/:room/keys":          "admin-key-1",
	"POST /v1/rooms/:room/keys":          "admin-key-1",
	"DELETE /v1/rooms/:room/keys/:id":    "admin-key-1",
	"GET /v1/rooms/:room/invites":        "admin-key-1",
	"HEAD /v1/rooms/:room/invites":       "admin-key-1",
	"POST /v1/rooms/:room/invites":       "admin-key-1",
	"DELETE /v1/rooms/:room/invites/:id": "admin-key-1",
	"GET /v1/me":                         "", // any valid token: see TestAccessMatrix
	"HEAD /v1/me":                        "",
	"GET /embed/:room":                   "",
	"HEAD /embed/:room":                  "",

	"GET /v1/webhooks":                                "all-admin-key",
	"HEAD /v1/webhooks":                               "all-admin-key",
	"GET /v1/rooms/:room/recordings":                  "record-key-1",
	"HEAD /v1/rooms/:room/recordings":                 "record-key-1",
	"POST /v1/rooms/:room/recordings":                 "record-key-1",
	"GET /v1/recordings":                              "record-key-1",
	"HEAD /v1/recordings":                             "record-key-1",
	"GET /v1/recordings/:recording":                   "record-key-1",
	"HEAD /v1/recordings/:recording":                  "record-key-1",
	"DELETE /v1/recordings/:recording":                "record-key-1",
	"POST /v1/recordings/:recording/stop":             "record-key-1",
	"GET /v1/recordings/:recording/composite":         "record-key-1",
	"HEAD /v1/recordings/:recording/composite":        "record-key-1",
	"POST /v1/recordings/:recording/composite":        "record-key-1",
	"GET /v1/recordings/:recording/links":             "record-key-1",
	"POST /v1/recordings/:recording/links":            "record-key-1",
	"DELETE /v1/recordings/:recording/links/:id":      "record-key-1",
	"HEAD /v1/recordings/:recording/links":            "record-key-1",
	"GET /v1/recordings/:recording/shared":            "", // takes a link: see TestRecordingLinkAccess
	"HEAD /v1/recordings/:recording/shared":           "",
	"GET /v1/recordings/:recording/file":              "record-key-1",
	"HEAD /v1/recordings/:recording/file":             "record-key-1",
	"GET /v1/recordings/:recording/files/:part":       "record-key-1",
	"HEAD /v1/recordings/:recording/files/:part":      "record-key-1",
	"GET /v1/recordings/:recording/thumbnails/:part":  "record-key-1",
	"HEAD /v1/recordings/:recording/thumbnails/:part": "record-key-1",
	"GET /v1/webhooks/dead":                           "all-admin-key",
	"HEAD /v1/webhooks/dead":                          "all-admin-key",
	"POST /v1/webhooks/dead/:letter/replay":           "all-admin-key",
	"POST /v1/webhooks/replay":                        "all-admin-key",
	"POST /v1/webhooks/test":                          "all-admin-key",
	"GET /wall":                                       "",
	"HEAD /wall":                                      "",
	"GET /recordings":                                 "",
	"HEAD /recordings":                                "",
	"GET /call":                                       "",
	"HEAD /call":                                      "",
	"GET /admin":                                      "", // the page asks for a token itself
	"HEAD /admin":                                     "",
}

// TestEveryRouteIsGuarded tries every route with every kind of Authorization header.
func TestEveryRouteIsGuarded(t *testing.T) {
	t.Parallel()
	n, sent := fixture.Start(t, fixture.WithTokens(t)), 0
	for _, route := range n.Routes() {
		method, path, _ := strings.Cut(route, " ")
		// A node answers 429 after 300 failed requests. Those with the right
		// token can fail too, since they have no body and name nothing that exists.
		if sent > 250 {
			n, sent = fixture.Start(t, fixture.WithTokens(t)), 0
		}
		if method == http.MethodOptions {
			continue // see TestPreflight
		}
		need, known := requiredToken[route]
		if !known {
			t.Errorf("%s: add the route to requiredToken", route)
			continue
		}
		if need == "" {
			continue
		}
		path = strings.NewReplacer(":room", "demo", ":publication", "main", ":key", "-", ":session", "n.none").Replace(path)
		for _, tc := range []struct {
			name, header      string
			status            int
			problem, wantAuth string
		}{
			{"no header", "", 401, "unauthorized", `Bearer realm="sluice"`},
			{"undefined", "Bearer undefined", 401, "unauthorized", `Bearer realm="sluice"`},
			{"null", "Bearer null", 401, "unauthorized", `Bearer realm="sluice"`},
			{"an empty token", "Bearer ", 401, "unauthorized", `Bearer realm="sluice"`},
			{"Basic", "Basic YTpi", 401, "invalid-token", `Bearer realm="sluice", error="invalid_token"`},
			{"a wrong token", "Bearer wrong-token", 401, "invalid-token", `Bearer realm="sluice", error="invalid_token"`},
			{"other rooms' token", "Bearer other-room-key", 403, "insufficient-scope", `Bearer realm="sluice", error="insufficient_scope"`},
			{"other grants' token", "Bearer " + otherGrant(route, need), 403, "insufficient-scope", `Bearer realm="sluice", error="insufficient_scope"`},
		} {
			if spansRooms(route) && tc.name == "other rooms' token" {
				continue // such a token may list and create its own rooms
			}
			// The body is invalid too, which shows that the token is checked first.
			sent++
			resp := n.Do(t, method, path, []string{"Authorization", tc.header, "Content-Type", "text/plain"}, strings.Repeat("x", testwait.Size(65<<10, 1<<20)))
			body := resp.Body
			if resp.StatusCode != tc.status || method != "HEAD" && !strings.Contains(body, "/problems/"+tc.problem) {
				t.Errorf("%s with %s: got %d %s, want %d %s", route, tc.name, resp.StatusCode, body, tc.status, tc.problem)
			}
			if tc.status == http.StatusForbidden {
				tc.wantAuth += `, scope="` + string(tokenGrants[need].grants[0]) + `"`
			}
			if got := resp.Header.Get("WWW-Authenticate"); got != tc.wantAuth {
				t.Errorf("%s with %s: WWW-Authenticate is %q, want %q", route, tc.name, got, tc.wantAuth)
			}
		}
		if route == "GET /v1/rooms/:room/events" {
			method = http.MethodHead // the stream never ends
		}
		for _, scheme := range []string{"Bearer ", "bearer ", "BEARER  "} {
			sent++
			resp := n.Do(t, method, path, []string{"Authorization", scheme + need}, "")
			if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
				t.Errorf("%s with %q and the right token: got %d", route, scheme, resp.StatusCode)
			}
		}
	}
}

// otherGrant returns a token for the room demo that lacks the grant of need.
func otherGrant(route, need string) string {
	switch {
	case limitedGrants[route] == "publish":
		return "record-key-1"
	case need == "watch-key-1":
		return "publish-key" // publish does not imply subscribe
	case need == "listen-key-1":
		return "record-key-1" // every other grant may read a room's events
	default:
		return "watch-key-1"
	}
}

func TestOpenNodeIgnoresAuthorization(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	for _, header := range []string{"Bearer anything", "Basic YTpi", "nonsense", "Bearer undefined"} {
		resp := n.Do(t, "GET", "/v1/rooms", []string{"Authorization", header}, "")
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%q: got %d, want 200", header, resp.StatusCode)
		}
	}
}

func TestRoomListIsFilteredByGrant(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	for _, name := range []string{"demo", "other", "third"} {
		if resp := n.Do(t, "POST", "/v1/rooms", []string{"Authorization", "Bearer all-admin-key", "Content-Type", "application/json"}, `{"name":"`+name+`"}`); resp.StatusCode != http.StatusCreated {
			t.Fatalf("%s: got %d", name, resp.StatusCode)
		}
	}
	for token, want := range map[string]int{"admin-key-1": 1, "other-room-key": 1, "all-admin-key": 3} {
		body := n.Do(t, "GET", "/v1/rooms", []string{"Authorization", "Bearer " + token}, "").Body
		if got := strings.Count(body, `"name":`); got != want {
			t.Errorf("%s sees %d rooms, want %d: %s", token, got, want, body)
		}
	}
	resp := n.Do(t, "POST", "/v1/rooms", []string{"Authorization", "Bearer admin-key-1", "Content-Type", "application/json"}, `{"name":"mine"}`)
	if resp.StatusCode != http.StatusForbidden {
		t.Errorf("a room outside of the grant: got %d, want 403", resp.StatusCode)
	}
}

// TestExistenceIsNotRevealed checks that an unauthorized caller gets the same status
// for existing and missing rooms.
func TestExistenceIsNotRevealed(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	if resp := n.Do(t, "POST", "/v1/rooms", []string{"Authorization", "Bearer all-admin-key", "Content-Type", "application/json"}, `{"name":"third"}`); resp.StatusCode != http.StatusCreated {
		t.Fatalf("got %d", resp.StatusCode)
	}
	for _, method := range []string{"GET", "PATCH", "DELETE"} {
		existing := n.Do(t, method, "/v1/rooms/third", []string{"Authorization", "Bearer admin-key-1"}, "")
		absent := n.Do(t, method, "/v1/rooms/fourth", []string{"Authorization", "Bearer admin-key-1"}, "")
		if existing.StatusCode != http.StatusForbidden || absent.StatusCode != http.StatusForbidden {
			t.Errorf("%s: got %d for an existing room and %d for a missing one, want 403 for both", method, existing.StatusCode, absent.StatusCode)
		}
	}
}
