//go:build e2e

package rtsp_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestAdmission(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t)
		r.dial(viewerKey).do(404, "DESCRIBE", "", "") // after waiting
		r.publish("main", "H264")
		r.dial("").do(401, "DESCRIBE", "", "")
		r.dial("wrong-key").do(401, "DESCRIBE", "", "")
		r.dial("other-room-key").do(403, "DESCRIBE", "", "")
		r.dial(viewerKey).do(404, "DESCRIBE", "/a/b", "")
		r.dial("").do(200, "DESCRIBE", "/main?token="+fixture.Sign(t, fixture.ClaimsFor("subscribe")), "")
		r.Set(`{"public":true,"wait":false,"max_viewers":2}`)
		r.dial("").do(404, "DESCRIBE", "/absent", "")
		r.play("")
		r.dial(viewerKey).do(503, "DESCRIBE", "", "")
		r.Set(`{"rtsp":false,"max_viewers":0}`)
		r.dial(viewerKey).do(404, "DESCRIBE", "", "")
	})
}

func TestSetting(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := fixture.StartRoom(t)
		r.Call("insufficient-scope", "PATCH", "/v1/rooms/demo", "moderate-key", `{"rtsp":true,"locked":true}`)
		r.WantText(r.Set(`{"rtsp":true}`), `"rtsp":true`, "without --rtsp")
		r.Call("room-encrypted", "PATCH", "/v1/rooms/demo", admin, `{"e2ee":true}`)
	})
}

func TestEnd(t *testing.T) {
	for _, c := range []struct {
		cause string
		end   func(room, *client)
	}{
		{"kicked", func(r room, _ *client) { r.Kick(r.Node.SessionOf(r.T, "viewer")) }},
		{"token-revoked", func(r room, _ *client) { r.Node.Revoke(r.T, admin, `{"identity":"ann"}`) }},
		{"room-ended", func(r room, _ *client) { r.Set(`{"rtsp":false}`) }},
		{"room-ended", func(r room, _ *client) { r.Call("", "DELETE", "/v1/rooms/demo", admin, "") }},
		{"codec-refused", func(r room, _ *client) { r.publish("other", "VP8"); r.Set(`{"program":"other"}`) }},
		{"closed-by-peer", func(_ room, c *client) { c.send("TEARDOWN", "", "") }},
		{"stream-malformed", func(_ room, c *client) { fmt.Fprint(c, strings.Repeat("\n", 200<<10)) }},
	} {
		t.Run(c.cause, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				r := startRoom(t)
				r.publish("main", "H264")
				viewer := r.play(fixture.Sign(t, fixture.ClaimsFor("subscribe")))
				viewer.read(2 * time.Second)
				session := r.Node.SessionOf(t, "viewer")
				c.end(r, viewer)
				viewer.wantEnd(3 * time.Second)
				r.AwaitCause(session, c.cause)
				if info, _ := r.Node.Rooms().Info("demo"); info.Viewers != 0 {
					t.Errorf("got %d viewers, want 0", info.Viewers)
				}
			})
		})
	}
}

func TestLimitsOfSetup(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t)
		r.publish("main", "H264")
		c := r.dial("")
		c.do(401, "SETUP", "/track=video", "RTP/AVP/TCP")
		c.do(455, "PLAY", "", "")
		c.do(501, "ANNOUNCE", "", "")
		time.Sleep(9 * time.Second)
		c.do(200, "OPTIONS", "", "")
		c.wantEnd(2 * time.Second)

		r.dial("").do(400, "OPTIONS", strings.Repeat("x", 64<<10), "")

		c = r.dial(viewerKey)
		c.do(200, "DESCRIBE", "", "")
		c.do(455, "DESCRIBE", "2", "")
		c.do(461, "SETUP", "/track=video", "RTP/AVP;unicast;client_port=2-3")
		c.do(455, "PLAY", "", "")
		c.wantEnd(11 * time.Second)
	})
}

func TestAnonymousClientGetsOnlyWhatIsOnAir(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := startRoom(t)
		r.Set(`{"public":true}`)
		r.publish("main", "H264")
		r.publish("slate", "H264")
		main := r
		main.url = r.url.JoinPath("main")
		viewer := main.play("")
		viewer.wantMedia()
		r.Set(`{"program":"slate"}`)
		viewer.wantEnd(time.Second)
		main.dial("").do(401, "DESCRIBE", "", "")
		main.play(viewerKey).wantMedia()
		r.play("").wantMedia()
	})
}
