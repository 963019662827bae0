//go:build e2e

package api_test

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const formType = "application/x-www-form-urlencoded"

// startUnchecked is start for requests that are accepted although openapi.yaml cannot describe them.
func startUnchecked(t *testing.T, options ...func(*gateway.Config)) fixture.Node {
	t.Helper()
	n := fixture.AsNode(gatewaytest.Start(t, options...))
	n.Client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return n
}

func encodeUTF16(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// TestEveryJSONRouteDecodesAlike sends variants of one body to each route that reads JSON.
func TestEveryJSONRouteDecodesAlike(t *testing.T) {
	t.Parallel()
	n := startUnchecked(t)
	gatewaytest.PublishLayers(t, n.LocalURL(), "demo", fixture.Layers()...)
	fixture.WaitLive(t, n.LocalURL(), "demo")
	session, _ := n.Post(t, "/whep/demo", "", fixture.OfferOf(t, "audio", "video"))
	for _, route := range []struct {
		method, path, body string
		status             int
	}{
		{"POST", "/v1/rooms", `{"members":["grün 😀"]}`, 201},
		{"PATCH", "/v1/rooms/demo", `{"conflict":"replace"}`, 200},
		{"POST", "/v1/rooms/demo/join", `{"identity":"grün"}`, 201},
		{"POST", "/v1/rooms/demo/messages", `{"text":"\ud83d\ude00 \\ud83d"}`, 201},
		{"POST", "/v1/rooms/demo/invites", `{"name":"grün"}`, 201},
		{"PATCH", "/v1/rooms/demo/publications/main", `{"program":true}`, 200},
		{"POST", "/v1/rooms/demo/recordings", `{"layers":"some"}`, 422},
		{"POST", "/v1/rooms/demo/move", `{"to":"none"}`, 404},
		{"POST", "/v1/revocations", `{"identity":"grün"}`, 201},
		{"POST", "/v1/nodes/self/drain", `{"deadline":"soon"}`, 422},
		{"POST", "/v1/cluster/transfer", `{"to":"none"}`, 422},
		{"POST", session + "/layer", `{"rid":"none"}`, 422},
		{"POST", session + "/events", `["active"]`, 201},
	} {
		want := func(variant, mediaType, body string, status int, detail string) {
			t.Helper()
			a := n.Do(t, route.method, route.path, []string{"Content-Type", mediaType}, body)
			if a.StatusCode != status || !strings.Contains(a.Body, detail) {
				t.Errorf("%s %s, %s: got %d %s, want %d %s", route.method, route.path, variant, a.StatusCode, a.Body, status, detail)
			}
			if stream := a.Header.Get("Location"); strings.Contains(stream, "/events/") {
				n.Do(t, "DELETE", fixture.PathOf(t, stream), nil, "")
			}
		}
		const jsonType = "application/json"
		want("clean", jsonType, route.body, route.status, "")
		want("BOM", jsonType, "\ufeff"+route.body+"\r\n", route.status, "")
		want("UTF-16LE", jsonType, encodeUTF16(binary.LittleEndian, route.body), route.status, "")
		want("UTF-16BE as a form", formType, encodeUTF16(binary.BigEndian, route.body), route.status, "")
		want("form", formType+"; charset=UTF-8", route.body, route.status, "")
		want("form fields", formType, "name=demo", 415, "application/json")
		want("XML type", "application/xml", route.body, 415, "application/json")
		insert := func(text string) string { return route.body[:2] + text + route.body[2:] }
		want("Windows-1252", jsonType, insert("\xfc"), 400, "invalid UTF-8 or an unpaired UTF-16 surrogate at byte offset 2")
		want("Windows-1252 as a form", formType, insert("\xfc"), 400, "invalid UTF-8 or an unpaired UTF-16 surrogate at byte offset 2")
		want("high surrogate", jsonType, insert(`\ud83d`), 400, "surrogate at byte offset 2")
		want("low surrogate", jsonType, insert(`\uDE00`), 400, "surrogate at byte offset 2")
	}
}

func TestPasswordSurvivesEncoding(t *testing.T) {
	t.Parallel()
	n := startUnchecked(t)
	if a := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, "{\"name\":\"demo\",\"password\":\"gr\xfcn\"}"); a.StatusCode != http.StatusBadRequest {
		t.Errorf("Windows-1252: got %d, want 400", a.StatusCode)
	}
	n.CreateRoom(t, "", encodeUTF16(binary.LittleEndian, `{"name":"demo","password":"grün"}`))
	n.Join(t, "demo", "", `{"identity":"ann","password":"grün"}`)
}

