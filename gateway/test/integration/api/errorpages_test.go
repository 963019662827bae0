//go:build e2e

package api_test

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// A browser gets the status and the text of the problem document as a page.
func TestErrorPages(t *testing.T) {
	t.Parallel()
	n := fixture.StartRoom(t).Node
	links := regexp.MustCompile(`href="([^"]*)"`)
	for _, path := range []string{
		"/play/my%20room", "/play/my%20room/", "/embed/%3Cscript%3E", "/play/a%2Fb", "/nothing", "/a/b/c/d", "/metrics", "/assets/none.js",
		"/problems/nothing", "/v1/rooms", "/v1/rooms/demo/join", "/s/n.none",
	} {
		document := n.Do(t, "GET", path, nil, "")
		want, page := fixture.Decode[fixture.Problem](t, document), n.Browse(t, path)
		if page.StatusCode != want.Status || page.Header.Get("Content-Type") != "text/html; charset=utf-8" {
			t.Errorf("%s: got %d %s, want %d and a page", path, page.StatusCode, page.Header.Get("Content-Type"), want.Status)
		}
		for _, text := range []string{want.Title, want.Detail, page.Header.Get("X-Request-Id")} {
			if !strings.Contains(html.UnescapeString(page.Body), text) {
				t.Errorf("%s: got %s, want %q in it", path, page.Body, text)
			}
		}
		for _, name := range []string{"Allow", "WWW-Authenticate", "Cache-Control", "Vary"} {
			if got, want := page.Header.Get(name), document.Header.Get(name); got != want {
				t.Errorf("%s: got %s %q, want %q", path, name, got, want)
			}
		}
		if policy := page.Header.Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") || strings.Contains(page.Body, "<script") {
			t.Errorf("%s: got the policy %q for %s, want no way to run a script", path, policy, page.Body)
		}
		// The links must also work where a proxy serves the node below a prefix.
		address, err := url.Parse("https://example.org/live" + path)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, link := range links.FindAllStringSubmatch(page.Body, -1) {
			got = append(got, address.ResolveReference(&url.URL{Path: link[1]}).Path)
		}
		if want := []string{"/live/assets/icon.svg", "/live/", "/live" + want.Type}; !slices.Equal(got, want) {
			t.Errorf("%s: got the links %q, want %q", path, got, want)
		}
	}
}

func TestErrorPagesDoNotRevealRooms(t *testing.T) {
	t.Parallel()
	n := fixture.StartRoom(t).Node
	for _, path := range []string{"/v1/rooms/demo", "/v1/rooms/demo/events", "/v1/rooms/demo/join", "/play/demo/a/b", "/demo"} {
		text := func(room string) string {
			page := n.Browse(t, strings.ReplaceAll(path, "demo", room))
			return strings.NewReplacer(page.Header.Get("X-Request-Id"), "", room, "").Replace(page.Body)
		}
		if existing, missing := text("demo"), text("unused"); existing != missing {
			t.Errorf("%s: got %s for a room that exists, and %s for one that does not", path, existing, missing)
		}
	}
}

// A request to the wrong URL is told the right one.
func TestMisdirectedRequests(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	sdp := []string{"Content-Type", "application/sdp"}
	for _, tc := range []struct {
		method, path string
		headers      []string
		status       int
		want         string
	}{
		{"POST", "/publish/demo", sdp, 405, "to /whip/demo."},
		{"POST", "/publish/demo/", nil, 405, "to /whip/demo."},
		{"POST", "/publish/demo?publication=cam", sdp, 405, "to /whip/demo/cam."},
		{"POST", "/publish/demo/cam", sdp, 404, "to /whip/demo/cam."},
		{"POST", "/publish", sdp, 405, "to /whip/{room}."},
		{"POST", "/publish/%3Cb%3E?publication=%3Cb%3E", sdp, 405, "to /whip/{room}."},
		{"POST", "/play/demo", sdp, 405, "to /whep/demo."},
		{"POST", "/embed/demo", sdp, 405, "to /whep/demo."},
		{"POST", "/meet/demo", sdp, 405, "/whip/demo to publish, or to /whep/demo to play"},
		{"POST", "/recordings/demo", sdp, 405, "/whip/demo to publish"},
		{"POST", "/", sdp, 405, "/whip/{room} to publish"},
		{"POST", "/admin", sdp, 405, "/whip/{room} to publish"},
		{"POST", "/whip", sdp, 404, "to /whip/{room}."},
		{"POST", "/WHEP/demo", sdp, 404, "to /whep/demo."},
		{"POST", "/demo/whip", sdp, 404, "to /whip/demo."},
		{"POST", "/api/whep", sdp, 404, "to /whep/{room}."},
		{"POST", "/v1/rooms/demo", sdp, 405, "/whip/{room} to publish"},
		{"POST", "/v1/rooms/demo", nil, 405, "Allow header"},
		{"PUT", "/whip/demo", sdp, 405, "Allow header"},
		{"POST", "/s/n.x", sdp, 405, "Allow header"},
		{"GET", "/metrics", nil, 404, "--admin"},
		{"GET", "/debug/pprof/heap", nil, 404, "--admin"},
		{"GET", "/play/demo/cam", nil, 404, "/play/demo?publication=cam"},
		{"GET", "/play/my%20room", nil, 404, "The room name is not valid."},
		{"POST", "/whip/demo/a~b", sdp, 404, "The publication name is not valid."},
		{"GET", "/nothing", nil, 404, "/openapi.yaml"},
	} {
		got := fixture.Decode[fixture.Problem](t, n.Do(t, tc.method, tc.path, tc.headers, ""))
		if got.Status != tc.status || !strings.Contains(got.Detail, tc.want) {
			t.Errorf("%s %s: got %d %q, want %d with %q", tc.method, tc.path, got.Status, got.Detail, tc.status, tc.want)
		}
	}
}

