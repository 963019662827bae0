//go:build e2e && long && linux

package changes_test

import (
	"fmt"
	"math"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// footprint is the resource usage of a node without clients.
type footprint struct {
	goroutines, files float64
	heap, rss         float64 // bytes; the heap is measured after a collection
}

// TestE2ESoakChurn connects and disconnects publishers and viewers in three ways: DELETE,
// close_notify, and both. The node's footprint must return to its earlier size.
func TestE2ESoakChurn(t *testing.T) {
	warmUp, rounds := 100, 1000
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	churn(t, node, warmUp, 0)
	before := idleFootprint(t, node)
	startTime := time.Now()
	churn(t, node, rounds, warmUp)
	took := time.Since(startTime)
	after := idleFootprint(t, node)
	t.Logf("%d rounds in %v: goroutines %v -> %v, files %v -> %v, heap %.0f -> %.0f KiB, RSS %.0f -> %.0f KiB", rounds, took.Round(time.Second),
		before.goroutines, after.goroutines, before.files, after.files, before.heap/1024, after.heap/1024, before.rss/1024, after.rss/1024)
	if after.goroutines > before.goroutines {
		t.Errorf("goroutines grew from %v to %v:\n%s", before.goroutines, after.goroutines, goroutineProfile(t, node))
	}
	if after.files > before.files {
		t.Errorf("open files grew from %v to %v", before.files, after.files)
	}
	if after.heap > 1.05*before.heap {
		t.Errorf("the live heap grew from %.0f to %.0f bytes, more than 5 %%", before.heap, after.heap)
	}
	if after.rss > 1.2*before.rss {
		t.Errorf("RSS grew from %.0f to %.0f bytes, more than 20 %%", before.rss, after.rss)
	}
}

// churn runs rounds of one publisher and one viewer each, a few at a time.
func churn(t *testing.T, node *gatewaytest.Binary, rounds, from int) {
	t.Helper()
	const workers = 5
	t.Run(fmt.Sprintf("%d rounds", rounds), func(t *testing.T) {
		for worker := range workers {
			t.Run(fmt.Sprintf("worker %d", worker), func(t *testing.T) {
				t.Parallel()
				for n := from + worker; n < from+rounds; n += workers {
					churnOnce(t, node, n)
				}
			})
		}
	})
}

func churnOnce(t *testing.T, node *gatewaytest.Binary, n int) {
	t.Helper()
	room := fmt.Sprintf("churn-%d", n)
	vp8, opus := fixture.CodecNamed(t, "VP8"), fixture.CodecNamed(t, "opus")
	p := gatewaytest.Publish(t, node.URL, room, 30, vp8, opus)
	fixture.WaitLive(t, node.URL, room)
	v := gatewaytest.View(t, node.URL, room, vp8, opus)
	fixture.NextFrame(t, v)
	switch n % 3 {
	case 0: // DELETE comes after close_notify, as from OBS
		closeConnection(t, v.PC.Close)
		closeConnection(t, p.PC.Close)
	case 1: // DELETE comes first
	case 2: // no DELETE at all
		v.Session, p.Session = nil, nil
	}
	v.Close(t)
	p.Close(t)
}

func closeConnection(t *testing.T, end func() error) {
	t.Helper()
	if err := end(); err != nil {
		t.Errorf("close: %v", err)
	}
}

// idleFootprint waits until the node has released all sessions, including the records
// of ended ones, and measures it.
func idleFootprint(t *testing.T, node *gatewaytest.Binary) footprint {
	t.Helper()
	http.DefaultClient.CloseIdleConnections()
	testwait.Eventually(t, "no session is left", func() bool {
		return harness.Metric(t, node, "sluice_sessions") == 0
	})
	harness.Pause(t, 65*time.Second) // ended sessions are remembered for a minute
	http.DefaultClient.CloseIdleConnections()
	return footprint{
		goroutines: idleGoroutines(t, node),
		files:      harness.Metric(t, node, "process_open_fds"),
		heap:       harness.LiveHeap(t, node),
		rss:        harness.Metric(t, node, "process_resident_memory_bytes"),
	}
}

// idleGoroutines returns the lowest goroutine count within a second, because recently
// closed connections take a moment to end. It reads the profile, because the metric
// collectors run in goroutines that may count themselves.
func idleGoroutines(t *testing.T, node *gatewaytest.Binary) float64 {
	t.Helper()
	least := math.Inf(1)
	for range 20 {
		http.DefaultClient.CloseIdleConnections() // each connection holds a goroutine in the node
		var n float64
		if _, err := fmt.Sscanf(goroutineProfile(t, node), "goroutine profile: total %g", &n); err != nil {
			t.Fatalf("the goroutine profile has no total: %v", err)
		}
		least = min(least, n)
		harness.Pause(t, 50*time.Millisecond)
	}
	return least
}

func goroutineProfile(t *testing.T, node *gatewaytest.Binary) string {
	t.Helper()
	return harness.FetchText(t, "http://"+node.Admin+"/debug/pprof/goroutine?debug=1")
}
