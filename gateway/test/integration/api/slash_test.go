//go:build e2e

package api_test

import (
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestTrailingSlashOnEveryRoute(t *testing.T) {
	t.Parallel()
	n := startUnchecked(t, fixture.WithTokens(t), func(c *gateway.Config) {
		c.Aliases, c.TrustedProxies = []string{"mediamtx", "broadcast-box"}, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	})
	for i, route := range append(n.Routes(), "POST /demo/whip", "POST /demo/whep", "POST /api/whip", "POST /api/whep") {
		method, path, _ := strings.Cut(route, " ")
		if path == "/" {
			continue
		}
		path = strings.Replace(fixture.RouteParam.ReplaceAllString(path, "none"), "*path", "style.css", 1)
		from := fixture.ForwardedFor(i) // one address would exceed its limit on failures
		want, got := n.Do(t, method, path, from, ""), n.Do(t, method, path+"/", from, "")
		if isDestructive := method == "DELETE" && strings.HasPrefix(path, "/v1/") || method == "POST" && strings.HasSuffix(path, "/end"); isDestructive {
			if got.StatusCode != http.StatusBadRequest {
				t.Errorf("%s/: got %d %.100s, want 400", route, got.StatusCode, got.Body)
			}
		} else if got.StatusCode != want.StatusCode || method != "HEAD" && fixture.ProblemName(t, got) != fixture.ProblemName(t, want) {
			t.Errorf("%s/: got %d %.100s, want %d", route, got.StatusCode, got.Body, want.StatusCode)
		}
	}
	for _, path := range []string{
		"//", "/whip/", "/whip//demo", "/whip//demo/", "/whip/demo//", "/whip/demo%2F", "/whip/a%2Fb/", "/demo/whip//", "/v1/rooms//", "/assets/",
	} {
		if a := n.Do(t, "GET", path, nil, ""); a.StatusCode != http.StatusNotFound {
			t.Errorf("%s: got %d, want 404", path, a.StatusCode)
		}
	}
	for _, path := range []string{"/healthz/", "/readyz/", "/metrics/", "/debug/pprof/"} {
		if status, _ := fixture.Get(t, n.Client, n.AdminURL()+path); status != http.StatusOK {
			t.Errorf("admin %s: got %d, want 200", path, status)
		}
	}
}

func TestTrailingSlashThroughAnotherNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := gatewaytest.StartNodes(t, 2)
		first, second := fixture.AsNode(nodes[0]), fixture.AsNode(nodes[1])
		session, _ := first.Post(t, "/whip/demo/", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		for _, n := range []fixture.Node{first, second} { // one of them is not the owner
			n.Join(t, "demo", "", `{"identity":"ann"}`)
			for _, tc := range []struct {
				method, path, body string
				status             int
			}{
				{"POST", "/v1/rooms/demo/messages/", `{"text":"hello"}`, 201},
				{"GET", "/v1/rooms/demo/publications/", "", 200},
				{"GET", "/v1/rooms/demo/publications//", "", 404},
				{"GET", session + "/status/", "", 200},
			} {
				if a := n.Do(t, tc.method, tc.path, []string{"Content-Type", formType}, tc.body); a.StatusCode != tc.status {
					t.Errorf("%s, %+v: got %d %s", n.Name(), tc, a.StatusCode, a.Body)
				}
			}
		}
	})
}

func TestPagesWithTrailingSlashFindTheirAssets(t *testing.T) {
	t.Parallel()
	n := startUnchecked(t)
	reference := regexp.MustCompile(`(?:href|src)="([./]*assets/[^"]+)"`)
	for _, page := range []string{"/", "/admin/", "/play/", "/play/demo/", "/embed/demo/", "/publish/demo/", "/meet/demo/", "/recordings/demo/?a=/"} {
		matches := reference.FindAllStringSubmatch(n.Do(t, "GET", page, nil, "").Body, -1)
		if len(matches) == 0 {
			t.Errorf("%s refers to no asset", page)
		}
		base, err := url.Parse("/prefix" + page) // as a reverse proxy may add
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range matches {
			path, ok := strings.CutPrefix(base.ResolveReference(&url.URL{Path: match[1]}).Path, "/prefix")
			if !ok || n.Do(t, "HEAD", path, nil, "").StatusCode != http.StatusOK {
				t.Errorf("%s: %s resolves to %s, which is not served", page, match[1], path)
			}
		}
	}
}
