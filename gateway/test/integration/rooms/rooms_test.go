//go:build e2e

package rooms_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestRoomLifecycle(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		resp := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"demo","wait":true,"max_viewers":7}`)
		if resp.StatusCode != http.StatusCreated || resp.Header.Get("Location") != n.URL()+"/v1/rooms/demo" {
			t.Fatalf("got %d, Location %q", resp.StatusCode, resp.Header.Get("Location"))
		}
		got := fixture.Decode[fixture.RoomJSON](t, resp)
		if got.Name != "demo" || !got.Wait || got.Conflict != "reject" || got.MaxViewers != 7 || got.Live || got.Program != nil || got.Record != "off" {
			t.Errorf("got %+v", got)
		}
		for name, path := range map[string]string{"whip": "/whip/demo", "whep": "/whep/demo", "play": "/play/demo", "publish": "/publish/demo"} {
			if got.URLs[name] != n.URL()+path {
				t.Errorf("the URL %s is %q", name, got.URLs[name])
			}
		}
		if resp := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"demo"}`); resp.StatusCode != http.StatusConflict {
			t.Errorf("a second one: got %d, want 409", resp.StatusCode)
		}
		got = fixture.Decode[fixture.RoomJSON](t, n.Do(t, "PATCH", "/v1/rooms/demo", fixture.AsJSON, `{"conflict":"replace","max_publications":2,"name":"demo"}`))
		if !got.Wait || got.Conflict != "replace" || got.MaxViewers != 7 || got.MaxPublications != 2 {
			t.Errorf("got %+v, want only the patched fields changed", got)
		}
		got = fixture.Decode[fixture.RoomJSON](t, n.Do(t, "PATCH", "/v1/rooms/demo", []string{"Content-Type", "application/merge-patch+json"}, `{"wait":false}`))
		if got.Wait || got.Conflict != "replace" {
			t.Errorf("got %+v", got)
		}
		if again := fixture.Decode[fixture.RoomJSON](t, n.Do(t, "GET", "/v1/rooms/demo", nil, "")); fmt.Sprint(again) != fmt.Sprint(got) {
			t.Errorf("GET %+v differs from PATCH %+v", again, got)
		}
		for _, list := range []string{"sessions", "publications"} {
			if body := n.Do(t, "GET", "/v1/rooms/demo/"+list, nil, "").Body; body != `{"items":[],"next":null}` {
				t.Errorf("%s: got %s", list, body)
			}
		}
		if resp := n.Do(t, "DELETE", "/v1/rooms/demo", nil, ""); resp.StatusCode != http.StatusNoContent {
			t.Errorf("DELETE: got %d, want 204", resp.StatusCode)
		}
		for _, r := range []string{"GET /v1/rooms/demo", "PATCH /v1/rooms/demo", "DELETE /v1/rooms/demo", "GET /v1/rooms/demo/sessions", "GET /v1/rooms/demo/publications"} {
			method, path, _ := strings.Cut(r, " ")
			if resp := n.Do(t, method, path, fixture.AsJSON, "{}"); resp.StatusCode != http.StatusNotFound {
				t.Errorf("%s after its end: got %d, want 404", r, resp.StatusCode)
			}
		}
	})
}

func TestRoomWithoutName(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	first, second := fixture.Decode[fixture.RoomJSON](t, n.Do(t, "POST", "/v1/rooms", nil, "")), fixture.Decode[fixture.RoomJSON](t, n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, "{}"))
	if len(first.Name) < 8 || first.Name == second.Name {
		t.Errorf("got the generated names %q and %q, want long, distinct ones", first.Name, second.Name)
	}
	if resp := n.Do(t, "GET", "/v1/rooms/"+first.Name, nil, ""); resp.StatusCode != http.StatusOK {
		t.Errorf("got %d for the room with a generated name", resp.StatusCode)
	}
}

