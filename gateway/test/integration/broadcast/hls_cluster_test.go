//go:build e2e

package broadcast_test

import (
	"context"
	"net/http"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func hlsFetches(t *testing.T, n fixture.Node, source string) float64 {
	t.Helper()
	return fixture.HLSMetric(n.Metrics(t), `sluice_hls_fetches_total{source="`+source+`"}`)
}

// hlsServed returns the number of HLS requests that a node got from clients and nodes.
func hlsServed(t *testing.T, n fixture.Node) float64 {
	t.Helper()
	text := n.Metrics(t)
	return fixture.HLSMetric(text, `sluice_hls_requests_total{cache="hit"}`) + fixture.HLSMetric(text, `sluice_hls_requests_total{cache="miss"}`)
}

// TestHLSAcrossDrain reads the same bytes from every node while the room moves.
func TestHLSAcrossDrain(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.HLSStartCluster(t, func(c *gateway.Config) {
			if c.Node == "n3" {
				c.HLSCache = 1 // it must ask the current owner every time
			}
		})
		owner, edge := nodes[0], nodes[1]
		p := fixture.HLSOpen(t, edge)
		seen := map[string]string{}
		compare := func(nodes ...fixture.Node) {
			t.Helper()
			for _, file := range slices.Concat([]string{p.Init, p.Hint}, p.Segments[len(p.Segments)-1:], p.Parts[len(p.Parts)-2:]) {
				for _, n := range nodes {
					body := fixture.HLSGet(t, n, "", file).Body
					if before, known := seen[file]; known && body != before {
						t.Errorf("%s on %s: got %d bytes that differ from the %d before", file, n.Name(), len(body), len(before))
					}
					seen[file] = body
				}
			}
		}
		compare(nodes...)

		// The edge asks once more only if its copy expires, after a second, among the requests.
		p = fixture.HLSParse(p.Path, fixture.HLSGet(t, edge, "", p.Path).Body)
		before, answered := hlsServed(t, owner), make([]time.Time, 100)
		var reloads sync.WaitGroup
		for i := range answered {
			reloads.Go(func() {
				if a := edge.Do(t, "GET", p.Reload(p.MSN+1, 0), nil, ""); a.StatusCode != http.StatusOK {
					t.Errorf("got %d %s, want the playlist", a.StatusCode, a.Body)
				}
				answered[i] = time.Now()
			})
		}
		reloads.Wait()
		slices.SortFunc(answered, time.Time.Compare)
		if got, want := hlsServed(t, owner)-before, float64(1+answered[99].Sub(answered[0])/time.Second); got < 1 || got > want {
			t.Errorf("100 blocked reloads made %v requests to the owner, want %v", got, want)
		}
		for _, n := range nodes[1:] {
			if n.IsLive("demo") {
				t.Errorf("%s pulls the room's RTP", n.Name())
			}
		}

		p = fixture.HLSParse(p.Path, fixture.HLSGet(t, edge, "", p.Path).Body)
		compare(owner)
		owner.Drain(time.Minute)
		for end := p.MSN + 2; p.MSN < end || owner.OwnerOf("demo") == "n1"; {
			compare(nodes[2], edge, owner)
			next := fixture.HLSParse(p.Path, fixture.HLSGet(t, nodes[2], "", p.Next()).Body)
			if !slices.Contains(next.Parts, p.Hint) && !slices.Contains(next.Segments, p.Segments[len(p.Segments)-1]) {
				t.Fatalf("got %+v after %+v, want it continued", next, p)
			}
			p = next
			if owner.OwnerOf("demo") == "n1" {
				end = p.MSN + 2
			}
		}
		hlsAwaitPackagers(t, owner, 0)
		for file, want := range seen {
			if fixture.HLSGet(t, nodes[2], "", file).Body != want {
				t.Errorf("%s has other bytes on the new owner", file)
			}
		}
		if got := fixture.HLSOpen(t, edge); path.Dir(got.Path) != path.Dir(p.Path) {
			t.Errorf("got %s, want the generation of %s", got.Path, p.Path)
		}
	})
}

// TestHLSOwnerStops stops a room's owner as SIGTERM does. No request of a viewer on
// another node may fail, although the room and its publisher move.
func TestHLSOwnerStops(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.HLSStartCluster(t, func(c *gateway.Config) {
			if c.Node == "n1" {
				c.DrainDeadline = 10 * time.Second
			}
		})
		var viewers sync.WaitGroup
		defer viewers.Wait()
		playing, stop := context.WithCancel(t.Context())
		defer stop()
		for _, n := range nodes[1:] {
			for _, rendition := range fixture.HLSRenditions("demo", fixture.HLSGet(t, n, "", fixture.HLSIndex).Body) {
				viewers.Go(func() { hlsPlay(playing, t, n, rendition) })
			}
		}
		time.Sleep(2 * time.Second)
		if err := nodes[0].Stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Second)
	})
}

// hlsPlay follows a rendition with blocking reloads until ctx is done, and fetches each new part.
func hlsPlay(ctx context.Context, t *testing.T, n fixture.Node, rendition string) {
	t.Helper()
	p := fixture.HLSParse(rendition, fixture.HLSGet(t, n, "", rendition).Body)
	for ctx.Err() == nil {
		next := fixture.HLSParse(rendition, fixture.HLSGet(t, n, "", p.Next()).Body)
		for _, part := range next.Parts {
			if !slices.Contains(p.Parts, part) && !slices.Contains(next.Gaps, part) {
				fixture.HLSGet(t, n, "", part)
			}
		}
		p = next
	}
}

// TestHLSEntersARegionOnce fetches through one node of a region, and without it once it
// has stopped.
func TestHLSEntersARegionOnce(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.HLSStartCluster(t, func(c *gateway.Config) {
			c.Region = "far"
			if c.Node == "n1" {
				c.Region = "home"
			}
		})
		owner := nodes[0]
		p := fixture.HLSOpen(t, owner)
		before := hlsServed(t, owner)
		for _, n := range nodes[1:] {
			fixture.HLSGet(t, n, "", p.Segments[0])
		}
		if got := hlsServed(t, owner) - before; got != 1 {
			t.Errorf("the region asked the owner %v times, want once", got)
		}
		head, other := nodes[1], nodes[2]
		if hlsFetches(t, head, "owner") == 0 {
			head, other = other, head
		}
		if hlsFetches(t, other, "owner") != 0 || hlsFetches(t, other, "region") != 1 {
			t.Errorf("%s did not fetch through %s", other.Name(), head.Name())
		}
		if err := head.Stop(); err != nil {
			t.Fatal(err)
		}
		fixture.HLSGet(t, other, "", p.Init)
	})
}
