//go:build e2e && long && linux

package cluster_test

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// startLiveRooms starts rooms with one publisher each, and viewers, through the
// balancer.
func startLiveRooms(t *testing.T, c *gatewaytest.Cluster, rooms, viewers int) (all []harness.Audience, clients []*gatewaytest.OwnClient) {
	t.Helper()
	for i := range rooms {
		a := harness.Audience{Studio: gatewaytest.StartStudio(t, nil)}
		clients = append(clients, c.Publish(fmt.Sprintf("%s/whip/room%d", c.Balancer.URL, i), a.Studio))
		all = append(all, a)
		gatewaytest.Eventually(t, "the room is live", func() bool { // otherwise its viewers would wait for a Retry-After
			_, room, err := c.Ask(t.Context(), http.MethodGet, fmt.Sprintf("%s/v1/rooms/room%d", c.Balancer.URL, i), "")
			return err == nil && bytes.Contains(room, []byte(`"live":true`))
		})
	}
	for i := range viewers {
		p := c.Play(fmt.Sprintf("%s/whep/room%d", c.Balancer.URL, i%rooms))
		all[i%rooms].Seen = append(all[i%rooms].Seen, &p.Seen)
		clients = append(clients, p)
	}
	for _, a := range all {
		for _, seen := range a.Seen {
			harness.AwaitFrames(t, seen)
		}
	}
	return all, clients
}
