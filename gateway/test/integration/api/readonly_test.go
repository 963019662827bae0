//go:build e2e

package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func wantReadOnly(t *testing.T, a fixture.Response, name string) {
	t.Helper()
	if want := "`" + name + "` is read-only"; a.StatusCode != http.StatusUnprocessableEntity || !strings.Contains(a.Body, want) {
		t.Errorf("got %d %s, want 422 %s", a.StatusCode, a.Body, want)
	}
}

func TestRoomCanBeSentBack(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, func(c *gateway.Config) { c.PublicRooms = []string{"demo"} })
		const path, admin = "/v1/rooms/demo", "all-admin-key"
		got := b.Call("", "GET", path, admin, "")
		edited := func(from, to string) string { return strings.Replace(got.Body, from, to, 1) }

		// An equal ETag shows that no inherited value, such as public, was stored.
		for _, body := range []string{got.Body, `{"protected":true}`, strings.ReplaceAll(got.Body, b.Node.URL(), "https://other-node.example")} {
			if a := b.Set(body); a.Header.Get("ETag") != got.Header.Get("ETag") {
				t.Errorf("%s changed the room: %s", body, a.Body)
			}
		}
		for name, body := range map[string]string{
			"protected":    edited(`"protected":true`, `"protected":false`),
			"live":         edited(`"live":false`, `"live":true`),
			"viewers":      edited(`"viewers":0`, `"viewers":5`),
			"created":      edited(`"created":"2`, `"created":"1`),
			"urls":         edited(`/whip/demo`, `/whip/other`),
			"publications": `{"publications":2,"locked":true}`,
			"warnings":     `{"warnings":["x"]}`,
		} {
			wantReadOnly(t, b.Node.DoJSON(t, "PATCH", path, admin, body), name)
		}
		b.Call("insufficient-scope", "PATCH", path, "moderate-key", `{"locked":true,"protected":true}`)

		// The counters of the copy are outdated now.
		b.Publish("chair", b.Join("", `{"identity":"chair"}`), "chair")
		if a := b.Set(edited(`"max_viewers":0`, `"max_viewers":7`)); !strings.Contains(a.Body, `"max_viewers":7`) {
			t.Errorf("got %s, want max_viewers 7", a.Body)
		}
		got = b.Call("", "GET", path, admin, "")
		if a := b.Set(got.Body); a.Header.Get("ETag") != got.Header.Get("ETag") {
			t.Errorf("the live room changed from %s to %s", got.Body, a.Body)
		}

		// A copy has no password, so it must not claim one.
		wantReadOnly(t, b.Node.DoJSON(t, "POST", "/v1/rooms", admin, edited(`"name":"demo"`, `"name":"copy"`)), "protected")
		b.Node.CreateRoom(t, admin, edited(`"name":"demo"`, `"name":"copy","password":"pw-654321"`))
		wantReadOnly(t, b.Node.DoJSON(t, "POST", "/v1/rooms", admin, `{"viewers":5}`), "viewers")
	})
}

func TestPublicationCanBeSentBack(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Publish("chair", b.Join("", `{"identity":"chair"}`), "chair")
		const path = "/v1/rooms/demo/publications/chair"
		room := b.Call("", "GET", "/v1/rooms/demo", "all-admin-key", "")
		got := b.Call("", "GET", path, "all-admin-key", "").Body
		a := b.Call("", "PATCH", path, "moderate-key", strings.Replace(got, `"audio":false`, `"audio":true`, 1))
		if !fixture.Decode[fixture.LivePublication](t, a).Muted.Audio {
			t.Errorf("got %s, want muted audio", a.Body)
		}
		if a := b.Node.DoJSON(t, "PATCH", "/v1/rooms/demo", "all-admin-key", `{}`, "If-Match", room.Header.Get("ETag")); a.StatusCode != http.StatusOK {
			t.Errorf("got %d, want 200: the automatic program must not be stored", a.StatusCode)
		}
		wantReadOnly(t, b.Node.DoJSON(t, "PATCH", path, "moderate-key", strings.Replace(got, `"name":"chair"`, `"name":"other"`, 1)), "name")
		wantReadOnly(t, b.Node.DoJSON(t, "PATCH", path, "moderate-key", `{"live":false}`), "live")
	})
}
