//go:build e2e

package access_test

import (
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestMuteAll(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		for _, name := range []string{"ann", "bob"} {
			b.Publish(name, b.Guest(name), name)
		}
		const path = "/v1/rooms/demo/mute"
		b.Call("field-invalid", "POST", path, "moderate-key", `{"except":["ann"]}`)
		b.Call("insufficient-scope", "POST", path, b.Guest("eve"), `{"audio":true}`)
		type muted = struct{ Audio, Video bool }
		for _, step := range []struct {
			body     string
			ann, bob muted
		}{
			{`{"audio":true,"except":["ann"]}`, muted{}, muted{Audio: true}},
			{`{"video":true}`, muted{Video: true}, muted{true, true}},
			{`{"audio":false}`, muted{Video: true}, muted{Video: true}},
		} {
			b.Call("", "POST", path, "moderate-key", step.body)
			got := fixture.Decode[struct{ Items []fixture.LivePublication }](t, b.Call("", "GET", "/v1/rooms/demo/publications", "admin-key-1", "")).Items
			if got[0].Muted != step.ann || got[1].Muted != step.bob {
				t.Errorf("%s: got %+v, want %+v and %+v", step.body, got, step.ann, step.bob)
			}
		}
	})
}

func TestEndCallKeepsTheRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		invite := b.Invite(`{}`)
		for range 2 {
			session := b.Offer("", "/whep/demo", b.Join("", invite.As("ann")))
			b.Call("", "POST", "/v1/rooms/demo/end", "moderate-key", "")
			b.AwaitCause(session, "room-ended")
			b.WantText(b.Call("", "GET", "/v1/rooms/demo", "admin-key-1", ""), `"protected":true`)
		}
		b.Call("", "DELETE", "/v1/rooms/demo", "admin-key-1", "")
		b.Call("room-not-found", "POST", "/v1/rooms/demo/end", "moderate-key", "")

		session := b.Offer("", "/whip/demo", "publish-key") // an implicit room
		b.Call("", "POST", "/v1/rooms/demo/end", "moderate-key", "")
		b.AwaitCause(session, "room-ended")
	})
}

// A host who has locked the room and reloads the page must get back in.
func TestModeratorJoinsALockedRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Set(`{"locked":true}`)
		const path = "/v1/rooms/demo/join?pass_lock="
		host := fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Moderate, auth.Publish))
		b.Offer("", "/whip/demo/host", fixture.Decode[struct{ Token string }](t, b.Call("", "POST", path+"true", host, `{}`)).Token)
		b.Call("query-malformed", "POST", path+"yes", host, `{}`)
		b.Call("room-locked", "POST", path+"true", "", fixture.WithPassword("eve"))
		// The lock applies to the users whom a backend joins with such a token.
		b.Offer("room-locked", "/whip/demo/ann", b.Join(host, `{"identity":"ann"}`))
	})
}
