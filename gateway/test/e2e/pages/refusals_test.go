//go:build e2e && linux

package pages_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// proxiedShow is a node with adminKeys and signed tokens behind a faultyProxy. ffmpeg publishes to its room "show".
type proxiedShow struct {
	adminPage
	proxy   *faultyProxy
	browser *gatewaytest.Browser
	node    *gatewaytest.Node
}

// openProxiedShow creates the room with the given JSON fields. Its tab is on a page without scripts.
func openProxiedShow(t *testing.T, fields string, options ...func(*gateway.Config)) proxiedShow {
	t.Helper()
	n := startAdminNode(t, append(options, fixture.WithKeys(t), fixture.WithRecording, func(c *gateway.Config) { c.Adapt = "off" })...)
	s := proxiedShow{t: t, node: n, proxy: startProxy(t, n.URL()), browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	s.adminPage = s.tab("/healthz")
	owner := harness.KeyedShow{URL: n.URL()}
	owner.Call(t, "POST", "/v1/rooms", `{"name":"show",`+fields+`}`)
	owner.Publish(t, "show", "owner-key", 160)
	return s
}

// tab opens a page through the proxy.
func (s proxiedShow) tab(path string) adminPage {
	return adminPage{harness.KeyedShow{Browser: s.browser}.Open(s.proxy.URL + path), s.t}
}

// call sends a request with owner-key, past the proxy.
func (s proxiedShow) call(method, path, body string) (fields struct{ ID, Token, Secret string }) {
	s.t.Helper()
	return harness.KeyedShow{URL: s.node.URL()}.Call(s.t, method, path, body)
}

func TestE2EPlayerNamesEachRefusal(t *testing.T) {
	s := openProxiedShow(t, `"password":"l’été à Paris","guests":["subscribe"]`)
	s.Visit("/play/show")
	s.WaitText("#notice-title", "a password is needed")
	expired := fixture.Sign(t, fixture.ClaimsFor("subscribe", "rooms", []string{"show"}, "exp", time.Now().Add(-time.Hour).Unix()))
	for _, step := range [][2]string{
		{"it’s wrong", "Wrong password"},
		{expired, "has expired"},
		{"пароль", "Wrong password"},
	} {
		s.SubmitToken(step[0])
		s.WaitText("#notice-title", step[1])
	}
	s.NavigateBy(`location.reload()`)
	s.WaitText("#token-form", "")
	s.call("PATCH", "/v1/rooms/show", `{"locked":true}`)
	s.SubmitToken("l’été à Paris")
	s.WaitText("#notice-title", "The room is locked.")
	s.call("PATCH", "/v1/rooms/show", `{"locked":false}`)
	s.Click("#again")
	s.Until(harness.IsPlaying)
}

func TestE2EPlayerOffersAfterFewRequests(t *testing.T) {
	s := openProxiedShow(t, `"public":true`)
	harness.FetchText(t, s.node.URL()+"/play/show") // the node joins the scripts only once
	s.proxy.beforeEach(func() { time.Sleep(100 * time.Millisecond) })
	s.proxy.take()
	s.Visit("/play/show")
	s.Until(harness.IsPlaying)
	requests := s.proxy.take()
	before := requests[:slices.Index(requests, "POST /whep/show")]
	if len(before) > 12 {
		t.Errorf("got %d requests before the offer, want at most 12:\n%s", len(before), strings.Join(before, "\n"))
	}
	t.Logf("the offer follows %d requests, at %.0f ms", len(before), s.Number(`performance.getEntriesByType('resource').find((e) => e.name.includes('/whep/')).startTime`))
}
