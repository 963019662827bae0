package gateway_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
)

// checkCacheControl requires every response to tell a CDN what it may store. Only HLS and
// the pages may be shared.
func checkCacheControl(t *testing.T, r *http.Request, resp *http.Response) {
	t.Helper()
	got := resp.Header.Get("Cache-Control")
	personal := resp.StatusCode >= 400 || got == "" || strings.Contains(got, "no-store")
	for _, prefix := range []string{"/v1/", "/s/", "/whip/", "/whep/"} {
		personal = personal || strings.HasPrefix(r.URL.Path, prefix)
	}
	if personal && !strings.HasPrefix(got, "private, ") {
		t.Errorf("%s %s: %d has Cache-Control %q, want private", r.Method, r.URL.Path, resp.StatusCode, got)
	}
}

func TestHLSCompressesPrivatePlaylists(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t, hlsWithoutFFmpeg)
	b.set(`{"hls":true}`)
	hlsPublish(t, b.n, "demo", mint(t, claimsWith("encoder", "demo", auth.Publish)), hlsVideo(), hlsAudio())
	p := hlsOpen(t, b.n, bearerOf(mint(t, claimsWith("ann", "demo", auth.Subscribe)))...)
	_, key, _ := strings.Cut(p.path, "?")
	for _, url := range []string{hlsIndex + "?" + key, p.path, p.next()} {
		hlsWantHeaders(t, hlsGet(t, b.n, "", url, "Accept-Encoding", "identity"), "Content-Encoding", "")
		a := hlsGet(t, b.n, "", url, "Accept-Encoding", "gzip")
		hlsWantHeaders(t, a, "Content-Encoding", "gzip", "Vary", "Accept-Encoding", "Cache-Control", "private, no-store")
		unpacked, err := gzip.NewReader(strings.NewReader(a.Body))
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(unpacked); err != nil || !strings.Contains(string(text), ".m3u8?"+key) {
			t.Errorf("got %s, %v, want a playlist with the key", text, err)
		}
	}
}
