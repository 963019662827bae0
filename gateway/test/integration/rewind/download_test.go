//go:build e2e

package rewind_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestRunningClipObeysAChange changes something while a client has not read its clip yet.
func TestRunningClipObeysAChange(t *testing.T) {
	t.Parallel()
	setting := func(body string) func(fixture.Room) { return func(b fixture.Room) { b.Set(body) } }
	erasure := func(query string) func(fixture.Room) {
		return func(b fixture.Room) { b.Call("", http.MethodDelete, fixture.DVRList+query, "record-key-1", "") }
	}
	revocation := func(identity string) func(fixture.Room) {
		return func(b fixture.Room) { b.Node.Revoke(b.T, "all-admin-key", `{"identity":"`+identity+`"}`) }
	}
	for name, c := range map[string]struct {
		change                  func(fixture.Room)
		anonymousEnds, annsEnds bool
	}{
		"her token expires":      {func(fixture.Room) {}, false, false},
		"she is revoked":         {revocation("ann"), false, true},
		"another is revoked":     {revocation("bob"), false, false},
		"private":                {setting(`{"public":false}`), true, false},
		"hidden from viewers":    {setting(`{"dvr":{"viewers":false}}`), true, true},
		"erased":                 {erasure(""), true, true},
		"erased before the clip": {erasure("?to=5m"), false, false},
		"off and on": {func(b fixture.Room) {
			b.Set(`{"dvr":null}`)
			b.Set(`{"dvr":{"viewers":true}}`)
		}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				b := fixture.StartRoom(t, fixture.WithDVR)
				b.Set(`{"hls":true,"public":true,"dvr":{"viewers":true}}`)
				publishLargeClip(t, b.Node, "publish-key")
				claims := fixture.ClaimsWith("ann", "demo", auth.Subscribe)
				claims.Expires = time.Now().Add(time.Second)
				anonymous := startDownload(t, b.Node, 1, shortClip)
				anns := startDownload(t, b.Node, 1, shortClip, fixture.BearerOf(fixture.Mint(t, claims))...)
				time.Sleep(time.Second)
				c.change(b)
				time.Sleep(time.Second)
				if _, err := io.Copy(io.Discard, anonymous); (err != nil) != c.anonymousEnds {
					t.Errorf("the anonymous download: got %v, want ended=%t", err, c.anonymousEnds)
				}
				if _, err := io.Copy(io.Discard, anns); (err != nil) != c.annsEnds {
					t.Errorf("Ann's download: got %v, want ended=%t", err, c.annsEnds)
				}
			})
		})
	}
}
