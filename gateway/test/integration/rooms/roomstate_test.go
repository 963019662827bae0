//go:build e2e

package rooms_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestRoomPreconditions checks that If-Match rejects a stale ETag and that
// If-None-Match yields 304 for a current one.
func TestRoomPreconditions(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	created := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"demo"}`)
	first := created.Header.Get("ETag")
	if first == "" {
		t.Fatal("the 201 has no ETag")
	}
	with := func(name, etag string) []string { return append([]string{name, etag}, fixture.AsJSON...) }
	for _, method := range []string{"GET", "HEAD"} {
		a := n.Do(t, method, "/v1/rooms/demo", with("If-None-Match", first), "")
		if a.StatusCode != http.StatusNotModified || a.Header.Get("ETag") != first || a.Body != "" {
			t.Errorf("%s with the current ETag: got %d, ETag %q, body %q, want an empty 304", method, a.StatusCode, a.Header.Get("ETag"), a.Body)
		}
	}
	changed := n.Do(t, "PATCH", "/v1/rooms/demo", with("If-Match", first), `{"wait":true}`)
	if changed.StatusCode != http.StatusOK || changed.Header.Get("ETag") == first {
		t.Errorf("got %d, ETag %q", changed.StatusCode, changed.Header.Get("ETag"))
	}
	for method, body := range map[string]string{"PATCH": `{"wait":false}`, "DELETE": ""} {
		a := n.Do(t, method, "/v1/rooms/demo", with("If-Match", first), body)
		if p := fixture.ProblemName(t, a); a.StatusCode != http.StatusPreconditionFailed || p != "room-changed" {
			t.Errorf("%s with an old ETag: got %d %s, want 412 room-changed", method, a.StatusCode, p)
		}
	}
	if a := n.Do(t, "GET", "/v1/rooms/demo", with("If-None-Match", first), ""); a.StatusCode != http.StatusOK || !fixture.Decode[fixture.RoomJSON](t, a).Wait {
		t.Errorf("GET with an old ETag: got %d %s", a.StatusCode, a.Body)
	}
	same := n.Do(t, "PATCH", "/v1/rooms/demo", fixture.AsJSON, `{"wait":true}`)
	if same.Header.Get("ETag") != changed.Header.Get("ETag") {
		t.Error("a PATCH that changed nothing changed the ETag")
	}
	if a := n.Do(t, "DELETE", "/v1/rooms/demo", with("If-Match", same.Header.Get("ETag")), ""); a.StatusCode != http.StatusNoContent {
		t.Errorf("DELETE with the present ETag: got %d", a.StatusCode)
	}
	if a := n.Do(t, "PATCH", "/v1/rooms/demo", with("If-Match", "*"), `{}`); a.StatusCode != http.StatusNotFound {
		t.Errorf("a missing room: got %d, want 404", a.StatusCode)
	}
}

// TestIdempotencyKey checks that a repeated request creates only one room.
func TestIdempotencyKey(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	post := func(token, key, body string) fixture.Response {
		t.Helper()
		return n.Do(t, "POST", "/v1/rooms", append([]string{"Idempotency-Key", key}, fixture.JSONHeaders(token)...), body)
	}
	first := post("all-admin-key", "key-1", `{"password":"correct horse"}`)
	again := post("all-admin-key", "key-1", `{"password":"correct horse"}`)
	if first.StatusCode != http.StatusCreated || again.StatusCode != http.StatusCreated || first.Body != again.Body {
		t.Errorf("got %d %s, and then %d %s", first.StatusCode, first.Body, again.StatusCode, again.Body)
	}
	for _, name := range []string{"Location", "ETag"} {
		if first.Header.Get(name) != again.Header.Get(name) {
			t.Errorf("%s: got %q, and then %q", name, first.Header.Get(name), again.Header.Get(name))
		}
	}
	if a, b := first.Header.Get("Idempotency-Replayed"), again.Header.Get("Idempotency-Replayed"); a != "" || b != "true" {
		t.Errorf("Idempotency-Replayed: got %q and %q, want none and true", a, b)
	}
	if a := post("all-admin-key", "key-1", `{"password":"battery staple"}`); fixture.ProblemName(t, a) != "idempotency-key-reused" || a.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("another body: got %d %s", a.StatusCode, a.Body)
	}
	if a := post("admin-key-1", "key-1", `{"name":"demo"}`); a.StatusCode != http.StatusCreated {
		t.Errorf("the key of another caller: got %d %s, want 201, because keys are per caller", a.StatusCode, a.Body)
	}
	if a := post("all-admin-key", "key-2", `{"name":"demo"}`); a.StatusCode != http.StatusConflict {
		t.Errorf("got %d, want 409", a.StatusCode)
	}
	n.Do(t, "DELETE", "/v1/rooms/demo", fixture.JSONHeaders("all-admin-key"), "")
	if a := post("all-admin-key", "key-2", `{"name":"demo"}`); a.StatusCode != http.StatusConflict {
		t.Errorf("a repeated refused request: got %d, want the original 409", a.StatusCode)
	}
	if rooms := n.Rooms().List(); len(rooms) != 1 {
		t.Errorf("got %d rooms, want 1", len(rooms))
	}
	for _, key := range []string{`""`, "a\tb", strings.Repeat("k", 256)} {
		headers := append([]string{"Idempotency-Key", key}, fixture.JSONHeaders("all-admin-key")...)
		if a := n.Do(t, "POST", "/v1/rooms", headers, `{}`); fixture.ProblemName(t, a) != "idempotency-key-malformed" {
			t.Errorf("%.20q: got %d", key, a.StatusCode)
		}
	}
}

// TestIdempotencyKeyConcurrent sends the same request many times concurrently.
func TestIdempotencyKeyConcurrent(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	bodies := []string{`{"wait":true}`}
	for i := range 3 {
		bodies = append(bodies, fmt.Sprintf(`{"name":"demo-%d"}`, i))
	}
	for i, body := range bodies {
		var mu sync.Mutex
		seen := map[string]int{}
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				a := n.Do(t, "POST", "/v1/rooms", append([]string{"Idempotency-Key", fmt.Sprint("key-", i)}, fixture.AsJSON...), body)
				mu.Lock()
				defer mu.Unlock()
				seen[fmt.Sprint(a.StatusCode, a.Header.Get("Location"))]++
			})
		}
		wg.Wait()
		if rooms := len(n.Rooms().List()); len(seen) != 1 || rooms != i+1 {
			t.Errorf("%s: got the responses %v and %d rooms, want one response and %d", body, seen, rooms, i+1)
		}
	}
}

// TestRoomsSurviveRestart checks that a stored room keeps its settings, password,
// members and tokens across a restart, and that a deleted room stays deleted.
func TestRoomsSurviveRestart(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		data := t.TempDir()
		keep := func(c *gateway.Config) { c.Data = data }
		n := fixture.Start(t, keep, fixture.WithTokens(t))
		const admin = "all-admin-key"
		n.CreateRoom(t, admin, `{"name":"demo","password":"correct horse","guests":["publish","subscribe"],"members":["anna"],"member_proof":"name","wait":true,"conflict":"replace","max_viewers":3,"max_publications":2,"history":7,"program":"cam","locked":true}`)
		n.CreateRoom(t, admin, `{"name":"gone"}`)
		n.Do(t, "DELETE", "/v1/rooms/gone", fixture.JSONHeaders(admin), "")
		n.Do(t, "PATCH", "/v1/rooms/demo", fixture.JSONHeaders(admin), `{"locked":false}`)
		before := n.Do(t, "GET", "/v1/rooms/demo", fixture.JSONHeaders(admin), "")
		token := n.Join(t, "demo", "", `{"identity":"bob","password":"correct horse"}`).Token
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}

		n = fixture.Start(t, keep, fixture.WithTokens(t))
		after := n.Do(t, "GET", "/v1/rooms/demo", fixture.JSONHeaders(admin), "")
		strip := func(body string) string { head, _, _ := strings.Cut(body, `"urls"`); return head } // the port differs
		if strip(before.Body) != strip(after.Body) {
			t.Errorf("got %s, want %s", after.Body, before.Body)
		}
		info, err := n.Rooms().Info("demo")
		if s := info.Settings; err != nil || !s.Wait || !s.Replace || s.MaxViewers != 3 || s.MaxPublications != 2 || s.Program != "cam" {
			t.Errorf("the SFU has the settings %+v, %v", s, err)
		}
		n.Join(t, "demo", "", `{"identity":"anna"}`)
		n.Join(t, "demo", "", `{"identity":"bob","password":"correct horse"}`)
		if p := n.ProbeOffer(t, "/whip/demo/bob", token); p != fixture.EmptyOfferProblem {
			t.Errorf("a token from before the restart: got %s", p)
		}
		if a := n.Do(t, "GET", "/v1/rooms/gone", fixture.JSONHeaders(admin), ""); a.StatusCode != http.StatusNotFound {
			t.Errorf("a room that was deleted: got %d, want 404", a.StatusCode)
		}
	})
}

// TestRoomRaces runs conflicting requests on one room concurrently. Every response must
// match openapi.yaml, none may be a 5xx, and the registry and the SFU must agree
// afterwards.
func TestRoomRaces(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	vp8 := fixture.CodecNamed(t, "VP8")
	gatewaytest.Publish(t, n.URL(), "other", 10, vp8)
	steps := []struct{ method, path, body string }{
		{"POST", "/v1/rooms", `{"name":"demo","wait":true}`},
		{"PATCH", "/v1/rooms/demo", `{"max_viewers":3}`},
		{"PATCH", "/v1/rooms/demo", `{"locked":false,"program":"cam"}`},
		{"POST", "/v1/rooms/demo/join", `{"identity":"bob"}`},
		{"DELETE", "/v1/rooms/demo", ""},
		{"GET", "/v1/rooms/demo", ""},
		{"GET", "/v1/rooms", ""},
	}
	var wg sync.WaitGroup
	for _, s := range steps {
		for range 2 {
			wg.Go(func() {
				for range 15 {
					if a := n.Do(t, s.method, s.path, fixture.AsJSON, s.body); a.StatusCode >= 500 {
						t.Errorf("%s %s: got %d %s", s.method, s.path, a.StatusCode, a.Body)
					}
				}
			})
		}
	}
	wg.Wait()
	status := n.Do(t, "GET", "/v1/rooms/demo", nil, "").StatusCode
	if info, err := n.Rooms().Info("demo"); (err == nil) != (status == http.StatusOK) || err == nil && !info.Settings.Wait {
		t.Errorf("GET returned %d, but the SFU has %+v, %v", status, info, err)
	}
	n.Do(t, "DELETE", "/v1/rooms/demo", nil, "")
	n.CreateRoom(t, "", `{"name":"demo"}`)
	if info, err := n.Rooms().Info("demo"); err != nil || info.Settings.Wait {
		t.Errorf("a new room of the name has %+v, %v", info.Settings, err)
	}
}

// TestIfNoneMatchBlocksChanges checks that If-None-Match also applies to PATCH and
// DELETE.
func TestIfNoneMatchBlocksChanges(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	tag := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"demo"}`).Header.Get("ETag")
	for _, unless := range []string{"*", tag, "W/" + tag} {
		for method, body := range map[string]string{"PATCH": `{"wait":true}`, "DELETE": ""} {
			a := n.Do(t, method, "/v1/rooms/demo", append([]string{"If-None-Match", unless}, fixture.AsJSON...), body)
			if a.StatusCode != http.StatusPreconditionFailed {
				t.Errorf("%s with If-None-Match %s: got %d %s, want 412", method, unless, a.StatusCode, a.Body)
			}
		}
	}
	if a := n.Do(t, "PATCH", "/v1/rooms/demo", append([]string{"If-None-Match", `"1-x"`}, fixture.AsJSON...), `{"wait":true}`); a.StatusCode != http.StatusOK {
		t.Errorf("If-None-Match of another revision: got %d %s, want 200", a.StatusCode, a.Body)
	}
}

