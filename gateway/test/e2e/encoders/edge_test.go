//go:build e2e && long && linux

package encoders_test

import (
	"net/url"
	"strings"
	"testing"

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
