//go:build e2e && long && linux

package encoders_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// startOwner starts a cluster of one node, which takes RTMP. Nodes that join serve their own viewers.
func startOwner(t *testing.T) *gatewaytest.Cluster {
	t.Helper()
	return gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{
		Nodes: 1, Flags: []string{"--rtmp", ":1935", "--relay", "always", "--ffmpeg", gatewaytest.FFmpegs(t)[0]},
	})
}

func addEdge(c *gatewaytest.Cluster, program string) *gatewaytest.Member {
	edge := c.Add()
	edge.Program = program
	edge.Start()
	edge.WaitReady(harness.JoinLimit)
	return edge
}

// sendToOwner sends a clip to a new room of the first node, and waits until it has audio.
func sendToOwner(t *testing.T, c *gatewaytest.Cluster, name, clip string) (room string, stop func()) {
	t.Helper()
	owner, err := url.Parse(c.Nodes[0].URL)
	if err != nil {
		t.Fatal(err)
	}
	room = harness.ClaimRoomOn(t, c, c.Nodes[0], name)
	stop = sendClip(t, clip, "rtmp://"+owner.Hostname()+":1935/"+room)
	fixture.WaitLive(t, c.Nodes[0].URL, room)
	testwait.Eventually(t, "the room has audio", func() bool { return strings.Contains(publications(t, c, room), `"kind":"audio","codec":"opus"`) })
	return room, stop
}

func publications(t *testing.T, c *gatewaytest.Cluster, room string) string {
	t.Helper()
	return harness.FetchText(t, c.Nodes[0].URL+"/v1/rooms/"+room+"/publications")
}

// An edge of the third release knows no original. A stream that began before it joined has one, and
// converts it for the edge. A later stream has none.
func TestE2EOlderEdgeHasSound(t *testing.T) {
	release, clip := harness.BuildRelease(t, harness.ThirdRelease), encodeShow(t, 90, "-s 64x36")
	browser, c := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), startOwner(t)
	earlier, _ := sendToOwner(t, c, "earlier", clip)
	edge := addEdge(c, release)
	later, _ := sendToOwner(t, c, "later", clip)
	if got := publications(t, c, earlier); !strings.Contains(got, `"converting":false`) {
		t.Errorf("the earlier stream: got %s, want an original that is not being converted", got)
	}
	if got := publications(t, c, later); strings.Contains(got, `"original"`) {
		t.Errorf("the later stream: got %s, want no original", got)
	}
	for _, room := range []string{earlier, later} {
		page := harness.PlayMarks(browser, edge.URL, room)
		t.Logf("%s: beeps %v after their flashes", room, harness.AwaitMarkOffsets(t, page, time.Now(), 3))
		harness.CheckNoPageErrors(t, page)
	}
	if got, err := edge.Metric(t.Context(), "sluice_sessions", "viewer"); err != nil || got != 2 {
		t.Errorf("got %v viewers on the edge and %v, want 2", got, err)
	}
}
