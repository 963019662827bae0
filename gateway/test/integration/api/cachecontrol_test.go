//go:build e2e

package api_test

import (
	"compress/gzip"
	"io"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestHLSCompressesPrivatePlaylists(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t, fixture.HLSWithoutFFmpeg)
	b.Set(`{"hls":true}`)
	fixture.HLSPublish(t, b.Node, "demo", fixture.Mint(t, fixture.ClaimsWith("encoder", "demo", auth.Publish)), fixture.HLSVideo(), fixture.HLSAudio())
	p := fixture.HLSOpen(t, b.Node, fixture.BearerOf(fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Subscribe)))...)
	_, key, _ := strings.Cut(p.Path, "?")
	for _, url := range []string{fixture.HLSIndex + "?" + key, p.Path, p.Next()} {
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, b.Node, "", url, "Accept-Encoding", "identity"), "Content-Encoding", "")
		a := fixture.HLSGet(t, b.Node, "", url, "Accept-Encoding", "gzip")
		fixture.HLSWantHeaders(t, a, "Content-Encoding", "gzip", "Vary", "Accept-Encoding", "Cache-Control", "private, no-store")
		unpacked, err := gzip.NewReader(strings.NewReader(a.Body))
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(unpacked); err != nil || !strings.Contains(string(text), ".m3u8?"+key) {
			t.Errorf("got %s, %v, want a playlist with the key", text, err)
		}
	}
}
