//go:build e2e

package rooms_test

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

type publicationJSON struct {
	Name, Session string
	Live, Program bool
	Muted         struct{ Audio, Video bool }
}

type sessionJSON struct {
	ID, Role, State, Publication string
	Cause                        *string
	Expires                      *time.Time
}

// TestModeratePublications checks server-side muting, and selecting the program through
// a publication or the room.
func TestModeratePublications(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		vp8 := fixture.CodecNamed(t, "VP8")
		for _, name := range []string{"one", "two"} {
			gatewaytest.Publish(t, n.URL(), "demo/"+name, 10, vp8)
		}
		get := func(name string) publicationJSON {
			t.Helper()
			return fixture.Decode[publicationJSON](t, n.Do(t, "GET", "/v1/rooms/demo/publications/"+name, nil, ""))
		}
		patch := func(path, body string) fixture.Response {
			t.Helper()
			a := n.Do(t, "PATCH", path, fixture.AsJSON, body)
			if a.StatusCode != http.StatusOK {
				t.Errorf("%s %s: got %d %s", path, body, a.StatusCode, a.Body)
			}
			return a
		}
		testwait.Eventually(t, "both are live", func() bool { return get("one").Live && get("two").Live })
		const one = "/v1/rooms/demo/publications/one"
		for _, tc := range []struct {
			body         string
			audio, video bool
		}{
			{`{"muted":{"video":true}}`, false, true},
			{`{"muted":{"audio":true}}`, true, true}, // omitted fields keep their value
			{`{}`, true, true},
			{`{"muted":{"video":null}}`, true, false},
			{`{"muted":null}`, false, false},
		} {
			got := fixture.Decode[publicationJSON](t, patch(one, tc.body))
			if got.Muted.Audio != tc.audio || got.Muted.Video != tc.video || got != get("one") {
				t.Errorf("%s: got %+v", tc.body, got)
			}
		}
		roomProgram := func() string {
			t.Helper()
			if p := fixture.Decode[fixture.RoomJSON](t, n.Do(t, "GET", "/v1/rooms/demo", nil, "")).Program; p != nil {
				return *p
			}
			return ""
		}
		if p := roomProgram(); p != "one" && p != "two" {
			t.Errorf("with two live and none chosen the program is %q", p)
		}
		if got := fixture.Decode[publicationJSON](t, patch(one, `{"program":true}`)); !got.Program || roomProgram() != "one" {
			t.Errorf("got %+v, and the room's program is %q", got, roomProgram())
		}
		patch("/v1/rooms/demo", `{"program":"two"}`)
		if get("one").Program || !get("two").Program {
			t.Errorf("got %+v and %+v, want two on the program", get("one"), get("two"))
		}
		patch(one, `{"program":false}`) // one is not the program, so nothing changes
		if p := roomProgram(); p != "two" {
			t.Errorf("the program is %q, want two", p)
		}
		patch("/v1/rooms/demo/publications/two", `{"program":false}`)
		patch("/v1/rooms/demo", `{"backup":"two"}`) // it would stay on air if it were still selected
		if p := roomProgram(); p != "one" {
			t.Errorf("the program is %q, want one", p)
		}
		patch("/v1/rooms/demo", `{"program":"later"}`)
		if p := roomProgram(); p != "later" {
			t.Errorf("got the program %q, want later, which need not exist yet", p)
		}
	})
}

