//go:build e2e

package api_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// Groups of the callers in matrixToken.
const (
	forAdmins       = "admin all operator"
	forModerators   = "moderate all"
	forRecorders    = "record all"
	forCallers      = "call all other-room" // the patterns name identities; see TestCallPermissions
	forPublishers   = "guest invited member publish all stream-key"
	forViewers      = "guest invited view-only member subscribe all"
	forParticipants = forViewers + " publish moderate admin operator"
	forUsers        = "publish subscribe moderate record call admin all operator other-room" // not room tokens or keys
	validTokens     = forParticipants + " record call other-room"
	everyCaller     = validTokens + " anonymous public revoked stream-key"
	urlHolders      = forViewers + " anonymous public" // of a viewer's session
)

// accessMatrix lists the callers that each route admits; it must refuse all others.
// HEAD follows GET, and OPTIONS is open.
var accessMatrix = map[string]string{
	"GET /whip/:room":               everyCaller,
	"GET /whip/:room/:publication":  everyCaller,
	"GET /whep/:room":               everyCaller,
	"GET /whep/:room/:publication":  everyCaller,
	"POST /whip/:room":              forPublishers,
	"POST /whip/:room/:publication": forPublishers,
	"POST /whep/:room":              forViewers + " public",
	"POST /whep/:room/:publication": forViewers + " public",

	"GET /hls/:room/index.m3u8":        forViewers + " public",
	"GET /hls/:room/:generation/:file": everyCaller, // media; TestHLSAccess covers playlists
	"POST /v1/rooms/:room/hls/stats":   forViewers + " public",
	"GET /v1/streams":                  everyCaller,
	"GET /v1/rooms/:room/info":         forViewers + " public publish",
	"GET /v1/rooms/:room/hls":          forViewers + " public",

	// TestDVRAccess covers which spans these show.
	"GET /v1/rooms/:room/dvr":               forViewers + " public",
	"DELETE /v1/rooms/:room/dvr":            forRecorders,
	"GET /dvr/:room/index.m3u8":             forViewers + " public",
	"GET /dvr/:room/clip.mp4":               forViewers + " public",
	"GET /dvr/:room/:key/:generation/:file": forViewers + " public",

	"GET /s/:session":                   urlHolders,
	"PATCH /s/:session":                 urlHolders,
	"DELETE /s/:session":                urlHolders,
	"POST /s/:session/refresh":          "member subscribe all", // a guest only claims the session's identity
	"GET /s/:session/status":            urlHolders,
	"GET /s/:session/events":            urlHolders,
	"POST /s/:session/events":           urlHolders,
	"POST /s/:session/stats":            urlHolders,
	"POST /s/:session/layer":            urlHolders,
	"DELETE /s/:session/layer":          urlHolders,
	"GET /s/:session/events/:stream":    urlHolders,
	"DELETE /s/:session/events/:stream": urlHolders,

	"GET /v1/me":                                              validTokens,
	"GET /v1/rooms":                                           forAdmins + " other-room", // limited to its own rooms
	"POST /v1/rooms":                                          forAdmins,
	"GET /v1/rooms/:room":                                     forAdmins,
	"PATCH /v1/rooms/:room":                                   forAdmins + " moderate",
	"DELETE /v1/rooms/:room":                                  forAdmins,
	"POST /v1/rooms/:room/join":                               "guest invited view-only publish subscribe all", // a member renews with its JWT
	"POST /v1/rooms/:room/join/wait":                          "",                                              // only a waiting ticket
	"GET /v1/rooms/:room/waiting":                             forModerators,
	"POST /v1/rooms/:room/waiting/admit":                      forModerators,
	"POST /v1/rooms/:room/waiting/deny":                       forModerators,
	"DELETE /v1/rooms/:room/participants/:participant":        forModerators,
	"POST /v1/rooms/:room/mute":                               forModerators,
	"POST /v1/rooms/:room/end":                                forAdmins + " moderate",
	"GET /v1/rooms/:room/keys":                                forAdmins,
	"POST /v1/rooms/:room/keys":                               forAdmins,
	"DELETE /v1/rooms/:room/keys/:id":                         forAdmins,
	"GET /v1/rooms/:room/invites":                             forAdmins + " moderate",
	"POST /v1/rooms/:room/invites":                            forAdmins + " moderate",
	"DELETE /v1/rooms/:room/invites/:id":                      forAdmins + " moderate",
	"GET /v1/rooms/:room/sessions":                            forAdmins,
	"GET /v1/rooms/:room/sessions/:session":                   forAdmins,
	"DELETE /v1/rooms/:room/sessions/:session":                forModerators,
	"GET /v1/rooms/:room/publications":                        forAdmins,
	"GET /v1/rooms/:room/publications/:publication":           forAdmins,
	"PATCH /v1/rooms/:room/publications/:publication":         forModerators,
	"GET /v1/rooms/:room/publications/:publication/thumbnail": forAdmins + " moderate",
	"GET /v1/rooms/:room/mix":                                 forAdmins + " moderate",
	"GET /v1/rooms/:room/direct":                              forAdmins + " moderate",
	"POST /v1/rooms/:room/direct/stats":                       forParticipants,
	"POST /v1/rooms/:room/direct/reports":                     forParticipants,
	"GET /v1/rooms/:room/events":                              forParticipants,
	"GET /v1/rooms/:room/participants":                        forParticipants,
	"DELETE /v1/rooms/:room/participants/:participant/hand":   forModerators,
	"PATCH /v1/rooms/:room/me":                                forParticipants,
	"DELETE /v1/rooms/:room/me":                               forParticipants,
	"GET /v1/rooms/:room/messages":                            forParticipants,
	"POST /v1/rooms/:room/messages":                           forParticipants,
	"GET /v1/rooms/:room/health":                              forAdmins,
	"GET /v1/rooms/:room/placement":                           forAdmins,
	"POST /v1/rooms/:room/move":                               forAdmins,
	"GET /v1/rooms/:room/recordings":                          forRecorders,
	"POST /v1/rooms/:room/recordings":                         forRecorders,
	"POST /v1/revocations":                                    forAdmins,

	"GET /v1/rooms/:room/sources":                 forAdmins,
	"GET /v1/rooms/:room/sources/:publication":    forAdmins,
	"PUT /v1/rooms/:room/sources/:publication":    forAdmins,
	"PATCH /v1/rooms/:room/sources/:publication":  forAdmins,
	"DELETE /v1/rooms/:room/sources/:publication": forAdmins,
	"GET /v1/rooms/:room/destinations":            forAdmins,
	"GET /v1/rooms/:room/destinations/:name":      forAdmins,
	"PUT /v1/rooms/:room/destinations/:name":      forAdmins,
	"PATCH /v1/rooms/:room/destinations/:name":    forAdmins,
	"DELETE /v1/rooms/:room/destinations/:name":   forAdmins,

	// These hide the items of other rooms: see TestUndoRevocationPermissions and
	// TestRecordingAPI.
	"GET /v1/analytics/summary":                      forAdmins + " other-room",
	"GET /v1/revocations":                            forAdmins + " other-room",
	"DELETE /v1/revocations/:id":                     forAdmins + " other-room",
	"GET /v1/recordings":                             forRecorders + " other-room",
	"GET /v1/recordings/:recording":                  forRecorders + " other-room",
	"DELETE /v1/recordings/:recording":               forRecorders + " other-room",
	"POST /v1/recordings/:recording/stop":            forRecorders + " other-room",
	"GET /v1/recordings/:recording/composite":        forRecorders + " other-room",
	"POST /v1/recordings/:recording/composite":       forRecorders + " other-room",
	"GET /v1/recordings/:recording/links":            forRecorders + " other-room",
	"POST /v1/recordings/:recording/links":           forRecorders + " other-room",
	"DELETE /v1/recordings/:recording/links/:id":     forRecorders + " other-room",
	"GET /v1/recordings/:recording/shared":           everyCaller, // 404 without a link: see TestRecordingLinkAccess
	"GET /v1/recordings/:recording/file":             forRecorders + " other-room",
	"GET /v1/recordings/:recording/files/:part":      forRecorders + " other-room",
	"GET /v1/recordings/:recording/thumbnails/:part": forRecorders + " other-room",

	"GET /v1/me/recordings":            forUsers,
	"GET /v1/me/recordings/:recording": forUsers, // hides those of others: see TestSharedRecordingAccess

	"GET /v1/me/events":            forCallers,
	"GET /v1/presence":             forCallers,
	"GET /v1/calls":                forCallers,
	"POST /v1/calls":               forCallers,
	"GET /v1/calls/:call":          forCallers,
	"POST /v1/calls/:call/accept":  forCallers,
	"POST /v1/calls/:call/join":    forCallers,
	"POST /v1/calls/:call/decline": forCallers,
	"POST /v1/calls/:call/cancel":  forCallers,
	"POST /v1/calls/:call/hangup":  forCallers,

	"GET /v1/storage":                    forAdmins + " other-room", // limited to its own rooms
	"POST /v1/storage/adopt":             "operator",
	"POST /v1/rooms/:room/dvr/adopt":     "operator",
	"DELETE /v1/rooms/:room/dvr/orphans": "operator",

	"GET /v1/cluster":                       "operator",
	"POST /v1/cluster/transfer":             "operator",
	"GET /v1/cluster/snapshot":              "operator",
	"GET /v1/nodes":                         "operator",
	"GET /v1/nodes/:node":                   "operator",
	"DELETE /v1/nodes/:node":                "operator",
	"GET /v1/nodes/:node/drain":             "operator",
	"POST /v1/nodes/:node/drain":            "operator",
	"POST /v1/nodes/:node/undrain":          "operator",
	"GET /v1/webhooks":                      "operator",
	"GET /v1/webhooks/dead":                 "operator",
	"POST /v1/webhooks/dead/:letter/replay": "operator",
	"POST /v1/webhooks/replay":              "operator",
	"POST /v1/webhooks/test":                "operator",

	"GET /healthz":          everyCaller,
	"GET /startupz":         everyCaller,
	"GET /readyz":           everyCaller,
	"GET /openapi.yaml":     everyCaller,
	"GET /problems/:name":   everyCaller,
	"GET /":                 everyCaller,
	"GET /play":             everyCaller,
	"GET /publish":          everyCaller,
	"GET /meet":             everyCaller,
	"GET /wall":             everyCaller,
	"GET /recordings":       everyCaller,
	"GET /call":             everyCaller,
	"GET /admin":            everyCaller,
	"GET /play/:room":       everyCaller,
	"GET /embed/:room":      everyCaller,
	"GET /publish/:room":    everyCaller,
	"GET /meet/:room":       everyCaller,
	"GET /recordings/:room": everyCaller,
	"GET /assets/*path":     everyCaller,

	"GET /client/v1/sluice.js":   everyCaller,
	"GET /client/v1/player.js":   everyCaller,
	"GET /client/v1/sluice.d.ts": everyCaller,
}

