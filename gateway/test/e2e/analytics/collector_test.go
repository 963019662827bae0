//go:build e2e && long && linux

package analytics_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func awaitLiveRoom(t *testing.T, n fixture.Node) {
	t.Helper()
	testwait.Eventually(t, "the room is live", func() bool { return n.IsLive("demo") })
}

func TestE2ECollectorCountsMovedPagesOnce(t *testing.T) {
	nodes, tap := fixture.StartTappedNodes(t, 2)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	b.Open(nodes[0].URL()+"/publish/demo?auto=1&codec=vp8", gatewaytest.PageOptions{})
	awaitLiveRoom(t, nodes[0])
	b.Open(nodes[0].URL()+"/play/demo", gatewaytest.PageOptions{}).WaitFrames(30, harness.UIHangGuard)
	<-nodes[0].Drain(time.Minute)
	tap.WantOneMove(t, 2, false)
	if e := tap.Of(schema.SessionStarted)[0]; e.Client != "chrome" || e.Device != "desktop" {
		t.Errorf("got %+v, want Chrome on a desktop", e)
	}
}

func TestE2ECollectorCountsAClosedEncoderOnce(t *testing.T) {
	nodes, tap := fixture.StartTappedNodes(t, 2)
	obs, err := gatewaytest.StartOBS(t.Context(), gatewaytest.OBSOptions{URL: nodes[0].URL() + "/whip/demo", Video: gatewaytest.FakeH264(30, 2000)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = obs.Stop() }()
	awaitLiveRoom(t, nodes[0])
	<-nodes[0].Drain(6 * time.Second)
	tap.WantOneMove(t, 1, true)
}

// TestE2ECollectorReportsDirectPaths runs a call whose participants enter through two nodes.
func TestE2ECollectorReportsDirectPaths(t *testing.T) {
	nodes, tap := fixture.StartTappedNodes(t, 2, func(c *gateway.Config) { c.AnalyticsIdentities = "plain" })
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for i, name := range []string{"ann", "bob"} {
		c := &harness.DirectCall{T: t, Node: &gatewaytest.Binary{URL: nodes[i].URL()}, Client: nodes[i].Client}
		if i == 0 {
			c.Request("POST", "/v1/rooms", `{"name":"duo","direct":"auto"}`, nil)
		}
		c.Join(b, name, harness.PeerCamera)
	}
	var got []string
	for _, e := range tap.Await(t, schema.PathChanged, 2)[:2] {
		got = append(got, strings.Join([]string{e.Identity, e.Publication, e.Before, e.After, e.Cause}, " "))
	}
	want := []string{"ann bob gateway direct connected", "bob ann gateway direct connected"}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
