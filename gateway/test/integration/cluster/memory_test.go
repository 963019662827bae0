package cluster_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// Otherwise a tenant would be as many callers on an edge as it has rooms.
func TestEdgeChargesRelayedMediaToItsPublisher(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c, codec := startBalancedCluster(t, 3, fixture.WithRelayAlways), fixture.CodecNamed(t, "VP8")
		c.publish(0, "room", codec)
		fixture.AwaitRegionRoom(t, c.nodes)
		awaitPlaying(t, playPlainly(t, c.nodes[1].LocalURL()+"/whep/room", codec))
		payerOn := func(node int) string {
			output := c.nodes[node].Memory().OpenRoom("room", memory.HLS) // counts for the room's publisher
			defer output.Close()
			return output.Owner().Payer()
		}
		if got, want := payerOn(1), payerOn(0); got != want || got == payerOn(2) {
			t.Errorf("the edge charges %q, want %q as on the owner", got, want)
		}
	})
}

func TestOwnerChargesTheChatHistory(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startBalancedCluster(t, 3)
		c.claim(0, "room")
		const size = 16_000
		c.nodes[1].DoJSON(t, "POST", "/v1/rooms/room/messages", "", `{"kind":"large","body":"`+strings.Repeat("x", size)+`"}`)
		if got := c.nodes[0].Memory().Usage(0).Bytes["events"]; got < 2*size {
			t.Errorf("got a charge of %d bytes, want %d for the log and for the history", got, size)
		}
	})
}