type noProgramProblem struct {
	Type, Title, Detail string
	Publications        []string
}

// Without a program, a viewer is told the live publications if it may read the room's events.
func TestNotLiveNamesThePublications(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Set(`{"wait":false,"public":true,"program":"stage"}`)
		play := func(path, token string) noProgramProblem {
			headers := append(fixture.BearerOf(token), "Content-Type", "application/sdp")
			return fixture.Decode[noProgramProblem](t, b.Node.Do(t, "POST", path, headers, fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)))
		}
		empty := play("/whep/demo", "")
		b.Publish("wide", "publish-key", "")
		b.Publish("close", "publish-key", "")
		b.Offer("", "/whip/demo/unconnected", "publish-key")

		got := play("/whep/demo", b.Guest("ann"))
		if got.Type != "/problems/not-live" || !slices.Equal(got.Publications, []string{"close", "wide"}) || !strings.Contains(got.Detail, "/whep/demo/close") {
			t.Errorf("a guest: got %+v, want not-live with close and wide", got)
		}
		for name, got := range map[string]noProgramProblem{
			"an anonymous viewer":       play("/whep/demo", ""),
			"a token without subscribe": play("/whep/demo", "publish-key"),
			"a named publication":       play("/whep/demo/other", b.Guest("bob")),
		} {
			if got.Type != empty.Type || got.Title != empty.Title || got.Detail != empty.Detail || got.Publications != nil {
				t.Errorf("%s: got %+v, want %+v as in an empty room", name, got, empty)
			}
		}
	})
}

func TestNotLiveNamesThePublicationsOfAnotherNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2)
		nodes[0].CreateRoom(t, "", `{"name":"demo","program":"stage"}`)
		for _, name := range []string{"wide", "close"} {
			gatewaytest.PublishClips(t, nodes[0].LocalURL()+"/whip/demo/"+name, gatewaytest.Way{},
				&recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Small)})
		}
		gatewaytest.Eventually(t, "the other node names both publications", func() bool {
			got := nodes[1].Do(t, "POST", "/whep/demo", []string{"Content-Type", "application/sdp"}, fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
			return strings.Contains(got.Body, `"publications":["close","wide"]`)
		})
	})
}

// The player learns from the response to its offer that it may not read the room's events.
func TestOfferMarksAnonymousViewers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		check := func(token string, status int, want string) {
			t.Helper()
			headers := append(fixture.BearerOf(token), "Content-Type", "application/sdp")
			resp := b.Node.Do(t, "POST", "/whep/demo", headers, fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
			if got := resp.Header.Get("Sluice-Access"); resp.StatusCode != status || got != want {
				t.Errorf("token %q: got %d with Sluice-Access %q, want %d with %q", token, resp.StatusCode, got, status, want)
			}
		}
		check("", http.StatusUnauthorized, "")
		b.Set(`{"wait":false,"public":true}`)
		check("", http.StatusConflict, "public")
		check(b.Guest("ann"), http.StatusConflict, "")
		b.Set(`{"wait":true}`)
		check("", http.StatusCreated, "public")
		check(b.Guest("bob"), http.StatusCreated, "")
	})
}
