//go:build e2e && linux

package gateway_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// The cluster acceptance tests run several node processes. Each logs its figures on a
// line that starts with its number, such as A1. Frames are counted as they arrive or as
// a browser decodes them.

// awaitFrames waits until a viewer sees frames.
func awaitFrames(t *testing.T, seen *gatewaytest.Reel) {
	t.Helper()
	for limit := time.Now().Add(joinLimit); seen.Last() < 0; pause(t, 10*time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatal("no frames")
		}
	}
}

// audience is the viewers of one studio.
type audience struct {
	studio *gatewaytest.Studio
	seen   []*gatewaytest.Reel
}

// playbackSummary sums up what several viewers received. pause is the longest of any
// viewer.
type playbackSummary struct {
	viewers, frames, missing int
	pause                    time.Duration
	pauseAt                  time.Time
	pauses                   []time.Duration // of all viewers, sorted
}

func (w playbackSummary) String() string {
	return fmt.Sprintf("%d viewers, %d frames, %d missing, longest pause %v, median %v",
		w.viewers, w.frames, w.missing, w.pause.Round(time.Millisecond), w.pauses[len(w.pauses)/2].Round(time.Millisecond))
}

// summarizePlayback compares the frames that the viewers received between from and to
// with those sent.
func summarizePlayback(t *testing.T, from, to time.Time, all ...audience) (sum playbackSummary) {
	t.Helper()
	for i, a := range all {
		for k, seen := range a.seen {
			w := seen.Compare(&a.studio.Sent, from, to)
			sum.viewers++
			sum.frames += w.Frames
			sum.missing += len(w.Missing)
			sum.pauses = append(sum.pauses, w.Pause)
			if w.Pause > sum.pause {
				sum.pause, sum.pauseAt = w.Pause, w.PauseAt
			}
			if len(w.Missing) > 0 {
				t.Logf("viewer %d of room %d: %d frames missing, the first of them %v", k, i, len(w.Missing), w.Missing[:min(5, len(w.Missing))])
			}
		}
	}
	slices.Sort(sum.pauses)
	return sum
}

// percentile returns the p-th percentile of d, which need not be sorted.
func percentile(d []time.Duration, p int) time.Duration {
	sorted := slices.Sorted(slices.Values(d))
	return sorted[min(len(sorted)-1, len(sorted)*p/100)].Round(100 * time.Microsecond)
}

// settleTime is how long the tests let media settle before and after a fault.
const settleTime = time.Second

// startLiveRooms starts rooms with one publisher each, and viewers, through the
// balancer.
func startLiveRooms(t *testing.T, c *gatewaytest.Cluster, rooms, viewers int) (all []audience, clients []*gatewaytest.OwnClient) {
	t.Helper()
	for i := range rooms {
		a := audience{studio: gatewaytest.StartStudio(t, nil)}
		clients = append(clients, c.Publish(fmt.Sprintf("%s/whip/room%d", c.Balancer.URL, i), a.studio))
		all = append(all, a)
		gatewaytest.Eventually(t, "the room is live", func() bool { // otherwise its viewers would wait for a Retry-After
			_, room, err := c.Ask(t.Context(), http.MethodGet, fmt.Sprintf("%s/v1/rooms/room%d", c.Balancer.URL, i), "")
			return err == nil && bytes.Contains(room, []byte(`"live":true`))
		})
	}
	for i := range viewers {
		p := c.Play(fmt.Sprintf("%s/whep/room%d", c.Balancer.URL, i%rooms))
		all[i%rooms].seen = append(all[i%rooms].seen, &p.Seen)
		clients = append(clients, p)
	}
	for _, a := range all {
		for _, seen := range a.seen {
			awaitFrames(t, seen)
		}
	}
	return all, clients
}

// broadcast is a live room with one publisher and one viewer, both using our client.
type broadcast struct {
	audience
	room              string
	publisher, viewer *gatewaytest.OwnClient
}

func (b broadcast) stop() {
	b.viewer.Stop()
	b.publisher.Stop()
	b.studio.Stop()
}

// claimRoomOn claims rooms through n until n becomes the owner of one, and returns its
// name.
func claimRoomOn(t *testing.T, c *gatewaytest.Cluster, n *gatewaytest.Member, name string) string {
	t.Helper()
	for i := range 50 {
		room := fmt.Sprintf("%s-%d", name, i)
		status, owner, err := c.Claim(t.Context(), n.URL, room)
		if err != nil || status != http.StatusCreated {
			t.Fatalf("claim at %s: %d, %v", n.Name, status, err)
		}
		if owner == n.Name {
			return room
		}
	}
	t.Fatalf("%s gets no room", n.Name)
	return ""
}

// startBroadcast starts a broadcast in a room that n owns.
func startBroadcast(t *testing.T, c *gatewaytest.Cluster, n *gatewaytest.Member, name string) broadcast {
	t.Helper()
	b := broadcast{audience: audience{studio: gatewaytest.StartStudio(t, nil)}, room: claimRoomOn(t, c, n, name)}
	b.publisher = c.Publish(c.Balancer.URL+"/whip/"+b.room, b.studio)
	b.viewer = c.Play(c.Balancer.URL + "/whep/" + b.room)
	b.seen = append(b.seen, &b.viewer.Seen)
	awaitFrames(t, &b.viewer.Seen)
	return b
}

// awaitRecovery waits until the viewer receives frames sent after the given time, and
// returns how long that took.
func (b broadcast) awaitRecovery(t *testing.T, after time.Time) time.Duration {
	t.Helper()
	const margin = 200 * time.Millisecond // for frames in flight
	for waitStart := time.Now(); time.Since(waitStart) < joinLimit; {
		if d, ok := b.viewer.Seen.Back(&b.studio.Sent, after.Add(margin)); ok {
			return d + margin
		}
		pause(t, 10*time.Millisecond)
	}
	t.Fatalf("no frames again: publisher %v, viewer %v", b.publisher.Steps(), b.viewer.Steps())
	return 0
}

// otherNodes returns all nodes except one.
func otherNodes(c *gatewaytest.Cluster, except *gatewaytest.Member) (list []*gatewaytest.Member) {
	for _, n := range c.Nodes {
		if n != except {
			list = append(list, n)
		}
	}
	return list
}

// reclaimRoom claims a room through at until a node other than lost owns it, and
// returns how long that took.
func reclaimRoom(t *testing.T, c *gatewaytest.Cluster, at *gatewaytest.Member, room, lost string) time.Duration {
	t.Helper()
	startTime := time.Now()
	var lastResult string
	for time.Since(startTime) < joinLimit {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		status, owner, err := c.Claim(ctx, at.URL, room)
		cancel()
		if status == http.StatusCreated && owner != lost {
			return time.Since(startTime)
		}
		lastResult = fmt.Sprint(status, owner, err)
		pause(t, 20*time.Millisecond)
	}
	t.Fatalf("%s cannot be claimed: %s", room, lastResult)
	return 0
}
