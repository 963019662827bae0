package gateway_test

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
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestHLSResponses(t *testing.T) {
	t.Parallel()
	n := start(t, hlsWithoutFFmpeg)
	hlsGet(t, n, "hls-off", hlsIndex)
	n.createRoom(t, "", `{"name":"demo","hls":true}`)
	hlsWantHeaders(t, hlsGet(t, n, "not-live", hlsIndex), "Cache-Control", "private, no-store")
	hlsPublish(t, n, "demo", "", hlsVideo(), hlsAudio())
	hlsGet(t, n, "not-found", "/hls/demo/other.m3u8")
	hlsGet(t, n, "not-found", "/hls/demo/0123/v0-1-mac.m4s")
	n.wantMetrics(t, "sluice_hls_packagers 0") // only an authorized request starts one

	const playlistType = "application/vnd.apple.mpegurl"
	plain := []string{"Accept-Encoding", "identity"}
	hlsWantHeaders(t, hlsGet(t, n, "", hlsIndex, plain...), "Content-Type", playlistType, "Cache-Control", "public, max-age=1",
		"Content-Encoding", "", "Vary", "Accept-Encoding", "Access-Control-Expose-Headers", "*")
	p := hlsOpen(t, n)
	hinted := hlsGet(t, n, "", p.hint)
	a := hlsGet(t, n, "", p.next(), "Accept-Encoding", "gzip")
	hlsWantHeaders(t, a, "Content-Type", playlistType, "Cache-Control", "public, max-age=12", "Content-Encoding", "gzip")
	unpacked, err := gzip.NewReader(strings.NewReader(a.Body))
	if err != nil {
		t.Fatal(err)
	}
	if text, err := io.ReadAll(unpacked); err != nil || !slices.Contains(hlsParse(p.path, string(text)).parts, p.hint) || !strings.Contains(hinted.Body, "moof") {
		t.Errorf("got %s, %v, want the hinted part %s in it", text, err, p.hint)
	}

	segment := hlsGet(t, n, "", p.segments[0])
	size := len(segment.Body)
	hlsWantHeaders(t, segment, "Content-Type", "video/mp4", "Cache-Control", "public, max-age=3600, immutable", "Accept-Ranges", "bytes")
	hlsWantHeaders(t, n.do(t, http.MethodHead, p.segments[0], nil, ""), "Content-Length", strconv.Itoa(size))
	hlsWantHeaders(t, n.do(t, http.MethodOptions, hlsIndex, nil, ""), "Access-Control-Max-Age", "86400")
	if a := hlsGet(t, n, "", p.segments[0], "Range", "bytes=4-19"); a.StatusCode != http.StatusPartialContent || a.Body != segment.Body[4:20] {
		t.Errorf("a range: got %d %q, want 206 %q", a.StatusCode, a.Body, segment.Body[4:20])
	}
	hlsWantHeaders(t, hlsGet(t, n, "range-invalid", p.segments[0], "Range", fmt.Sprintf("bytes=%d-", size)), "Cache-Control", "private, no-store")
	hlsGet(t, n, "query-malformed", p.path+"?_HLS_part=0")
	hlsGet(t, n, "query-malformed", p.reload(p.msn+1000, 0))
	hlsGet(t, n, "not-found", path.Dir(p.path)+"/v9.m3u8")

	// A CDN's 404s neither become 429 nor count against its other requests.
	for i := range 400 {
		if got := hlsStatus(t, n, fmt.Sprintf("%s/v0-%d-mac.m4s", path.Dir(p.path), i)); got != http.StatusNotFound {
			t.Fatalf("request %d: got %d, want 404", i, got)
		}
	}
	hlsGet(t, n, "room-not-found", "/v1/rooms/none")

	// Turning HLS off ends the generation. Players are led to the next one.
	n.doJSON(t, http.MethodPatch, "/v1/rooms/demo", "", `{"hls":false}`)
	hlsGet(t, n, "hls-off", p.path)
	hlsGet(t, n, "not-found", p.segments[0])
	hlsAwaitPackagers(t, n, 0)
	n.doJSON(t, http.MethodPatch, "/v1/rooms/demo", "", `{"hls":true}`)
	hlsGet(t, n, "not-found", p.reload(p.msn+1, 0))
	var moved response
	gatewaytest.Eventually(t, "the old playlist has left the cache", func() bool {
		moved = hlsGet(t, n, "", p.path)
		return moved.StatusCode == http.StatusFound
	})
	hlsWantHeaders(t, moved, "Cache-Control", "private, no-store")
	if to := path.Join(path.Dir(p.path), moved.Header.Get("Location")); to == p.path || hlsGet(t, n, "", to).StatusCode != http.StatusOK {
		t.Errorf("%s was redirected to %s, want a playlist of a new generation", p.path, to)
	}
	n.do(t, http.MethodDelete, "/v1/rooms/demo", nil, "")
	hlsAwaitPackagers(t, n, 0)
}

func hlsAwaitPackagers(t *testing.T, n node, want float64) {
	t.Helper()
	gatewaytest.Eventually(t, fmt.Sprint(want, " packagers run"), func() bool { return hlsMetric(n.metrics(t), "sluice_hls_packagers") == want })
}

// TestHLSKindsOfRooms plays rooms with one track, and is refused a codec and a room too many.
func TestHLSKindsOfRooms(t *testing.T) {
	t.Parallel()
	n := start(t, hlsWithoutFFmpeg, func(c *gateway.Config) { c.HLSMaxRooms = 3 })
	for room, sender := range map[string]*recordingtest.Sender{
		"audio": hlsAudio(), "video": hlsVideo(), "fourth": hlsAudio(), "vp8": {Clip: recordingtest.FakeVideo("VP8", recordingtest.Small)},
	} {
		n.createRoom(t, "", `{"name":"`+room+`","hls":true}`)
		hlsPublish(t, n, room, "", sender)
	}
	for range 2 {
		if a := hlsGet(t, n, "hls-unavailable", "/hls/vp8/index.m3u8"); !strings.Contains(a.Body, "VP8") {
			t.Errorf("got %s, want the codec in it", a.Body)
		}
	}
	hlsGet(t, n, "", "/hls/audio/index.m3u8")
	for _, room := range []string{"audio", "video"} {
		renditions := hlsRenditions(room, hlsGet(t, n, "", "/hls/"+room+"/index.m3u8").Body)
		if len(renditions) != 1 {
			t.Fatalf("%s: got %v, want one rendition", room, renditions)
		}
		if p := hlsParse(renditions[0], hlsGet(t, n, "", renditions[0]).Body); !strings.Contains(hlsGet(t, n, "", p.hint).Body, "mdat") {
			t.Errorf("%s: the next part has no media", room)
		}
	}
	// The room that cannot be packaged gives up its place.
	hlsGet(t, n, "", "/hls/fourth/index.m3u8")
	hlsGet(t, n, "overloaded", "/hls/vp8/index.m3u8")
}

// TestHLSKeepsTheAliasOfRoomHLS checks a URL of the first release that begins like a route.
func TestHLSKeepsTheAliasOfRoomHLS(t *testing.T) {
	t.Parallel()
	n := asNode(gatewaytest.Start(t, func(c *gateway.Config) { c.Aliases = []string{"mediamtx"} }))
	if a := n.do(t, http.MethodGet, "/hls/whip", nil, ""); a.StatusCode != http.StatusNoContent {
		t.Errorf("got %d %s, want the WHIP endpoint", a.StatusCode, a.Body)
	}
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