func TestWebSocketCommandErrors(t *testing.T) {
	t.Parallel()
	conn, _, err := websocket.Dial(t.Context(), startUnchecked(t).LocalURL()+"/v1/rooms/demo/events", &websocket.DialOptions{HTTPClient: sim.Client(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.CloseNow() }() // the node may have closed it
	for command, want := range map[string]string{
		"{\"type\":\"message\",\"text\":\"gr\xfcn\"}": "invalid UTF-8",
		`{"type":"message","text":"\ud83d"}`:          "surrogate",
		`{"type":"message","txt":"a"}`:                "Did you mean `text`?",
	} {
		if err := conn.Write(t.Context(), websocket.MessageText, []byte(command)); err != nil {
			t.Fatal(err)
		}
		var reply struct {
			Type    string
			Problem fixture.Problem
		}
		for reply.Type != "error" && reply.Type != "ack" {
			if err := wsjson.Read(t.Context(), conn, &reply); err != nil {
				t.Fatal(err)
			}
		}
		if !strings.Contains(reply.Problem.Detail, want) {
			t.Errorf("%q: got %+v, want %q", command, reply, want)
		}
	}
}

func TestJSONErrorsNameTheFix(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	for _, tc := range [][4]string{
		{"POST", "/v1/rooms", `{"maxViewers":3}`, "Unknown field `maxViewers`. Did you mean `max_viewers`?"},
		{"PATCH", "/v1/rooms/demo", `{"Max-Viewers":3}`, "Unknown field `Max-Viewers`. Did you mean `max_viewers`?"},
		{"POST", "/v1/rooms", `{"pasword":"a"}`, "Did you mean `password`?"},
		{"POST", "/v1/revocations", `{"tokenId":"a"}`, "Did you mean `token_id`?"},
		{"POST", "/v1/rooms/demo/join", `{"indentity":"a"}`, "Did you mean `identity`?"},
		{"POST", "/v1/rooms", `{"record":true}`, "The field `record` must be a string."},
		{"POST", "/v1/rooms", `{"wait":"yes"}`, "The field `wait` must be true or false."},
		{"POST", "/v1/rooms", `{"max_viewers":"3"}`, "The field `max_viewers` must be an integer."},
		{"POST", "/v1/rooms", `{"members":[1]}`, "The field `members[0]` must be a string."},
		{"PATCH", "/v1/rooms/demo/publications/main", `{"muted":{"audio":1}}`, "The field `muted.audio` must be true or false."},
		{"POST", "/v1/rooms/demo/invites", `{"expires":"tomorrow"}`, "The field `expires` must be an RFC 3339 time"},
	} {
		a := n.Do(t, tc[0], tc[1], fixture.AsJSON, tc[2])
		if got := fixture.Decode[fixture.Problem](t, a).Detail; a.StatusCode != http.StatusBadRequest || !strings.Contains(got, tc[3]) {
			t.Errorf("%s %s: got %d %q, want 400 %q", tc[1], tc[2], a.StatusCode, got, tc[3])
		}
	}
}

// TestBodiesWithoutPreflight covers the media types that a page may post to another
// origin without a CORS preflight.
func TestBodiesWithoutPreflight(t *testing.T) {
	t.Parallel()
	n := startUnchecked(t, func(c *gateway.Config) { c.Open = false })
	for i, mediaType := range []string{formType, "text/plain;charset=UTF-8", ""} {
		body := fmt.Sprintf(`{"name":"room-%d"}`, i)
		for _, tc := range []struct {
			path, origin string
			status       int
		}{
			{"/v1/rooms", "https://other.example", 403},
			{"/v1/rooms/", "https://other.example", 403},
			{"/v1/rooms", "null", 403},
			{"/v1/rooms", "", 201}, // 409 if one of the above had created it
			{"/whip/demo", "", 415},
			{"/whep/demo", "", 415},
		} {
			if a := n.Do(t, "POST", tc.path, []string{"Content-Type", mediaType, "Origin", tc.origin}, body); a.StatusCode != tc.status {
				t.Errorf("%q, %+v: got %d %s", mediaType, tc, a.StatusCode, a.Body)
			}
		}
	}
}
