//go:build e2e

package cluster_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// The viewer is on the room's next owner, so only the encoder keeps the draining node.
func TestDrainWaitsForEncoders(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(*testing.T, fixture.Node) (hasEnded func() bool){
		"SIGTERM": func(_ *testing.T, n fixture.Node) func() bool { return stopInBackground(n) },
		"API": func(t *testing.T, n fixture.Node) func() bool {
			t.Helper()
			if resp := n.Do(t, "POST", "/v1/nodes/self/drain", fixture.AsJSON, `{}`); resp.StatusCode != http.StatusAccepted {
				t.Fatalf("got %d %s, want 202", resp.StatusCode, resp.Body)
			}
			return func() bool { return drainStatusOf(t, n).Phase == "drained" }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				nodes := fixture.StartNodes(t, 2, waitingForEncoders(2*time.Minute), func(c *gateway.Config) { c.Relay = "always" })
				old, next := nodes[0], nodes[1]
				encoder := startEncoder(t, old)
				viewer, last := gatewaytest.View(t, next.URL(), "room", fixture.CodecNamed(t, "VP8")), -1
				fixture.FollowFrames(t, viewer, &last, 1)
				hasEnded := begin(t, old)
				awaitMove(t, old, next)
				fixture.FollowFrames(t, viewer, &last, len(viewer.Frames)+beyondEncoderGrace)
				if got := drainStatusOf(t, old); got.Sessions != 1 || got.Encoders != 1 || hasEnded() {
					t.Errorf("got %+v, want a drain that waits for one encoder", got)
				}
				encoder.Close(t)
				testwait.Eventually(t, "the drain ends with the encoder", hasEnded)
			})
		})
	}
}
