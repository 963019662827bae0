//go:build e2e

package api_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// pagedKeys reads a list to its end, each page from another node.
func pagedKeys(t *testing.T, nodes []fixture.Node, path string, limit int) (keys []string) {
	t.Helper()
	for i, cursor := 0, ""; ; i++ {
		var page struct {
			Items []struct{ Name, ID string }
			Next  string
		}
		nodes[i%len(nodes)].Get(t, fmt.Sprintf("%s?limit=%d&cursor=%s", path, limit, cursor), &page)
		for _, item := range page.Items {
			keys = append(keys, item.Name+item.ID)
		}
		cursor = page.Next
		if cursor == "" {
			return keys
		}
	}
}

func TestListPagesSpanNodes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2)
		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		want := []string{"a", "b", "c", "d", "r0003x", "z"} // exist on one node only
		for _, name := range want {
			nodes[0].Post(t, "/whip/"+name, "", sdp)
		}
		fixture.CreateNumberedRooms(t, nodes[0].Node, 0, 70)
		fixture.RequestOK(t, nodes[1].Node, "DELETE", "/v1/rooms/r0000", "")
		for i := 1; i < 70; i++ {
			want = append(want, fmt.Sprintf("r%04d", i))
		}
		slices.Sort(want)
		for _, n := range nodes {
			testwait.Eventually(t, "all rooms are listed", func() bool { return slices.Equal(pagedKeys(t, []fixture.Node{n}, "/v1/rooms", 200), want) })
		}
		for _, limit := range []int{1, 7} {
			if got := pagedKeys(t, nodes, "/v1/rooms", limit); !slices.Equal(got, want) {
				t.Errorf("limit %d: got %v, want %v", limit, got, want)
			}
		}

		for i := range 4 {
			nodes[0].Post(t, fmt.Sprint("/whip/s/", i), "", sdp)
		}
		want = pagedKeys(t, nodes, "/v1/rooms/s/sessions", 200)
		if got := pagedKeys(t, nodes, "/v1/rooms/s/sessions", 1); len(got) != 4 || !slices.Equal(got, want) {
			t.Errorf("sessions: got %v, want the four of %v", got, want)
		}
	})
}

func TestRoomPageSkipsHiddenRooms(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		keys := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(keys, []byte("publish-anywhere * publish\nadmin-of-one-room z admin\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) { c.AuthTokenFile, c.Open = keys, false })
		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		for _, name := range []string{"a", "b", "c", "d", "z"} {
			nodes[0].Post(t, "/whip/"+name, "publish-anywhere", sdp)
		}
		for _, n := range nodes {
			body := n.Do(t, "GET", "/v1/rooms?limit=1", fixture.BearerOf("admin-of-one-room"), "").Body
			if !strings.Contains(body, `"name":"z"`) || !strings.Contains(body, `"next":null`) {
				t.Errorf("got %s, want only room z", body)
			}
		}
	})
}

// cheapestRoomPage returns the least time and memory that a page took, which
// leaves out background work.
func cheapestRoomPage(t testing.TB, n *gatewaytest.Node, tries int) (time.Duration, uint64) {
	t.Helper()
	times, sizes := make([]time.Duration, tries), make([]uint64, tries)
	for i := range tries {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		start := time.Now()
		fixture.RequestOK(t, n, "GET", "/v1/rooms?limit=1", "")
		times[i] = time.Since(start)
		runtime.ReadMemStats(&after)
		sizes[i] = after.TotalAlloc - before.TotalAlloc
	}
	return slices.Min(times), slices.Min(sizes)
}

// Not parallel: it measures the allocations of the process.
func TestRoomPageAllocationsDoNotGrow(t *testing.T) {
	n := gatewaytest.Start(t)
	fixture.CreateNumberedRooms(t, n, 0, 20)
	_, few := cheapestRoomPage(t, n, 20)
	fixture.CreateNumberedRooms(t, n, 20, 200)
	if _, many := cheapestRoomPage(t, n, 20); many > few*3/2 {
		t.Errorf("got %d bytes for a page of 200 rooms, want about the %d of 20 rooms", many, few)
	}
}

// BenchmarkRoomPage times a page at 5,000 rooms, and fails if it takes more than
// twice as long as at 500.
func BenchmarkRoomPage(b *testing.B) {
	for _, count := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", count), func(b *testing.B) {
			var n *gatewaytest.Node
			if count == 1 {
				n = gatewaytest.Start(b)
			} else {
				n = gatewaytest.StartNodes(b, count)[0]
			}
			fixture.CreateNumberedRooms(b, n, 0, 500)
			few, _ := cheapestRoomPage(b, n, 300)
			fixture.CreateNumberedRooms(b, n, 500, 5000)
			many, _ := cheapestRoomPage(b, n, 300)
			for b.Loop() {
				fixture.RequestOK(b, n, "GET", "/v1/rooms?limit=1", "")
			}
			b.ReportMetric(float64(many)/float64(few), "time-ratio")
			if many > 2*few {
				b.Errorf("got %v at 5,000 rooms, want at most twice the %v at 500", many, few)
			}
		})
	}
}
