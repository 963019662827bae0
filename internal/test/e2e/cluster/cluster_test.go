//go:build e2e && linux

package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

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
func summarizePlayback(t *testing.T, from, to time.Time, all ...harness.Audience) (sum playbackSummary) {
	t.Helper()
	for i, a := range all {
		for k, seen := range a.Seen {
			w := seen.Compare(&a.Studio.Sent, from, to)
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

// reclaimRoom claims a room through at until a node other than lost owns it, and
// returns how long that took.
func reclaimRoom(t *testing.T, c *gatewaytest.Cluster, at *gatewaytest.Member, room, lost string) time.Duration {
	t.Helper()
	startTime := time.Now()
	var lastResult string
	for time.Since(startTime) < harness.JoinLimit {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		status, owner, err := c.Claim(ctx, at.URL, room)
		cancel()
		if status == http.StatusCreated && owner != lost {
			return time.Since(startTime)
		}
		lastResult = fmt.Sprint(status, owner, err)
		harness.Pause(t, 20*time.Millisecond)
	}
	t.Fatalf("%s cannot be claimed: %s", room, lastResult)
	return 0
}
