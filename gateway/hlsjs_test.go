package gateway_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/web"
)

func TestViewersContactOnlyTheNode(t *testing.T) {
	t.Parallel()
	const altered = "window.altered = true;"
	var fetched atomic.Bool
	host := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fetched.Store(true)
		_, _ = io.WriteString(w, altered)
	}))
	t.Cleanup(host.Close)
	n := fixture.Start(t, func(c *gateway.Config) { c.HLSJSURL = host.URL + "/hls.min.js" })
	for _, path := range []string{"/play/show", "/embed/show", "/client/v1/player.js"} {
		if a := n.Do(t, "GET", path, nil, ""); strings.Contains(a.Header.Get("Content-Security-Policy")+a.Body, host.URL) {
			t.Errorf("%s names the host of hls.js", path)
		}
	}
	if fetched.Load() {
		t.Error("hls.js was fetched before a player needed it")
	}
	if a := n.Do(t, "GET", "/assets/hls.min.js", nil, ""); strings.Contains(a.Body, altered) {
		t.Error("the node serves a file with another hash")
	}
	if got, want := fetched.Load(), !web.EmbedsHLSJS(); got != want {
		t.Errorf("got fetched=%t, want %t", got, want)
	}
}