// matrixBodies are for the routes whose authorization depends on the body.
var matrixBodies = map[string]string{
	"POST /v1/rooms":            `{"name":"demo"}`,
	"POST /v1/rooms/:room/join": `{"identity":"ann"}`,
	"POST /v1/revocations":      `{"room":"demo","token_id":"none"}`,
}

// matrixToken returns the token of a kind of caller. All but the stream key have the identity "ann".
func matrixToken(b fixture.Room, caller string) string {
	switch caller {
	case "anonymous":
		return ""
	case "public":
		b.Set(`{"public":true}`)
		return ""
	case "guest":
		b.Set(`{"password":"pw-123456"}`)
		return b.Guest("ann")
	case "invited":
		return b.Join("", b.Invite(`{}`).As("ann"))
	case "stream-key":
		return b.StreamKey().Secret
	case "view-only":
		b.Set(`{"guests":["subscribe"]}`)
		return b.Join("", b.Invite(`{}`).As("ann"))
	case "member":
		b.Set(`{"members":["ann"],"member_proof":"token"}`)
		return b.Join(fixture.Mint(b.T, fixture.ClaimsWith("ann", "demo", auth.All)), `{}`)
	case "revoked":
		b.Node.Revoke(b.T, "all-admin-key", `{"token_id":"gone"}`)
		return fixture.Sign(b.T, fixture.ClaimsFor("all", "jti", "gone", "rooms", "*"))
	case "other-room":
		return fixture.Mint(b.T, fixture.ClaimsWith("ann", "other", auth.All))
	case "operator":
		return fixture.Mint(b.T, fixture.ClaimsWith("ann", "*", auth.Admin))
	default:
		return fixture.Mint(b.T, fixture.ClaimsWith("ann", "demo", auth.Grant(caller)))
	}
}

