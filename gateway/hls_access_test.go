package gateway_test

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
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

type hlsURL struct {
	URL     string
	Expires *time.Time
}

// hlsKey returns the query of the URL that a token gets for the room "demo".
func hlsKey(b roomFixture, token, query string) string {
	b.t.Helper()
	_, key, _ := strings.Cut(decode[hlsURL](b.t, b.call("", "GET", "/v1/rooms/demo/hls"+query, token, "")).URL, "?")
	return "?" + key
}

func TestHLSAccess(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t, hlsWithoutFFmpeg)
	n, viewer := b.n, mint(t, claimsWith("ann", "demo", auth.Subscribe))
	b.set(`{"hls":true}`)
	n.createRoom(t, "all-admin-key", `{"name":"other","hls":true}`)
	publisher := hlsPublish(t, n, "demo", mint(t, claimsWith("encoder", "demo", auth.Publish)), hlsVideo(), hlsAudio())

	p := hlsOpen(t, n, bearerOf(viewer)...)
	playlist, key, _ := strings.Cut(p.path, "?")
	key = "?" + key
	for _, url := range []string{hlsIndex + key, p.path, p.next(), hlsIndex + "?token=" + viewer, playlist + "?token=" + viewer} {
		a := hlsGet(t, n, "", url)
		hlsWantHeaders(t, a, "Cache-Control", "private, no-store")
		if got, want := strings.Count(a.Body, ".m3u8?key="), strings.Count(a.Body, ".m3u8"); got != want || want == 0 || strings.Contains(a.Body, viewer) {
			t.Errorf("got %s, want a key, and no token, on each playlist URL", a.Body)
		}
	}
	for _, header := range [][]string{
		bearerOf(viewer),
		{"Sec-WebSocket-Protocol", "bearer." + viewer},
		{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte("ann:"+viewer))},
	} {
		hlsWantHeaders(t, hlsGet(t, n, "", hlsIndex, header...), "Cache-Control", "private, no-store")
		hlsWantHeaders(t, hlsGet(t, n, "", playlist, header...), "Cache-Control", "private, no-store")
	}
	hlsWantHeaders(t, hlsGet(t, n, "", p.segments[0]), "Cache-Control", "public, max-age=60, immutable")
	hlsGet(t, n, "unauthorized", playlist)
	hlsGet(t, n, "invalid-token", playlist+key[:len(key)-4])
	hlsGet(t, n, "invalid-token", "/hls/other/index.m3u8"+key)
	hlsGet(t, n, "unauthorized", "/v1/rooms/demo/hls"+key)
	hlsGet(t, n, "invalid-token", "/v1/me", bearerOf(strings.TrimPrefix(key, "?key="))...)
	if a := hlsGet(t, n, "", playlist+"?key=%22%0Ax", bearerOf(viewer)...); !strings.Contains(a.Body, `.m3u8?key=%22%0Ax"`) {
		t.Errorf("got %s, want the unchecked key escaped", a.Body)
	}

	// Nothing tells a private room from an unknown one.
	for _, file := range []string{"index.m3u8", "0123/v0.m3u8", "0123/v0-1-mac.m4s", path.Base(path.Dir(playlist)) + "/v0-1-mac.m4s"} {
		for _, query := range []string{"", "?key=AAAA"} {
			private, _, _ := strings.Cut(n.do(t, "GET", "/hls/demo/"+file+query, nil, "").Body, "request_id")
			unknown, _, _ := strings.Cut(n.do(t, "GET", "/hls/none/"+file+query, nil, "").Body, "request_id")
			if private != unknown {
				t.Errorf("%s: got %s for a private room and %s for an unknown one", file, private, unknown)
			}
		}
	}

	// Each of these takes effect at the next reload.
	n.revoke(t, "all-admin-key", `{"identity":"ann"}`)
	hlsGet(t, n, "token-revoked", p.path)

	guest := b.guest("bob")
	key = hlsKey(b, guest, "")
	hlsGet(t, n, "", playlist+key)
	b.kick(b.offer("", "/whep/demo", guest))
	hlsGet(t, n, "token-revoked", playlist+key)

	key = hlsKey(b, b.guest("cat"), "")
	moderator := hlsKey(b, mint(t, claimsWith("dan", "demo", auth.Subscribe, auth.Moderate)), "")
	b.set(`{"locked":true,"public":true}`)
	hlsGet(t, n, "room-locked", playlist+key)
	hlsGet(t, n, "room-locked", playlist)
	hlsWantHeaders(t, hlsGet(t, n, "", playlist+moderator), "Cache-Control", "private, no-store")
	b.set(`{"locked":false}`)
	hlsWantHeaders(t, hlsGet(t, n, "", hlsIndex), "Cache-Control", "public, max-age=1", "Sluice-Access", "public")
	if a := hlsGet(t, n, "", playlist+key); strings.Contains(a.Body, "key=") {
		t.Errorf("got %s, want no key in a playlist that a CDN may store", a.Body)
	}
	if got := decode[hlsURL](t, b.call("", "GET", "/v1/rooms/demo/hls", "", "")); got.URL != n.URL()+hlsIndex || got.Expires != nil {
		t.Errorf("got %+v, want the plain URL", got)
	}
	b.set(`{"public":false}`)
	hlsGet(t, n, "unauthorized", playlist)
	hlsGet(t, n, "", playlist+key)
	b.set(`{"password":"pw-changed"}`)
	hlsGet(t, n, "token-revoked", playlist+key)

	publisher.Close() // or it would reconnect, and create the room again
	b.call("", http.MethodDelete, "/v1/rooms/demo", "all-admin-key", "")
	hlsGet(t, n, "token-revoked", playlist+moderator)
	n.createRoom(t, "all-admin-key", `{"name":"demo","hls":true}`)
	hlsGet(t, n, "token-revoked", playlist+moderator)
	hlsGet(t, n, "not-found", p.segments[0])
}

