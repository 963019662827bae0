//go:build e2e

package broadcast_test

import (
	"encoding/base64"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestHLSAccess(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.HLSWithoutFFmpeg)
		n, viewer := b.Node, fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Subscribe))
		b.Set(`{"hls":true}`)
		n.CreateRoom(t, "all-admin-key", `{"name":"other","hls":true}`)
		publisher := fixture.HLSPublish(t, n, "demo", fixture.Mint(t, fixture.ClaimsWith("encoder", "demo", auth.Publish)), fixture.HLSVideo(), fixture.HLSAudio())

		p := fixture.HLSOpen(t, n, fixture.BearerOf(viewer)...)
		playlist, key, _ := strings.Cut(p.Path, "?")
		key = "?" + key
		for _, url := range []string{fixture.HLSIndex + key, p.Path, p.Next(), fixture.HLSIndex + "?token=" + viewer, playlist + "?token=" + viewer} {
			a := fixture.HLSGet(t, n, "", url)
			fixture.HLSWantHeaders(t, a, "Cache-Control", "private, no-store")
			if got, want := strings.Count(a.Body, ".m3u8?key="), strings.Count(a.Body, ".m3u8"); got != want || want == 0 || strings.Contains(a.Body, viewer) {
				t.Errorf("got %s, want a key, and no token, on each playlist URL", a.Body)
			}
		}
		for _, header := range [][]string{
			fixture.BearerOf(viewer),
			{"Sec-WebSocket-Protocol", "bearer." + viewer},
			{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte("ann:"+viewer))},
		} {
			fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", fixture.HLSIndex, header...), "Cache-Control", "private, no-store")
			fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", playlist, header...), "Cache-Control", "private, no-store")
		}
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", p.Segments[0]), "Cache-Control", "public, max-age=60, immutable")
		fixture.HLSGet(t, n, "unauthorized", playlist)
		fixture.HLSGet(t, n, "invalid-token", playlist+key[:len(key)-4])
		fixture.HLSGet(t, n, "invalid-token", "/hls/other/index.m3u8"+key)
		fixture.HLSGet(t, n, "unauthorized", "/v1/rooms/demo/hls"+key)
		fixture.HLSGet(t, n, "invalid-token", "/v1/me", fixture.BearerOf(strings.TrimPrefix(key, "?key="))...)
		if a := fixture.HLSGet(t, n, "", playlist+"?key=%22%0Ax", fixture.BearerOf(viewer)...); !strings.Contains(a.Body, `.m3u8?key=%22%0Ax"`) {
			t.Errorf("got %s, want the unchecked key escaped", a.Body)
		}

		// Nothing tells a private room from an unknown one.
		for _, file := range []string{"index.m3u8", "0123/v0.m3u8", "0123/v0-1-mac.m4s", path.Base(path.Dir(playlist)) + "/v0-1-mac.m4s"} {
			for _, query := range []string{"", "?key=AAAA"} {
				private, _, _ := strings.Cut(n.Do(t, "GET", "/hls/demo/"+file+query, nil, "").Body, "request_id")
				unknown, _, _ := strings.Cut(n.Do(t, "GET", "/hls/none/"+file+query, nil, "").Body, "request_id")
				if private != unknown {
					t.Errorf("%s: got %s for a private room and %s for an unknown one", file, private, unknown)
				}
			}
		}

		// Each of these takes effect at the next reload.
		n.Revoke(t, "all-admin-key", `{"identity":"ann"}`)
		fixture.HLSGet(t, n, "token-revoked", p.Path)

		guest := b.Guest("bob")
		key = fixture.HLSKey(b, guest, "")
		fixture.HLSGet(t, n, "", playlist+key)
		b.Kick(b.Offer("", "/whep/demo", guest))
		fixture.HLSGet(t, n, "token-revoked", playlist+key)

		key = fixture.HLSKey(b, b.Guest("cat"), "")
		moderator := fixture.HLSKey(b, fixture.Mint(t, fixture.ClaimsWith("dan", "demo", auth.Subscribe, auth.Moderate)), "")
		b.Set(`{"locked":true,"public":true}`)
		fixture.HLSGet(t, n, "room-locked", playlist+key)
		fixture.HLSGet(t, n, "room-locked", playlist)
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", playlist+moderator), "Cache-Control", "private, no-store")
		b.Set(`{"locked":false}`)
		fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", fixture.HLSIndex), "Cache-Control", "public, max-age=1", "Sluice-Access", "public")
		if a := fixture.HLSGet(t, n, "", playlist+key); strings.Contains(a.Body, "key=") {
			t.Errorf("got %s, want no key in a playlist that a CDN may store", a.Body)
		}
		if got := fixture.Decode[fixture.HLSURL](t, b.Call("", "GET", "/v1/rooms/demo/hls", "", "")); got.URL != n.URL()+fixture.HLSIndex || got.Expires != nil {
			t.Errorf("got %+v, want the plain URL", got)
		}
		b.Set(`{"public":false}`)
		fixture.HLSGet(t, n, "unauthorized", playlist)
		fixture.HLSGet(t, n, "", playlist+key)
		b.Set(`{"password":"pw-changed"}`)
		fixture.HLSGet(t, n, "token-revoked", playlist+key)

		publisher.Close() // or it would reconnect, and create the room again
		b.Call("", http.MethodDelete, "/v1/rooms/demo", "all-admin-key", "")
		fixture.HLSGet(t, n, "token-revoked", playlist+moderator)
		n.CreateRoom(t, "all-admin-key", `{"name":"demo","hls":true}`)
		fixture.HLSGet(t, n, "token-revoked", playlist+moderator)
		fixture.HLSGet(t, n, "not-found", p.Segments[0])
	})
}

