//go:build e2e && long && linux

package hls_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// parkedResult is how a node has coped with a flood of blocking reloads.
type parkedResult struct {
	refusedShare  float64 // of the reloads, which got 503
	unanswered    int     // reloads whose stream or connection was closed
	medianRefusal time.Duration
	slowestPart   time.Duration // of the viewer
}

func TestE2EHLSParkedRequests(t *testing.T) { parkRequests(t) }

// parkRequests sends 100 blocking reloads on each of 1,000 HTTP/2 connections to
// a node with 512 MiB, while a viewer at another address plays the same room.
func parkRequests(t *testing.T, flags ...string) parkedResult {
	t.Helper()
	const connections, reloads, memory = 1000, 100, 512 << 20
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Command: []string{"sh", "-c", fmt.Sprintf(`ulimit -d %d && exec "$0" "$@"`, memory>>10), gatewaytest.Build(t)},
		Flags:   append([]string{"--turn", "off", "--ffmpeg", "off"}, flags...),
	})
	harness.Request(t, 201, "POST", n.URL+"/v1/rooms", `{"name":"demo","hls":true}`)
	video := fixture.HLSVideo()
	video.Edit = func(at time.Duration, f *recordingtest.Frame) { // a keyframe every 10 s
		if f.N == 0 && at.Round(time.Second)%(10*time.Second) != 0 {
			f.Data = video.Clip.Frames[1]
		}
	}
	gatewaytest.PublishClips(t, n.URL+"/whip/demo", gatewaytest.Way{}, video)
	harness.AwaitRoom(t, n, "demo")
	_, index := fixture.Get(t, http.DefaultClient, n.URL+fixture.HLSIndex)
	rendition := fixture.HLSRenditions("demo", index)[0]
	playlist := func() fixture.HLSPlaylist {
		_, text := fixture.Get(t, http.DefaultClient, n.URL+rendition)
		return fixture.HLSParse(rendition, text)
	}

	ctx, stop := context.WithCancel(t.Context())
	var watchers sync.WaitGroup
	defer watchers.Wait()
	defer stop()
	var peak, parts int
	var longest time.Duration
	watchers.Go(func() {
		for ; ctx.Err() == nil && n.Running(); time.Sleep(50 * time.Millisecond) {
			_, resident := n.GroupUsage(t)
			peak = max(peak, resident)
		}
	})
	viewer, p := fixture.H2Client(t), playlist()
	watchers.Go(func() {
		for ; ctx.Err() == nil; parts++ {
			begun := time.Now()
			status, _ := fixture.FetchFrom(ctx, viewer, "", n.URL+p.Hint)
			next, text := fixture.FetchFrom(ctx, viewer, "", n.URL+p.Next())
			if ctx.Err() == nil && (status != http.StatusOK || next != http.StatusOK) {
				t.Errorf("the viewer got %d for a part and %d for a reload: %.200s", status, next, text)
				return
			}
			p, longest = fixture.HLSParse(rendition, text), max(longest, time.Since(begun))
		}
	})

	flood := make([]*fixture.FloodConn, connections)
	for i := range flood {
		flood[i] = fixture.DialFlood(t, n.URL, "127.0.0.2")
	}
	var late fixture.HLSPlaylist
	// Between two segments, MSN is already one ahead, and the reloads would get 400.
	testwait.Eventually(t, "a segment is open", func() bool { late = playlist(); return late.Part > 0 })
	results := make(chan fixture.FloodResult, connections*reloads)
	begun, cpu := time.Now(), n.CPU(t)
	for _, c := range flood {
		watchers.Go(func() { c.Send(fmt.Sprintf("%s?_HLS_msn=%d", rendition, late.MSN+2), reloads, results) })
	}
	statuses := map[int]int{}
	var waits []time.Duration
	for range connections * reloads {
		r := <-results
		statuses[r.Status]++
		if r.Status == http.StatusServiceUnavailable {
			waits = append(waits, r.At.Sub(begun))
		}
	}
	stop()
	watchers.Wait()
	if !n.Running() || len(waits) == 0 {
		t.Fatalf("got the statuses %v, and the node ended with %v", statuses, n.Err())
	}
	slices.Sort(waits)
	t.Logf("statuses %v; 503 after a median of %v, the last after %v; at most %d MiB resident; the viewer got %d parts, the slowest after %v",
		statuses, waits[len(waits)/2], waits[len(waits)-1], peak>>20, parts, longest)
	t.Logf("the node used %v of CPU, and evicted %v requests and connections", n.CPU(t)-cpu, harness.Metric(t, n, "sluice_http_evicted_total"))
	// A reload that the node reads after its segment has begun gets 200 at once.
	// The node closes idle connections while they hold most of the flood's memory, and others
	// if their evicted requests are slow to end (ADR 82).
	unanswered := statuses[0]
	if len(waits)+statuses[http.StatusOK]+unanswered != connections*reloads {
		t.Errorf("got the statuses %v, want no other than 503 and 200", statuses)
	}
	if peak > memory*3/4 {
		t.Errorf("got %d MiB resident, want at most %d", peak>>20, memory*3/4>>20)
	}
	return parkedResult{
		refusedShare: float64(len(waits)) / (connections * reloads), unanswered: unanswered,
		medianRefusal: waits[len(waits)/2], slowestPart: longest,
	}
}
