//go:build e2e

package rewind_test

import (
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

var audiences = []string{"locked", "private", "public"}

// past is a room that has been locked, private and public, in that order. Each frame names the
// audience for which it was sent.
type past struct {
	fixture.Room
	recorder string
	spans    map[string]fixture.DVRSpan
	files    map[string][]string // of each audience, without their key
}

func storePast(t *testing.T, n fixture.Node) *past {
	t.Helper()
	p := &past{
		T: t, Node: n, recorder: fixture.Mint(t, fixture.ClaimsWith("producer", "demo", auth.Record, auth.Subscribe)),
		spans: map[string]fixture.DVRSpan{}, files: map[string][]string{},
	}
	n.CreateRoom(t, "all-admin-key", `{"name":"demo","hls":true,"dvr":{"viewers":true},"locked":true,"password":"pw-123456"}`)
	var phase atomic.Int32
	video := fixture.HLSVideo()
	video.Edit = func(_ time.Duration, f *recordingtest.Frame) {
		f.Data = fmt.Appendf(slices.Clone(f.Data), "<%s>", audiences[phase.Load()])
	}
	publisher := fixture.HLSPublish(t, n, "demo", fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Publish, auth.Moderate)), video)
	for _, change := range []string{`{"locked":false}`, `{"public":true}`} {
		time.Sleep(7500 * time.Millisecond) // the node has a keyframe from before the change
		phase.Add(1)
		time.Sleep(50 * time.Millisecond)
		p.Set(change)
	}
	time.Sleep(7 * time.Second)
	publisher.Close()
	time.Sleep(40 * time.Second)
	for _, span := range fixture.DVRSpans(t, n, fixture.BearerOf(p.recorder)...) {
		list := fixture.DVROpen(t, n, fixture.DVRIndex+span.Query(), fixture.BearerOf(p.recorder)...)
		p.spans[span.Audience] = span
		for _, file := range []string{list.Path, list.Init, list.Segments[0]} {
			p.files[span.Audience] = append(p.files[span.Audience], strings.SplitN(file, "/", 5)[4])
		}
		media := list.Media(t, n)
		for _, stricter := range audiences[:slices.Index(audiences, span.Audience)] {
			if strings.Contains(media, "<"+stricter+">") {
				t.Errorf("the %s span has a %s frame", span.Audience, stricter)
			}
		}
	}
	if len(p.spans) != len(audiences) {
		t.Fatalf("got the spans %+v, want one for each audience", p.spans)
	}
	return p
}

// caller has a token, a key, or neither.
type caller struct{ token, key string }

// want requires that a caller gets exactly the spans of some audiences, by every route.
func (p *past) want(name string, n fixture.Node, c caller, sees string, isShared bool) {
	t := p.T
	t.Helper()
	var headers []string
	keyQuery, keyElement := "", "-"
	if c.token != "" {
		headers = fixture.BearerOf(c.token)
	} else if c.key != "" {
		keyQuery, keyElement = "&key="+c.key, c.key
	}
	var listed []string
	if a := n.Do(t, http.MethodGet, fixture.DVRList+"?"+keyQuery, headers, ""); a.StatusCode == http.StatusOK {
		for _, span := range fixture.Decode[struct{ Items []fixture.DVRSpan }](t, a).Items {
			listed = append(listed, span.Audience)
		}
	}
	if got := strings.Join(listed, " "); got != sees {
		t.Errorf("%s: got the spans %q, want %q", name, got, sees)
	}
	for _, audience := range audiences {
		span := p.spans[audience]
		middle := fixture.DVRRange(span.From.Add(2*time.Second), span.From.Add(4*time.Second)) + keyQuery
		urls := []string{fixture.DVRIndex + middle, fixture.DVRClip + middle}
		for _, file := range p.files[audience] {
			urls = append(urls, path.Join("/dvr/demo", keyElement, file))
		}
		for _, url := range urls {
			a := n.Do(t, http.MethodGet, url, headers, "")
			if got, want := a.StatusCode == http.StatusOK, strings.Contains(sees, audience); got != want || a.StatusCode >= http.StatusTooManyRequests {
				t.Errorf("%s: %.60s of the %s span: got %d, want success=%t", name, url, audience, a.StatusCode, want)
			}
			if control := a.Header.Get("Cache-Control"); control != "private, no-store" && (!isShared || audience != "public") {
				t.Errorf("%s: %.60s of the %s span has Cache-Control %q", name, url, audience, control)
			}
		}
		for _, file := range p.files[audience] {
			if guessed := strings.Replace(file, audience, "public", 1); guessed != file {
				if a := n.Do(t, http.MethodGet, path.Join("/dvr/demo", keyElement, guessed), headers, ""); a.StatusCode == http.StatusOK {
					t.Errorf("%s: got %s, which is %s", name, guessed, audience)
				}
			}
		}
	}
	time.Sleep(time.Second) // for the limit on failed requests
}