// TestDeleteRacesPatchOnImplicitRoom checks that the SFU agrees with GET, whichever
// request wins.
func TestDeleteRacesPatchOnImplicitRoom(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	for i := range 20 {
		name := fmt.Sprintf("demo-%d", i)
		if _, err := n.Rooms().Create(name, sfu.Settings{}); err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for method, body := range map[string]string{"PATCH": `{"wait":true}`, "DELETE": ""} {
			wg.Go(func() {
				if a := n.Do(t, method, "/v1/rooms/"+name, fixture.AsJSON, body); a.StatusCode >= 300 && a.StatusCode != http.StatusNotFound {
					t.Errorf("%s: got %d %s", method, a.StatusCode, a.Body)
				}
			})
		}
		wg.Wait()
		status := n.Do(t, "GET", "/v1/rooms/"+name, nil, "").StatusCode
		if info, err := n.Rooms().Info(name); (err == nil) != (status == http.StatusOK) || err == nil && !info.Settings.Wait {
			t.Fatalf("GET returned %d, but the SFU has %+v, %v", status, info, err)
		}
	}
}

// TestDeleteWhilePublishing checks that deleting a room ends its sessions and that a
// new room of that name is empty.
func TestDeleteWhilePublishing(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	n.CreateRoom(t, "", `{"name":"demo","wait":true}`)
	vp8 := fixture.CodecNamed(t, "VP8")
	gatewaytest.Publish(t, n.URL(), "demo", 10, vp8)
	gatewaytest.View(t, n.URL(), "demo", vp8)
	n.Do(t, "DELETE", "/v1/rooms/demo", nil, "")
	n.CreateRoom(t, "", `{"name":"demo"}`)
	got := fixture.Decode[fixture.RoomJSON](t, n.Do(t, "GET", "/v1/rooms/demo", nil, ""))
	if got.Live || got.Viewers != 0 || got.Publications != 0 || got.Wait {
		t.Errorf("the new room is %+v, want it empty", got)
	}
	ended := fixture.Decode[struct{ Items []struct{ Cause string } }](t, n.Do(t, "GET", "/v1/rooms/demo/sessions?state=ended", nil, ""))
	for _, s := range ended.Items {
		if s.Cause != "room-ended" {
			t.Errorf("a session ended by %s, want room-ended", s.Cause)
		}
	}
}

