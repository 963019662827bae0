//go:build e2e

package calls_test

import (
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestReturnToLockedRoom(t *testing.T) {
	t.Parallel()
	wait := func(d time.Duration) func(fixture.Room) { return func(fixture.Room) { time.Sleep(d) } }
	for name, tt := range map[string]struct {
		meanwhile func(fixture.Room)
		problem   string
	}{
		"at once":        {wait(0), ""},
		"after a minute": {wait(time.Minute), ""},
		"too late":       {wait(2*time.Minute + time.Second), "room-locked"},
		"locked again": {func(b fixture.Room) {
			b.Set(`{"locked":false}`)
			b.Set(`{"locked":true}`)
		}, "room-locked"},
		"first token revoked": {func(b fixture.Room) { b.Node.Revoke(b.T, "all-admin-key", `{"token_id":"first"}`) }, "room-locked"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				b := fixture.StartRoom(t)
				token := func(identity, id string) string {
					claims := fixture.ClaimsWith(identity, "demo", auth.Publish, auth.Subscribe)
					claims.ID = id
					return fixture.Mint(t, claims)
				}
				host := fixture.OpenRoomTab(t, b.Node, token("host", "host"), fixture.TabQuery("host"))
				tab := fixture.OpenRoomTab(t, b.Node, token("ann", "first"), fixture.TabQuery("ann"))
				b.Set(`{"locked":true}`)
				if err := tab.Conn.Close(websocket.StatusNormalClosure, ""); err != nil {
					t.Fatal(err)
				}
				host.WantLeft(tab.ID, "left")
				tt.meanwhile(b)
				b.Offer("room-locked", "/whep/demo", token("bob", "other"))
				b.Call("room-locked", "GET", "/v1/rooms/demo/info", token("bob", "other"), "")
				b.Call(tt.problem, "GET", "/v1/rooms/demo/info", token("ann", "second"), "")
				b.Offer(tt.problem, "/whep/demo", token("ann", "second"))
			})
		})
	}
}