func TestHLSKeyExpires(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	claims := claimsWith("ann", "demo", auth.Subscribe)
	claims.Expires = time.Now().Add(time.Hour).Truncate(time.Second)
	token := mint(t, claims)
	b.call("hls-off", "GET", "/v1/rooms/demo/hls", token, "")
	b.set(`{"hls":true}`)
	if got := decode[hlsURL](t, b.call("", "GET", "/v1/rooms/demo/hls", token, "")); !got.Expires.Equal(claims.Expires) {
		t.Errorf("got the expiry %v, want the token's, %v", got.Expires, claims.Expires)
	}
	for _, ttl := range []string{"", "0", "86401", "1h", "1&ttl=2"} {
		b.call("query-malformed", "GET", "/v1/rooms/demo/hls?ttl="+ttl, token, "")
	}
	hlsGet(t, b.n, "not-live", hlsIndex+hlsKey(b, token, ""))
	short := hlsIndex + hlsKey(b, token, "?ttl=1")
	gatewaytest.Eventually(t, "the key has expired", func() bool { return problemName(t, b.n.do(t, "GET", short, nil, "")) == "token-expired" })
	// Unlike other failures of HLS, guesses are limited.
	gatewaytest.Eventually(t, "guesses are limited", func() bool {
		var guesses sync.WaitGroup // concurrent, to outrun the limit on a busy machine
		var limited atomic.Bool
		for range 100 {
			guesses.Go(func() {
				if hlsStatus(t, b.n, hlsIndex+"?key=AAAA") == http.StatusTooManyRequests {
					limited.Store(true)
				}
			})
		}
		guesses.Wait()
		return limited.Load()
	})
	hlsGet(t, b.n, "token-expired", short)
}

// TestHLSPasswordWithoutAuthentication checks that a password makes a room private on an
// open node.
func TestHLSPasswordWithoutAuthentication(t *testing.T) {
	t.Parallel()
	b := roomFixture{t, start(t)}
	b.n.createRoom(t, "", `{"name":"demo","password":"pw-123456","hls":true}`)
	hlsGet(t, b.n, "unauthorized", hlsIndex)
	hlsGet(t, b.n, "not-live", hlsIndex+hlsKey(b, b.guest("ann"), ""))
}

// TestHLSGivesNoKeyWhileARoomCloses changes a room between a request's authorization and
// its response. A key from that moment would outlast a later password.
func TestHLSGivesNoKeyWhileARoomCloses(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.createRoom(t, "", `{"name":"demo","hls":true}`)
	var done atomic.Bool
	var viewers sync.WaitGroup
	defer viewers.Wait()
	defer done.Store(true)
	for range 2 {
		viewers.Go(func() {
			for i := 0; i < 1000 && !done.Load(); i++ {
				if a := n.do(t, "GET", "/v1/rooms/demo/hls", nil, ""); strings.Contains(a.Body, "key=") {
					t.Errorf("got %s for an anonymous caller, want no key", a.Body)
					return
				}
			}
		})
	}
	for range 20 {
		n.doJSON(t, http.MethodPatch, "/v1/rooms/demo", "", `{"locked":true}`)
		n.doJSON(t, http.MethodPatch, "/v1/rooms/demo", "", `{"locked":false}`)
	}
}