// TestPatchStoresImplicitRoom checks that a room created by its publisher outlasts the
// publisher once it has been patched.
func TestPatchStoresImplicitRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		p := gatewaytest.Publish(t, n.URL(), "demo", 10, fixture.CodecNamed(t, "VP8"))
		testwait.Eventually(t, "the room is live", func() bool {
			return fixture.Decode[fixture.RoomJSON](t, n.Do(t, "GET", "/v1/rooms/demo", nil, "")).Live
		})
		if a := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"demo"}`); a.StatusCode != http.StatusConflict {
			t.Errorf("POST for a room with a publisher: got %d, want 409", a.StatusCode)
		}
		shown := n.Do(t, "GET", "/v1/rooms/demo", nil, "") // If-Match compares only the settings
		a := n.Do(t, "PATCH", "/v1/rooms/demo", append([]string{"If-Match", shown.Header.Get("ETag")}, fixture.AsJSON...), `{"max_viewers":3}`)
		if got := fixture.Decode[fixture.RoomJSON](t, a); a.StatusCode != http.StatusOK || got.MaxViewers != 3 || got.Publications != 1 {
			t.Errorf("got %d %s", a.StatusCode, a.Body)
		}
		p.Close(t)
		if a := n.Do(t, "GET", "/v1/rooms/demo", nil, ""); a.StatusCode != http.StatusOK {
			t.Errorf("after its publisher left: got %d", a.StatusCode)
		}
	})
}
