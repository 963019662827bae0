//go:build e2e

package access_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const (
	guestsWatch  = `"guests":["subscribe"]`
	guestsDoBoth = `"guests":["publish","subscribe"]`
	guestsRemedy = "sluice rooms update demo --guests publish,subscribe"
)

func TestGuestsOnlyWatchByDefault(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t))}
		b.Node.CreateRoom(t, "all-admin-key", `{"name":"demo","password":"pw-123456","wait":true}`)
		for _, token := range []string{b.Guest("ann"), b.Join("", b.Invite(`{}`).As("bob"))} {
			b.Offer("", "/whep/demo", token)
			b.Offer("insufficient-scope", "/whip/demo", token)
			b.WantText(b.OfferFrom(1, "/whip/demo", token, ""), guestsRemedy)
		}
		b.WantText(b.Call("field-invalid", "POST", "/v1/rooms/demo/invites", "admin-key-1", `{"grants":["publish"]}`), guestsRemedy)
		b.Set(`{` + guestsDoBoth + `}`)
		b.Offer("", "/whip/demo", b.Guest("cy"))
		b.WantText(b.Set(`{"guests":null}`), guestsWatch)
	})
}

func TestInviteThatCreatesItsRoom(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]string{`{}`: guestsWatch, `{"grants":["publish","subscribe"]}`: guestsDoBoth} {
		sim.Run(t, func(t *testing.T) {
			b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t))}
			b.Invite(body)
			b.WantText(b.Call("", "GET", "/v1/rooms/demo", "all-admin-key", ""), want)
		})
	}
}

// TestGuestsOfStoredRooms starts each case with a room that has no guests, as 0.6.0 stored it.
func TestGuestsOfStoredRooms(t *testing.T) {
	t.Parallel()
	const source = "/v1/rooms/demo/sources/cam"
	addSource := func(b fixture.Room) {
		b.Call("", "PUT", source, "all-admin-key", `{"url":"rtsp://127.0.0.1:9/cam","on_demand":true}`)
	}
	addKey := func(b fixture.Room) { b.StreamKey() }
	deleteKey := func(b fixture.Room) {
		id := b.Node.Registry().Items(cluster.StreamKeyItem, "demo")[0].Name
		b.Call("", "DELETE", "/v1/rooms/demo/keys/"+id, "all-admin-key", "")
	}
	set := func(change string) func(fixture.Room) { return func(b fixture.Room) { b.Set(change) } }
	for name, c := range map[string]struct {
		stored, change func(fixture.Room)
		want           string
	}{
		"a meeting is made public":  {set(`{}`), set(`{"public":true}`), guestsDoBoth},
		"a meeting gets a key":      {set(`{}`), addKey, guestsDoBoth},
		"a meeting gets a source":   {set(`{}`), addSource, guestsDoBoth},
		"a public room is closed":   {set(`{"public":true}`), set(`{"public":false}`), guestsWatch},
		"a broadcast loses its key": {addKey, deleteKey, guestsWatch},
		"a camera loses its source": {addSource, func(b fixture.Room) { b.Call("", "DELETE", source, "all-admin-key", "") }, guestsWatch},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t), fixture.WithDialLoopback)}
				b.Node.CreateRoom(t, "all-admin-key", `{"name":"demo"}`)
				c.stored(b)
				room, _ := b.Node.Registry().Room("demo")
				room.Guests = nil
				if _, err := b.Node.Registry().UpdateRoom(t.Context(), cluster.Request{}, room, 0); err != nil {
					t.Fatal(err)
				}
				b.WantText(b.Call("", "GET", "/v1/rooms/demo", "all-admin-key", ""), c.want)
				c.change(b)
				b.WantText(b.Call("", "GET", "/v1/rooms/demo", "all-admin-key", ""), c.want)
			})
		})
	}
}

func TestGuestCannotReplaceItsNamesake(t *testing.T) {
	t.Parallel()
	for name, room := range map[string]string{"password": fixture.DemoRoomJSON, "open room": `{"name":"demo"}`} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				b := fixture.Room{T: t, Node: fixture.Start(t)}
				b.Node.CreateRoom(t, "", room)
				first := b.Guest("anna")
				b.Publish("anna", first, "anna")
				b.Offer("publication-busy", "/whip/demo/anna", b.Guest("anna"))
				b.Offer("", "/whip/demo/anna", b.Join(first, `{}`))
				b.Offer("", "/whip/demo/anna", b.Join("", fmt.Sprintf(`{"identity":"anna","password":"pw-123456","previous":%q}`, first)))
			})
		})
	}
}

func TestLockCoversChat(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		events := b.Node.URL() + "/v1/rooms/demo/events"
		viewer := b.Guest("ann")
		absentGuest := b.Guest("ann")
		bot := fixture.Mint(t, fixture.ClaimsWith("bot", "demo", auth.Subscribe))
		b.Offer("", "/whep/demo", viewer)
		fixture.OpenStream(t, sim.Client(t), events, fixture.BearerOf(bot)...)
		b.Set(`{"locked":true}`)
		for token, problem := range map[string]string{
			viewer: "", bot: "", "moderate-key": "", "admin-key-1": "",
			absentGuest: "room-locked", "watch-key-1": "room-locked",
		} {
			b.Call(problem, "GET", "/v1/rooms/demo/messages", token, "")
			b.Call(problem, "POST", "/v1/rooms/demo/messages", token, `{"text":"hello"}`)
			b.Call(problem, "GET", "/v1/rooms/demo/participants", token, "")
			stream := fixture.OpenStream(t, sim.Client(t), events, fixture.BearerOf(token)...)
			if got := stream.Response.StatusCode == http.StatusOK; got != (problem == "") {
				t.Errorf("events of %.12s: got status %d, want problem %q", token, stream.Response.StatusCode, problem)
			}
		}
	})
}

func TestLockCoversChatWithoutAuthentication(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.Room{T: t, Node: fixture.Start(t)}
		b.Node.CreateRoom(t, "", `{"name":"demo"}`)
		guest := b.Join("", `{"identity":"ann"}`)
		b.Set(`{"locked":true}`)
		b.Call("room-locked", "GET", "/v1/rooms/demo/messages", guest, "")
		b.Call("", "GET", "/v1/rooms/demo/messages", "", "") // as the admin page does
		foreign := b.Node.Do(t, "GET", "/v1/rooms/demo/messages", []string{"Origin", "https://other.example"}, "")
		if got := fixture.ProblemName(t, foreign); got != "room-locked" {
			t.Errorf("a page of another origin: got %q, want room-locked", got)
		}
	})
}

func TestBackendsUsersWait(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Set(`{"waiting_room":true}`)
		backend := fixture.Mint(t, fixture.ClaimsWith("backend", "demo", auth.All))
		for _, c := range []struct {
			query, body string
			want        int
		}{
			{"", `{"identity":"bob"}`, http.StatusAccepted},
			{"?pass_lock=true", `{"identity":"bob"}`, http.StatusCreated},
			{"", `{}`, http.StatusCreated}, // as itself
		} {
			if got := b.Call("", "POST", "/v1/rooms/demo/join"+c.query, backend, c.body).StatusCode; got != c.want {
				t.Errorf("join%s with %s: got %d, want %d", c.query, c.body, got, c.want)
			}
		}
	})
}
