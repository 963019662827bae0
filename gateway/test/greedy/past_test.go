//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestPast(t *testing.T) {
	// The pieces are larger than the block that a response holds.
	seconds := size{name: "a few seconds", sessions: 4, frames: 50, frameBytes: 128 << 10}
	run(t, scenario{credential: tenant, way: rtmpWay("RTMP", false), stage: live, size: seconds, output: past})
}

func TestPastWithLargeFormats(t *testing.T) {
	run(t, scenario{credential: tenant, way: rtmpWay("RTMP", false), stage: live, size: largeFormats, output: past})
}

// storedSpan is a span of one of the caller's rooms.
type storedSpan struct {
	fixture.DVRSpan
	room     string
	playlist string // the path of a media playlist, without its query
	pieces   []string
}

// pastRequests is the number of kinds of request in storedSpan.request.
const pastRequests = 5

// request returns the path of request i. No two have the same range, so no cache can serve them.
func (s storedSpan) request(i int) string {
	query := fixture.DVRRange(s.From.Add(-time.Duration(i)*time.Millisecond), s.To)
	return [pastRequests]string{
		s.pieces[i/pastRequests%len(s.pieces)],
		"/dvr/" + s.room + "/clip.mp4" + query,
		"/dvr/" + s.room + "/index.m3u8" + query,
		s.playlist + query,
		"/v1/rooms/" + s.room + "/dvr" + query,
	}[i%pastRequests]
}

// storedSpans returns the spans that can be played now, the newest of each room first.
func (c *caller) storedSpans() (list []storedSpan) {
	for _, room := range c.rooms {
		spans := c.owner.do(c.ctx, "GET", "/v1/rooms/"+room+"/dvr", "")
		if spans.err() != nil {
			continue
		}
		for _, span := range slices.Backward(decode[struct{ Items []fixture.DVRSpan }](c.t, spans.body).Items) {
			index := c.owner.do(c.ctx, "GET", "/dvr/"+room+"/index.m3u8"+span.Query(), "")
			if index.err() != nil {
				continue
			}
			renditions := fixture.HLSRenditions(room, index.body)
			playlist, _, _ := strings.Cut(path.Join("/dvr", strings.TrimPrefix(renditions[len(renditions)-1], "/hls")), "?")
			if pieces := fixture.HLSParse(playlist, c.owner.do(c.ctx, "GET", playlist+span.Query(), "").body).Segments; len(pieces) > 0 {
				list = append(list, storedSpan{span, room, playlist, pieces})
			}
		}
	}
	return list
}

// readPast requests playlists, pieces, clips and lists. It reads them whole, then slowly, and then
// not at all.
func readPast(c *caller) {
	var spans []storedSpan
	grown := time.Now()
	// A span stops growing if the node ends its publisher for lack of memory.
	isStored := func() bool {
		return len(spans) > 0 && (!spans[0].Open || spans[0].To.After(grown) ||
			strings.Contains(c.owner.do(c.ctx, "GET", "/v1/rooms/"+spans[0].room+"/sessions", "").body, `"items":[]`))
	}
	for deadline := time.Now().Add(testwait.HangGuard); !isStored(); time.Sleep(200 * time.Millisecond) {
		spans = c.storedSpans()
		if !isStored() && time.Now().After(deadline) {
			c.node.metrics(c.t).log(c.t, "sluice_dvr")
			c.t.Fatalf("got %+v, want a span up to %v", spans, grown)
		}
	}
	request := func(i int) string { return spans[i/pastRequests%len(spans)].request(i) }
	for i := range pastRequests {
		// Many publishers can use up the caller's memory before it reads anything.
		r := c.owner.do(c.ctx, "GET", request(i), "")
		if err := r.err(); err != nil && (c.size.name != manySmall.name || !strings.Contains(r.body, "short of memory")) {
			c.t.Fatalf("GET %s: %v", request(i), err)
		}
	}
	c.node.wantExplained(c.t, c.baseline) // before the many requests, whose generous charges could hide something
	c.open(500, func(ctx context.Context, i int) error { return c.owner.do(ctx, "GET", request(i), "").err() })
	c.open(200, func(ctx context.Context, i int) error { return c.readSlowly(ctx, request(i)) })
	const streams = 100
	c.open(64, func(ctx context.Context, i int) error {
		var paths []string
		for j := range streams {
			paths = append(paths, request(i*streams+j))
		}
		return c.sendRaw(ctx, c.node.addresses["http"], false, blockedRequests(c.owner.token, paths), "h2")
	})
}

// readSlowly returns when the response has begun, and reads the rest at 10 kB/s.
func (c *caller) readSlowly(ctx context.Context, path string) error {
	reading, cancel := context.WithCancel(c.ctx)
	defer context.AfterFunc(ctx, cancel)()
	req, err := http.NewRequestWithContext(reading, http.MethodGet, c.node.URL+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+c.owner.token)
	resp, err := c.owner.http.Do(req)
	if err != nil {
		return err
	}
	c.running.Go(func() {
		defer resp.Body.Close()
		for retry.Sleep(c.ctx, 100*time.Millisecond) == nil {
			if _, err := io.CopyN(io.Discard, resp.Body, 1000); err != nil {
				return
			}
		}
	})
	return response{status: resp.StatusCode}.err()
}