func TestHLSKeyExpires(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		claims := fixture.ClaimsWith("ann", "demo", auth.Subscribe)
		claims.Expires = time.Now().Add(time.Hour).Truncate(time.Second)
		token := fixture.Mint(t, claims)
		b.Call("hls-off", "GET", "/v1/rooms/demo/hls", token, "")
		b.Set(`{"hls":true}`)
		if got := fixture.Decode[fixture.HLSURL](t, b.Call("", "GET", "/v1/rooms/demo/hls", token, "")); !got.Expires.Equal(claims.Expires) {
			t.Errorf("got the expiry %v, want the token's, %v", got.Expires, claims.Expires)
		}
		for _, ttl := range []string{"", "0", "86401", "1h", "1&ttl=2"} {
			b.Call("query-malformed", "GET", "/v1/rooms/demo/hls?ttl="+ttl, token, "")
		}
		fixture.HLSGet(t, b.Node, "not-live", fixture.HLSIndex+fixture.HLSKey(b, token, ""))
		short := fixture.HLSIndex + fixture.HLSKey(b, token, "?ttl=1")
		time.Sleep(2 * time.Second)
		fixture.HLSGet(t, b.Node, "token-expired", short)
		// Unlike other failures of HLS, guesses are limited.
		for guesses := 1; b.Node.Do(t, "GET", fixture.HLSIndex+"?key=AAAA", nil, "").StatusCode != http.StatusTooManyRequests; guesses++ {
			if guesses == 1000 {
				t.Fatal("none of 1000 guesses was limited")
			}
		}
		fixture.HLSGet(t, b.Node, "token-expired", short)
	})
}

// TestHLSPasswordWithoutAuthentication checks that a password makes a room private on an
// open node.
func TestHLSPasswordWithoutAuthentication(t *testing.T) {
	t.Parallel()
	b := fixture.Room{T: t, Node: fixture.Start(t)}
	b.Node.CreateRoom(t, "", `{"name":"demo","password":"pw-123456","hls":true}`)
	fixture.HLSGet(t, b.Node, "unauthorized", fixture.HLSIndex)
	fixture.HLSGet(t, b.Node, "not-live", fixture.HLSIndex+fixture.HLSKey(b, b.Guest("ann"), ""))
}

// TestHLSGivesNoKeyWhileARoomCloses changes a room between a request's authorization and
// its response. A key from that moment would outlast a later password.
func TestHLSGivesNoKeyWhileARoomCloses(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		n.CreateRoom(t, "", `{"name":"demo","hls":true}`)
		var done atomic.Bool
		var viewers sync.WaitGroup
		defer viewers.Wait()
		defer done.Store(true)
		for range 2 {
			viewers.Go(func() {
				for i := 0; i < 1000 && !done.Load(); i++ {
					if a := n.Do(t, "GET", "/v1/rooms/demo/hls", nil, ""); strings.Contains(a.Body, "key=") {
						t.Errorf("got %s for an anonymous caller, want no key", a.Body)
						return
					}
				}
			})
		}
		for range 20 {
			n.DoJSON(t, http.MethodPatch, "/v1/rooms/demo", "", `{"locked":true}`)
			n.DoJSON(t, http.MethodPatch, "/v1/rooms/demo", "", `{"locked":false}`)
		}
	})
}
