package doctor_test

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// balanceOffers returns the URL of a proxy that sends the offers to new rooms to the nodes in turn.
func balanceOffers(t *testing.T, nodes []*gatewaytest.Node) string {
	t.Helper()
	var turn atomic.Int32
	var firstRoom atomic.Pointer[string]
	server := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		n := nodes[0]
		if room, isOffer := strings.CutPrefix(r.In.URL.Path, "/whip/"); isOffer && !firstRoom.CompareAndSwap(nil, &room) && room != *firstRoom.Load() {
			n = nodes[int(turn.Add(1))%len(nodes)]
		}
		target, _ := url.Parse(n.LocalURL())
		r.SetURL(target)
	}})
	t.Cleanup(server.Close)
	return server.URL
}

func TestNodesBehindABalancer(t *testing.T) {
	t.Parallel()
	nodes := gatewaytest.StartNodes(t, 5, func(c *gateway.Config) {
		if c.Node == "n3" || c.Node == "n4" {
			c.Advertise = []string{"127.0.0.1:9"} // nothing responds there
		}
	})
	gatewaytest.Eventually(t, "the first node knows the others", func() bool { return len(fixture.AsNode(nodes[0]).Registry().Members()) == len(nodes) })
	r := visit(t, doctor.Target{URL: balanceOffers(t, nodes[:4]), Patience: time.Second})
	expect(t, r, "session", doctor.OK, "by the node n1", "")
	expect(t, r, "nodes", doctor.OK, "n2 "+nodes[1].MediaAddr().String(), "")
	expect(t, r, "nodes", doctor.Fault, "n3 127.0.0.1:9", "open UDP port 9")
	expect(t, r, "nodes", doctor.Fault, "n4: it advertises 127.0.0.1:9, as n3 does", "its own address")
	expect(t, r, "nodes", doctor.Unjudged, "no offer reached n5", "the URL of each")
	for _, n := range nodes {
		expectNoLeftovers(t, n)
	}
}