// TestConcurrentModeration checks that concurrent changes to different fields all take
// effect.
func TestConcurrentModeration(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	gatewaytest.Publish(t, n.URL(), "demo/one", 10, fixture.CodecNamed(t, "VP8"))
	const demo = "/v1/rooms/demo"
	const one = demo + "/publications/one"
	testwait.Eventually(t, "the publication is live", func() bool { return fixture.Decode[publicationJSON](t, n.Do(t, "GET", one, nil, "")).Live })
	both := func(changes [2][2]string) {
		t.Helper()
		var wg sync.WaitGroup
		for _, c := range changes {
			wg.Go(func() {
				if a := n.Do(t, "PATCH", c[0], fixture.AsJSON, c[1]); a.StatusCode != http.StatusOK {
					t.Errorf("%s: got %d %s", c[1], a.StatusCode, a.Body)
				}
			})
		}
		wg.Wait()
	}
	for range testwait.Size(8, 25) {
		both([2][2]string{{one, `{"muted":{"audio":true}}`}, {one, `{"muted":{"video":true}}`}})
		if got := fixture.Decode[publicationJSON](t, n.Do(t, "PATCH", one, fixture.AsJSON, `{"program":true}`)); !got.Muted.Audio || !got.Muted.Video {
			t.Fatalf("muted is %+v, want both", got.Muted)
		}
		n.Do(t, "PATCH", one, fixture.AsJSON, `{"muted":null}`)
		both([2][2]string{{one, `{"program":false}`}, {demo, `{"program":"two"}`}})
		if p := fixture.Decode[fixture.RoomJSON](t, n.Do(t, "GET", demo, nil, "")).Program; p == nil || *p != "two" {
			t.Fatalf("got the program %v, want two", p)
		}
	}
}

// TestPublicationPreconditions checks that a failed precondition rejects the whole
// change.
func TestPublicationPreconditions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		gatewaytest.Publish(t, n.URL(), "demo/one", 10, fixture.CodecNamed(t, "VP8"))
		const one = "/v1/rooms/demo/publications/one"
		testwait.Eventually(t, "the publication is live", func() bool { return fixture.Decode[publicationJSON](t, n.Do(t, "GET", one, nil, "")).Live })
		tag := n.Do(t, "GET", "/v1/rooms/demo", nil, "").Header.Get("ETag")
		for _, headers := range [][]string{{"If-Match", tag}, {"If-Match", `"x"`}, {"If-None-Match", "*"}} {
			a := n.Do(t, "PATCH", one, append(headers, fixture.AsJSON...), `{"muted":{"audio":true},"program":true}`)
			if a.StatusCode != http.StatusPreconditionFailed {
				t.Errorf("%v: got %d %s, want 412", headers, a.StatusCode, a.Body)
			}
		}
		if got := fixture.Decode[publicationJSON](t, n.Do(t, "GET", one, nil, "")); got.Muted.Audio {
			t.Errorf("a refused change was applied: %+v", got)
		}
		if a := n.Do(t, "PATCH", one, append([]string{"If-Match", "*"}, fixture.AsJSON...), `{"muted":{"audio":true}}`); a.StatusCode != http.StatusOK {
			t.Errorf("If-Match: *: got %d %s, want 200", a.StatusCode, a.Body)
		}
	})
}

// TestGetSession reads a session by its listed ID, before and after it ends.
func TestGetSession(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		p := gatewaytest.Publish(t, n.URL(), "demo", 10, fixture.CodecNamed(t, "VP8"))
		n.CreateRoom(t, "", `{"name":"other"}`)
		list := fixture.Decode[struct{ Items []sessionJSON }](t, n.Do(t, "GET", "/v1/rooms/demo/sessions", nil, ""))
		if len(list.Items) != 1 {
			t.Fatalf("got %+v", list)
		}
		path := "/sessions/" + list.Items[0].ID
		n.Do(t, "PATCH", "/v1/rooms/demo", fixture.AsJSON, `{"wait":true}`) // so that the room outlasts its publisher
		if got := fixture.Decode[sessionJSON](t, n.Do(t, "GET", "/v1/rooms/demo"+path, nil, "")); got.ID != list.Items[0].ID || got.Role != "publisher" || got.Cause != nil || got.Expires != nil {
			t.Errorf("got %+v", got)
		}
		if a := n.Do(t, "GET", "/v1/rooms/other"+path, nil, ""); a.StatusCode != http.StatusNotFound {
			t.Errorf("in another room: got %d, want 404", a.StatusCode)
		}
		p.Close(t)
		testwait.Eventually(t, "the session is reported as ended", func() bool {
			got := fixture.Decode[sessionJSON](t, n.Do(t, "GET", "/v1/rooms/demo"+path, nil, ""))
			return got.State == "ended" && got.Cause != nil && *got.Cause == "deleted"
		})
	})
}