func TestRoomRefusals(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	if resp := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"demo"}`); resp.StatusCode != http.StatusCreated {
		t.Fatalf("got %d", resp.StatusCode)
	}
	xml := []string{"Content-Type", "application/xml"}
	for _, tc := range []struct {
		method, path string
		headers      []string
		body         string
		status       int
		problem      string
		detail       string // substring of the detail
	}{
		{"POST", "/v1/rooms", xml, `{}`, 415, "media-type", "application/json"},
		{"POST", "/v1/rooms", nil, `name=x`, 415, "media-type", ""},
		{"POST", "/v1/rooms", fixture.AsJSON, `{`, 400, "json-malformed", ""},
		{"POST", "/v1/rooms", fixture.AsJSON, `[]`, 400, "json-malformed", "object"},
		{"POST", "/v1/rooms", fixture.AsJSON, `null`, 400, "json-malformed", "object"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{} {}`, 400, "json-malformed", "Not JSON at byte 4"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"pasword":"x"}`, 400, "json-malformed", "Unknown field `pasword`."},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"` + strings.Repeat("x", 33) + `":"x"}`, 400, "json-malformed", "unknown field."},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"Xk2v9fQm7T":"x"}`, 400, "json-malformed", "unknown field."},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"wait":"yes"}`, 400, "json-malformed", "wait"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"max_viewers":1e99}`, 400, "json-malformed", ""},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"name":"` + strings.Repeat("x", 70<<10) + `"}`, 413, "too-large", ""},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"name":"a/b"}`, 422, "field-invalid", "name"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"name":""}`, 422, "field-invalid", "name"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"conflict":"fight"}`, 422, "field-invalid", "conflict"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"max_viewers":-1}`, 422, "field-invalid", "max_viewers"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"max_publications":1000001}`, 422, "field-invalid", "max_publications"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"record":"on"}`, 422, "field-invalid", "record"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"password":"` + strings.Repeat("x", 1025) + `"}`, 422, "field-invalid", "password"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"members":["x",""]}`, 422, "field-invalid", "members"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"members":"x"}`, 400, "json-malformed", "members"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"history":-2}`, 422, "field-invalid", "history"},
		{"POST", "/v1/rooms", fixture.AsJSON, `{"locked":1}`, 400, "json-malformed", "locked"},
		{"PATCH", "/v1/rooms/demo", fixture.AsJSON, `{"program":"a/b"}`, 422, "field-invalid", "program"},
		{"PATCH", "/v1/rooms/demo", fixture.AsJSON, `{"name":null}`, 422, "field-invalid", "name"},
		{"POST", "/v1/rooms/demo/join", fixture.AsJSON, `{"identity":" x"}`, 422, "field-invalid", "identity"},
		{"POST", "/v1/rooms/demo/join", fixture.AsJSON, `{"identity":"x","name":"a\nb"}`, 422, "field-invalid", "name"},
		{"POST", "/v1/rooms/demo/join", fixture.AsJSON, `{}`, 422, "field-invalid", "identity"},
		{"POST", "/v1/rooms/demo/join", fixture.AsJSON, `{"user":"x"}`, 400, "json-malformed", "Unknown field"},
		{"PATCH", "/v1/rooms/demo/publications/main", fixture.AsJSON, `{"muted":{"audio":true}}`, 404, "publication-not-found", ""},
		{"GET", "/v1/rooms/demo/publications/main", nil, "", 404, "publication-not-found", ""},
		{"GET", "/v1/rooms/demo/sessions/n.none", nil, "", 404, "session-not-found", ""},
		{"PATCH", "/v1/rooms/demo", fixture.AsJSON, `{"name":"other"}`, 422, "field-invalid", "name"},
		{"PATCH", "/v1/rooms/demo", fixture.AsJSON, `{"wait":true,"conflict":"x"}`, 422, "field-invalid", "conflict"},
		{"GET", "/v1/rooms?limit=0", nil, "", 400, "query-malformed", ""},
		{"GET", "/v1/rooms?limit=1001", nil, "", 400, "query-malformed", ""},
		{"GET", "/v1/rooms?limit=x", nil, "", 400, "query-malformed", ""},
		{"GET", "/v1/rooms?cursor=%25", nil, "", 400, "query-malformed", ""},
		{"DELETE", "/v1/rooms/demo/sessions/n.none", nil, "", 404, "session-not-found", ""},
	} {
		resp := n.Do(t, tc.method, tc.path, tc.headers, tc.body)
		got := fixture.Decode[fixture.Problem](t, resp)
		if resp.StatusCode != tc.status || got.Type != "/problems/"+tc.problem || !strings.Contains(got.Detail, tc.detail) {
			t.Errorf("%s %s %.60s: got %d %+v, want %d %s with %q", tc.method, tc.path, tc.body, resp.StatusCode, got, tc.status, tc.problem, tc.detail)
		}
	}
	if rooms := n.Rooms().List(); len(rooms) != 1 || rooms[0].Settings.Wait {
		t.Errorf("refused requests changed the rooms: %+v", rooms)
	}
	if resp := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"password":"","members":[],"record":"off","program":null,"locked":false}`); resp.StatusCode != http.StatusCreated {
		t.Errorf("fields with default values: got %d, want 201", resp.StatusCode)
	}
}

// TestRoomMediaTypes checks that a 415 names the media types of the room resource, not
// SDP.
func TestRoomMediaTypes(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"demo"}`)
	for _, tc := range []struct{ method, path, post, patch string }{
		{"POST", "/v1/rooms", "application/json", ""},
		{"PATCH", "/v1/rooms/demo", "", "application/json, application/merge-patch+json"},
	} {
		resp := n.Do(t, tc.method, tc.path, []string{"Content-Type", "application/xml"}, "{}")
		post, patch := resp.Header.Get("Accept-Post"), resp.Header.Get("Accept-Patch")
		if resp.StatusCode != http.StatusUnsupportedMediaType || post != tc.post || patch != tc.patch {
			t.Errorf("%s %s: got %d, Accept-Post %q, Accept-Patch %q", tc.method, tc.path, resp.StatusCode, post, patch)
		}
	}
}

