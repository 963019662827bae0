//go:build e2e && long

package conformance_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/conformance"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// TestNode runs the whole suite against a Sluice node.
func TestNode(t *testing.T) {
	checkNode(t, targetOf(gatewaytest.Start(t)))
}

func TestOneRoom(t *testing.T) {
	t.Parallel()
	checkOneRoom(t)
}

// checkOneRoom runs the suite against a node that exposes a single room, and returns how long it took.
func checkOneRoom(t *testing.T) time.Duration {
	t.Helper()
	n := gatewaytest.Start(t)
	node, err := url.Parse(n.URL())
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(node)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := r.URL.Path; strings.HasPrefix(p, "/wh") && p != "/whip/only" && p != "/whep/only" {
			http.NotFound(w, r)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	start := time.Now()
	report, err := conformance.Run(t.Context(), conformance.Target{WHIP: front.URL + "/whip/only", WHEP: front.URL + "/whep/only"})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range report.Results {
		if r.Result == conformance.Fail && r.Level.Binding() {
			t.Errorf("%s (%s): %s: %s", r.ID, r.Level, r.What, r.Detail)
		}
	}
	return time.Since(start)
}

func TestLimitedServersTimed(t *testing.T) {
	checkLimitedServers(t, func(c conformance.Check) bool { return !c.Patient })
}
