//go:build e2e

package rewind_test

import (
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// The range of a clip decides whether it is long, not its media.
const shortClip, longClip = fixture.DVRClip + "?from=10m&to=now", fixture.DVRClip + "?from=11m&to=now"

// startDownload requests a clip for a client behind the proxy, and leaves its body unread.
func startDownload(t *testing.T, n fixture.Node, host int, path string, headers ...string) io.ReadCloser {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.LocalURL()+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	for header := range slices.Chunk(append(fixture.ForwardedFor(host), headers...), 2) {
		req.Header.Set(header[0], header[1])
	}
	resp, err := sim.Client(t).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusPartialContent {
		t.Fatalf("%s for client %d: got %s, want a clip", path, host, resp.Status)
	}
	return resp.Body
}

// publishLargeClip stores more than the 4 MiB that a connection buffers, and returns when the span has ended.
func publishLargeClip(t *testing.T, n fixture.Node, token string) {
	t.Helper()
	p := fixture.HLSPublish(t, n, "demo", token, &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Picture{Kbps: 8000}), To: 7 * time.Second})
	p.Wait()
	p.Close()
	time.Sleep(35 * time.Second)
}

// TestConcurrentClips reaches each limit, and frees a place by finishing and by abandoning a download.
func TestConcurrentClips(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR, func(c *gateway.Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} })
		n.CreateRoom(t, "", dvrRoom)
		publishLargeClip(t, n, "")
		wantRefusal := func(host int, path, detail string) {
			t.Helper()
			a := fixture.HLSGet(t, n, "overloaded", path, fixture.ForwardedFor(host)...)
			if a.StatusCode != http.StatusServiceUnavailable || a.Header.Get("Retry-After") == "" || !strings.Contains(a.Body, detail) {
				t.Errorf("got %d %s with Retry-After %q, want 503 with that header and %q", a.StatusCode, a.Body, a.Header.Get("Retry-After"), detail)
			}
		}

		long := startDownload(t, n, 1, longClip)
		wantRefusal(2, longClip, "another clip of more than 10 minutes")
		short := startDownload(t, n, 1, shortClip)
		wantRefusal(1, shortClip, "This address is downloading 2 clips")
		for host := 2; host <= 7; host++ {
			startDownload(t, n, host, shortClip)
		}
		wantRefusal(8, shortClip, "This node is writing 8 clips")
		fixture.DVROpen(t, n, fixture.DVRIndex).Media(t, n) // playlists have no such limit

		if _, err := io.Copy(io.Discard, short); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		wantRefusal(2, longClip, "another clip of more than 10 minutes")
		startDownload(t, n, 1, shortClip)
		wantRefusal(8, shortClip, "This node is writing 8 clips")

		long.Close()
		time.Sleep(time.Second)
		startDownload(t, n, 8, longClip)
		wantRefusal(9, shortClip, "This node is writing 8 clips")

		time.Sleep(httpx.StreamTimeout + time.Second) // the node gives up on the clients that do not read
		startDownload(t, n, 9, longClip)
	})
}

func TestAnonymousClipsGiveWay(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.WithDVR, func(c *gateway.Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} })
		b.Set(`{"hls":true,"public":true,"dvr":{"viewers":true}}`)
		publishLargeClip(t, b.Node, "publish-key")
		var last io.ReadCloser
		for i := range 8 {
			last = startDownload(t, b.Node, 1+i/2, shortClip)
		}
		fixture.HLSGet(t, b.Node, "overloaded", shortClip, fixture.ForwardedFor(5)...)
		fixture.HLSGet(t, b.Node, "", shortClip, append(fixture.BearerOf("watch-key-1"), fixture.ForwardedFor(6)...)...)
		if _, err := io.Copy(io.Discard, last); err == nil {
			t.Error("the newest anonymous clip is complete, want it ended")
		}
	})
}

func TestTenantsAndRoomsShareTheClips(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR, fixture.WithKeys(t), func(c *gateway.Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} })
		for _, name := range []string{"demo", "other"} {
			n.CreateRoom(t, "all-admin-key", `{"name":"`+name+`","hls":true,"public":true,"dvr":{"viewers":true}}`)
		}
		tokenOf := func(identity, room string) string {
			return fixture.Mint(t, fixture.ClaimsWith(identity, room, auth.Publish, auth.Record, auth.Subscribe))
		}
		fixture.HLSPublish(t, n, "other", tokenOf("bob", "other"), fixture.HLSVideo())
		publishLargeClip(t, n, "publish-key")

		ann := fixture.BearerOf(tokenOf("ann", "demo"))
		long := startDownload(t, n, 1, longClip, ann...)
		fixture.HLSGet(t, n, "overloaded", longClip, ann...)
		fixture.HLSGet(t, n, "", "/dvr/other/clip.mp4?from=12m&to=10s", fixture.BearerOf(tokenOf("bob", "other"))...)
		time.Sleep(time.Second)
		for i := range 7 {
			startDownload(t, n, 2+i/2, shortClip)
		}
		fixture.HLSGet(t, n, "", "/dvr/other/clip.mp4?from=1m&to=10s", fixture.ForwardedFor(9)...)
		if _, err := io.Copy(io.Discard, long); err != nil {
			t.Errorf("got %v for the tenant's only clip, want an anonymous one ended", err)
		}
	})
}

// TestReconnectWindowGivesWay frees the only place of a packager for a room that is live.
func TestReconnectWindowGivesWay(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR, func(c *gateway.Config) { c.HLSMaxRooms = 1 })
		n.CreateRoom(t, "", `{"name":"other","hls":true,"dvr":{},"reconnect_window":1800}`)
		n.CreateRoom(t, "", dvrRoom)
		p := publishFor(t, n, "other", 0, 5*time.Second)
		time.Sleep(time.Second)
		fixture.HLSGet(t, n, "", "/hls/other/index.m3u8")
		p.Wait()
		p.Close()
		fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo())
		time.Sleep(20 * time.Second)
		fixture.HLSGet(t, n, "overloaded", fixture.HLSIndex)
		fixture.HLSGet(t, n, "", fixture.DVRIndex) // storing needs no packager
		time.Sleep(25 * time.Second)
		fixture.HLSGet(t, n, "", fixture.HLSIndex)
	})
}