func TestRoomLimit(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, func(c *gateway.Config) { c.MaxRooms = 1 })
	n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"a"}`)
	resp := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"b"}`)
	if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" {
		t.Errorf("got %d, Retry-After %q, want 503 with one", resp.StatusCode, resp.Header.Get("Retry-After"))
	}
	offer := n.Do(t, "POST", "/whip/b", []string{"Content-Type", "application/sdp"}, fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
	for _, body := range []string{resp.Body, offer.Body} {
		if !strings.Contains(body, "--max-rooms") || strings.Contains(body, "max_viewers") {
			t.Errorf("got %s, want --max-rooms as the only remedy", body)
		}
	}
}

// TestRoomPages pages through the list while a room is deleted.
func TestRoomPages(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	for i := range 5 {
		if _, err := n.Rooms().Create(fmt.Sprintf("room-%d", i), sfu.Settings{}); err != nil {
			t.Fatal(err)
		}
	}
	type page struct {
		Items []fixture.RoomJSON
		Next  *string
	}
	var seen []string
	path := "/v1/rooms?limit=2"
	for range 10 {
		p := fixture.Decode[page](t, n.Do(t, "GET", path, nil, ""))
		for _, r := range p.Items {
			seen = append(seen, r.Name)
		}
		if p.Next == nil {
			break
		}
		if len(seen) == 2 { // delete the item that the cursor names
			if err := n.Rooms().Delete("room-1"); err != nil {
				t.Fatal(err)
			}
		}
		path = "/v1/rooms?limit=2&cursor=" + *p.Next
	}
	if got := strings.Join(seen, " "); got != "room-0 room-1 room-2 room-3 room-4" {
		t.Errorf("got %s", got)
	}
}

// TestConcurrentPatches changes different fields concurrently and checks that no change
// is lost.
func TestConcurrentPatches(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"demo"}`)
	var wg sync.WaitGroup
	for _, body := range []string{`{"wait":true}`, `{"conflict":"replace"}`, `{"max_viewers":3}`, `{"max_publications":4}`} {
		wg.Go(func() { n.Do(t, "PATCH", "/v1/rooms/demo", fixture.AsJSON, body) })
	}
	wg.Wait()
	got := fixture.Decode[fixture.RoomJSON](t, n.Do(t, "GET", "/v1/rooms/demo", nil, ""))
	if !got.Wait || got.Conflict != "replace" || got.MaxViewers != 3 || got.MaxPublications != 4 {
		t.Errorf("a change was lost: %+v", got)
	}
}
