//go:build e2e && long && linux

package cluster_test

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/whep"
)

const (
	drainDeadline = 30 * time.Second
	// stopGuard is the hang guard for a node that drains before it exits.
	stopGuard = drainDeadline + harness.JoinLimit
)

var drainFlags = []string{"--drain-deadline", drainDeadline.String()}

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
	harness.AwaitFlow(t, all...)
	harness.AwaitFlow(t, all...) // the first frame may have been the cached keyframe
	return all, clients
}

// restart stops a node, which drains it, and starts it again.
func restart(n *gatewaytest.Member) {
	n.Stop(stopGuard)
	n.Start()
	n.WaitReady(harness.JoinLimit)
}

// wantAllFrames checks that no viewer has missed a frame.
func wantAllFrames(t *testing.T, machine *realtime.Machine, what string, w harness.PlaybackSummary) {
	t.Helper()
	t.Logf("%s: %v", what, w)
	if w.Missing > 0 || w.Frames == 0 {
		machine.Errorf("%s: %d of %d frames are missing", what, w.Missing, w.Frames)
	}
}

// wantDecodableFrames is wantAllFrames while publishers move. A publisher's new session takes
// over at a keyframe, and on a busy machine that overtakes frames which are still being relayed.
func wantDecodableFrames(t *testing.T, machine *realtime.Machine, what string, w harness.PlaybackSummary) {
	t.Helper()
	t.Logf("%s: %v", what, w)
	if lost := w.Missing - w.BeforeKeyframe; lost > 0 || w.Frames == 0 {
		machine.Errorf("%s: %d of %d frames are missing, apart from those before a keyframe", what, lost, w.Frames)
	}
}

// wantMoved checks that each client has moved, and has lost no session.
func wantMoved(machine *realtime.Machine, clients []*gatewaytest.OwnClient) {
	for _, client := range clients {
		if client.Count(string(whep.Lost)) > 0 || client.Count(string(whep.Moved)) == 0 {
			machine.Errorf("got the steps %v, want a move and no lost session", client.Steps())
		}
	}
}
