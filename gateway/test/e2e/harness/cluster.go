//go:build e2e && linux

package harness

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// The cluster acceptance tests run several node processes. Each logs its figures on a
// line that starts with its number, such as A1. Frames are counted as they arrive or as
// a browser decodes them.

// AwaitFrames waits until a viewer sees frames.
func AwaitFrames(t *testing.T, seen *gatewaytest.Reel) {
	t.Helper()
	for limit := time.Now().Add(JoinLimit); seen.Last() < 0; Pause(t, 10*time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatal("no frames")
		}
	}
}

// Audience is the viewers of one studio.
type Audience struct {
	Studio *gatewaytest.Studio
	Seen   []*gatewaytest.Reel
}

// Broadcast is a live room with one publisher and one viewer, both using our client.
type Broadcast struct {
	Audience
	Room              string
	Publisher, Viewer *gatewaytest.OwnClient
}

// Stop ends the viewer, the publisher and their source.
func (b Broadcast) Stop() {
	b.Viewer.Stop()
	b.Publisher.Stop()
	b.Studio.Stop()
}

// ClaimRoomOn claims rooms through n until n becomes the owner of one, and returns its
// name.
func ClaimRoomOn(t *testing.T, c *gatewaytest.Cluster, n *gatewaytest.Member, name string) string {
	t.Helper()
	var room string
	claims := 0
	gatewaytest.Eventually(t, n.Name+" gets a room", func() bool {
		room = fmt.Sprintf("%s-%d", name, claims)
		claims++
		status, owner, err := c.Claim(t.Context(), n.URL, room)
		switch {
		case status == http.StatusServiceUnavailable: // the node is busy, or there is an election
			return false
		case err != nil || status != http.StatusCreated:
			t.Fatalf("claim at %s: %d, %v", n.Name, status, err)
		}
		return owner == n.Name
	})
	return room
}

// StartBroadcast starts a broadcast in a room that n owns.
func StartBroadcast(t *testing.T, c *gatewaytest.Cluster, n *gatewaytest.Member, name string) Broadcast {
	t.Helper()
	b := Broadcast{Studio: gatewaytest.StartStudio(t, nil), Room: ClaimRoomOn(t, c, n, name)}
	b.Publisher = c.Publish(c.Balancer.URL+"/whip/"+b.Room, b.Studio)
	b.Viewer = c.Play(c.Balancer.URL + "/whep/" + b.Room)
	b.Seen = append(b.Seen, &b.Viewer.Seen)
	AwaitFrames(t, &b.Viewer.Seen)
	b.AwaitRecovery(t, time.Now().Add(time.Second)) // a new viewer may skip frames before its second keyframe
	return b
}

// AwaitRecovery waits until the viewer receives frames sent after the given time, and
// returns how long that took.
func (b Broadcast) AwaitRecovery(t *testing.T, after time.Time) time.Duration {
	t.Helper()
	const margin = 200 * time.Millisecond // for frames in flight
	for waitStart := time.Now(); time.Since(waitStart) < JoinLimit; {
		if d, ok := b.Viewer.Seen.Back(&b.Studio.Sent, after.Add(margin)); ok {
			return d + margin
		}
		Pause(t, 10*time.Millisecond)
	}
	t.Fatalf("no frames again: publisher %v, viewer %v", b.Publisher.Steps(), b.Viewer.Steps())
	return 0
}

// OtherNodes returns all nodes except one.
func OtherNodes(c *gatewaytest.Cluster, except *gatewaytest.Member) (list []*gatewaytest.Member) {
	for _, n := range c.Nodes {
		if n != except {
			list = append(list, n)
		}
	}
	return list
}

// CallCluster repeats a request until it gets the status, and decodes the response.
func CallCluster[T any](t *testing.T, c *gatewaytest.Cluster, status int, method, url string) (v T) {
	t.Helper()
	gatewaytest.Eventually(t, method+" "+url+" has the expected status", func() bool {
		got, body, err := c.Ask(t.Context(), method, url, "")
		return err == nil && got == status && json.Unmarshal(body, &v) == nil
	})
	return v
}