// keysOf returns the keys in the URLs that a token gets, for live HLS and for the past.
func (p *past) keysOf(token, query string) (live, stored string) {
	p.T.Helper()
	urls := fixture.Decode[map[string]any](p.T, p.Call("", http.MethodGet, "/v1/rooms/demo/hls"+query, token, ""))
	_, live, _ = strings.Cut(fmt.Sprint(urls["url"]), "?key=")
	_, stored, _ = strings.Cut(fmt.Sprint(urls["dvr_url"]), "?key=")
	return live, stored
}

// TestDVRAccess tries each caller and route on each audience's span, under each later setting.
func TestDVRAccess(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithDVR, fixture.WithKeys(t))
		p := storePast(t, nodes[0])
		p.Set(`{"public":false}`)
		mint := func(identity string, can ...auth.Grant) string {
			return fixture.Mint(t, fixture.ClaimsWith(identity, "demo", can...))
		}
		liveKey, recorderKey := p.keysOf(p.recorder, "?record=true")
		_, sharedKey := p.keysOf(p.recorder, "")
		_, viewerKey := p.keysOf("watch-key-1", "?record=true")
		// Each group sees the same.
		groups := [][]caller{
			{{}, {token: "record-key-1"}, {token: "other-room-key"}},
			{{token: "watch-key-1"}, {token: p.Guest("guest")}, {key: viewerKey}, {key: liveKey}, {key: sharedKey}},
			{{token: mint("chair", auth.Subscribe, auth.Moderate, auth.Admin)}},
			{{token: p.recorder}, {key: recorderKey}},
		}
		const all, unlocked = "locked private public", "private public"
		for _, c := range []struct {
			setting string
			sees    [4]string // the others, viewers, a moderator, recorders
		}{
			{`{"public":true}`, [4]string{"public", unlocked, unlocked, all}},
			{`{"locked":true}`, [4]string{"", "", unlocked, all}},
			{`{"locked":false,"waiting_room":true}`, [4]string{"", "", unlocked, all}},
			{`{"waiting_room":false,"public":false}`, [4]string{"", unlocked, unlocked, all}},
			{`{"public":true,"dvr":{"viewers":false}}`, [4]string{"", "", "", all}},
		} {
			p.Set(c.setting)
			awaitSettings(t, nodes)
			for i, group := range groups {
				for j, who := range group {
					p.want(fmt.Sprintf("%s: caller %d of group %d", c.setting, j, i), nodes[(i+j)%2], who, c.sees[i], c.sees[0] != "")
				}
			}
		}

		p.Set(`{"public":false,"dvr":{"viewers":true}}`)
		p.Node.Revoke(t, "all-admin-key", `{"identity":"producer"}`)
		p.want("a revoked token", nodes[0], caller{token: p.recorder}, "", false)
		p.want("a revoked key", nodes[0], caller{key: recorderKey}, "", false)
	})
}

func TestDVRURLOfAPublicRoomHidesRehearsals(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		p := storePast(t, fixture.Start(t, fixture.WithDVR, fixture.WithKeys(t)))
		for _, token := range []string{p.recorder, "watch-key-1"} {
			_, key := p.keysOf(token, "")
			p.want("by default", p.Node, caller{key: key}, "public", true)
		}
		_, key := p.keysOf(p.recorder, "?record=true")
		p.want("on request", p.Node, caller{key: key}, "locked private public", true)
	})
}

func awaitSettings(t *testing.T, nodes []fixture.Node) {
	t.Helper()
	for _, n := range nodes {
		gatewaytest.Eventually(t, n.Name()+" knows the change", func() bool { return n.RevisionOf("demo") == nodes[0].RevisionOf("demo") })
	}
}

// TestForeignPagesWithoutAuthentication gives record only to the callers that may use the control API.
func TestForeignPagesWithoutAuthentication(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR, func(c *gateway.Config) { c.Open = false })
		n.CreateRoom(t, "", `{"name":"demo","hls":true,"dvr":{}}`)
		fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo())
		time.Sleep(10 * time.Second)
		file, foreign := fixture.DVROpen(t, n, fixture.DVRIndex).Segments[0], []string{"Origin", "https://example.org"}
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", file), "Cache-Control", "private, no-store")
		fixture.HLSGet(t, n, "not-found", fixture.DVRIndex, foreign...)
		fixture.HLSGet(t, n, "not-found", file, foreign...)
		set(t, n, "", `{"dvr":{"viewers":true}}`)
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", fixture.DVRIndex, foreign...), "Cache-Control", "public, max-age=2")
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", file, foreign...), "Cache-Control", "public, max-age=3600")
	})
}
