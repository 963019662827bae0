//go:build e2e

package broadcast_test

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestHLSResponses(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.HLSWithoutFFmpeg)
		fixture.HLSGet(t, n, "hls-off", fixture.HLSIndex)
		n.CreateRoom(t, "", `{"name":"demo","hls":true}`)
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "not-live", fixture.HLSIndex), "Cache-Control", "private, no-store")
		fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo(), fixture.HLSAudio())
		fixture.HLSGet(t, n, "not-found", "/hls/demo/other.m3u8")
		fixture.HLSGet(t, n, "not-found", "/hls/demo/0123/v0-1-mac.m4s")
		n.WantMetrics(t, "sluice_hls_packagers 0") // only an authorized request starts one

		const playlistType = "application/vnd.apple.mpegurl"
		plain := []string{"Accept-Encoding", "identity"}
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", fixture.HLSIndex, plain...), "Content-Type", playlistType, "Cache-Control", "public, max-age=1",
			"Content-Encoding", "", "Vary", "Accept-Encoding", "Access-Control-Expose-Headers", "*")
		p := fixture.HLSOpen(t, n)
		hinted := fixture.HLSGet(t, n, "", p.Hint)
		a := fixture.HLSGet(t, n, "", p.Next(), "Accept-Encoding", "gzip")
		fixture.HLSWantHeaders(t, a, "Content-Type", playlistType, "Cache-Control", "public, max-age=12", "Content-Encoding", "gzip")
		unpacked, err := gzip.NewReader(strings.NewReader(a.Body))
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(unpacked); err != nil || !slices.Contains(fixture.HLSParse(p.Path, string(text)).Parts, p.Hint) || !strings.Contains(hinted.Body, "moof") {
			t.Errorf("got %s, %v, want the hinted part %s in it", text, err, p.Hint)
		}

		segment := fixture.HLSGet(t, n, "", p.Segments[0])
		size := len(segment.Body)
		fixture.HLSWantHeaders(t, segment, "Content-Type", "video/mp4", "Cache-Control", "public, max-age=3600, immutable", "Accept-Ranges", "bytes")
		fixture.HLSWantHeaders(t, n.Do(t, http.MethodHead, p.Segments[0], nil, ""), "Content-Length", strconv.Itoa(size))
		fixture.HLSWantHeaders(t, n.Do(t, http.MethodOptions, fixture.HLSIndex, nil, ""), "Access-Control-Max-Age", "86400")
		if a := fixture.HLSGet(t, n, "", p.Segments[0], "Range", "bytes=4-19"); a.StatusCode != http.StatusPartialContent || a.Body != segment.Body[4:20] {
			t.Errorf("a range: got %d %q, want 206 %q", a.StatusCode, a.Body, segment.Body[4:20])
		}
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "range-invalid", p.Segments[0], "Range", fmt.Sprintf("bytes=%d-", size)), "Cache-Control", "private, no-store")
		fixture.HLSGet(t, n, "query-malformed", p.Path+"?_HLS_part=0")
		fixture.HLSGet(t, n, "query-malformed", p.Reload(p.MSN+1000, 0))
		fixture.HLSGet(t, n, "not-found", path.Dir(p.Path)+"/v9.m3u8")

		// A CDN's 404s neither become 429 nor count against its other requests.
		for i := range 400 {
			fixture.HLSGet(t, n, "not-found", fmt.Sprintf("%s/v0-%d-mac.m4s", path.Dir(p.Path), i))
		}
		fixture.HLSGet(t, n, "room-not-found", "/v1/rooms/none")

		// Turning HLS off ends the generation. Players are led to the next one.
		n.DoJSON(t, http.MethodPatch, "/v1/rooms/demo", "", `{"hls":false}`)
		fixture.HLSGet(t, n, "hls-off", p.Path)
		fixture.HLSGet(t, n, "not-found", p.Segments[0])
		hlsAwaitPackagers(t, n, 0)
		n.DoJSON(t, http.MethodPatch, "/v1/rooms/demo", "", `{"hls":true}`)
		fixture.HLSGet(t, n, "not-found", p.Reload(p.MSN+1, 0))
		var moved fixture.Response
		gatewaytest.Eventually(t, "the old playlist has left the cache", func() bool {
			moved = fixture.HLSGet(t, n, "", p.Path)
			return moved.StatusCode == http.StatusFound
		})
		fixture.HLSWantHeaders(t, moved, "Cache-Control", "private, no-store")
		if to := path.Join(path.Dir(p.Path), moved.Header.Get("Location")); to == p.Path || fixture.HLSGet(t, n, "", to).StatusCode != http.StatusOK {
			t.Errorf("%s was redirected to %s, want a playlist of a new generation", p.Path, to)
		}
		n.Do(t, http.MethodDelete, "/v1/rooms/demo", nil, "")
		hlsAwaitPackagers(t, n, 0)
	})
}

func hlsAwaitPackagers(t *testing.T, n fixture.Node, want float64) {
	t.Helper()
	gatewaytest.Eventually(t, fmt.Sprint(want, " packagers run"), func() bool { return fixture.HLSMetric(n.Metrics(t), "sluice_hls_packagers") == want })
}

// TestHLSKindsOfRooms plays rooms with one track, and is refused a codec and a room too many.
func TestHLSKindsOfRooms(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.HLSWithoutFFmpeg, func(c *gateway.Config) { c.HLSMaxRooms = 3 })
		for room, sender := range map[string]*recordingtest.Sender{
			"audio": fixture.HLSAudio(), "video": fixture.HLSVideo(), "fourth": fixture.HLSAudio(), "vp8": {Clip: recordingtest.FakeVideo("VP8", recordingtest.Small)},
		} {
			n.CreateRoom(t, "", `{"name":"`+room+`","hls":true}`)
			fixture.HLSPublish(t, n, room, "", sender)
		}
		for range 2 {
			if a := fixture.HLSGet(t, n, "hls-unavailable", "/hls/vp8/index.m3u8"); !strings.Contains(a.Body, "VP8") {
				t.Errorf("got %s, want the codec in it", a.Body)
			}
		}
		fixture.HLSGet(t, n, "", "/hls/audio/index.m3u8")
		for _, room := range []string{"audio", "video"} {
			renditions := fixture.HLSRenditions(room, fixture.HLSGet(t, n, "", "/hls/"+room+"/index.m3u8").Body)
			if len(renditions) != 1 {
				t.Fatalf("%s: got %v, want one rendition", room, renditions)
			}
			if p := fixture.HLSParse(renditions[0], fixture.HLSGet(t, n, "", renditions[0]).Body); !strings.Contains(fixture.HLSGet(t, n, "", p.Hint).Body, "mdat") {
				t.Errorf("%s: the next part has no media", room)
			}
		}
		// The room that cannot be packaged gives up its place.
		fixture.HLSGet(t, n, "", "/hls/fourth/index.m3u8")
		fixture.HLSGet(t, n, "overloaded", "/hls/vp8/index.m3u8")
	})
}

func TestHLSMaxRoomsIsChecked(t *testing.T) {
	t.Parallel()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	cfg.HLSMaxRooms = -1
	if err := cfg.Check(); err == nil || !strings.Contains(err.Error(), "hls-max-rooms") {
		t.Errorf("got %v, want an error that names hls-max-rooms", err)
	}
}