func TestAccessMatrix(t *testing.T) {
	t.Parallel()
	for caller := range strings.FieldsSeq(everyCaller) {
		t.Run(caller, func(t *testing.T) {
			t.Parallel()
			b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t))}
			b.Node.CreateRoom(t, "all-admin-key", `{"name":"demo","wait":true,"guests":["publish","subscribe"]}`)
			session := b.Offer("", "/whep/demo", fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Subscribe)))
			token := matrixToken(b, caller)
			last := []string{"DELETE /s/:session", "POST /v1/rooms/:room/end", "DELETE /v1/rooms/:room"} // the others need these
			for _, route := range append(slices.DeleteFunc(b.Node.Routes(), func(r string) bool { return slices.Contains(last, r) }), last...) {
				method, path, _ := strings.Cut(route, " ")
				admitted, known := accessMatrix[strings.Replace(route, "HEAD ", "GET ", 1)]
				if method == http.MethodOptions {
					admitted, known = everyCaller, true
				}
				if !known {
					t.Errorf("%s has no row in accessMatrix", route)
					continue
				}
				want := slices.Contains(strings.Fields(admitted), caller)
				if want && method == http.MethodGet && strings.HasSuffix(path, "/events") {
					continue // the stream never ends; HEAD covers it
				}
				path = fixture.RouteParam.ReplaceAllString(strings.NewReplacer("/s/:session", session, ":room", "demo", ":key", "-").Replace(path), "none")
				headers, body := fixture.JSONHeaders(token), matrixBodies[route]
				if body == "" {
					headers, body = append(fixture.BearerOf(token), "Content-Type", "text/plain"), "x"
				}
				a := b.Node.Do(t, method, path, headers, body)
				refused := a.StatusCode == http.StatusUnauthorized || a.StatusCode == http.StatusForbidden
				if refused == want || a.StatusCode == http.StatusTooManyRequests || a.StatusCode == http.StatusInternalServerError {
					t.Errorf("%s: got %d %.200s, want admitted: %t", route, a.StatusCode, a.Body, want)
				}
			}
		})
	}
}
