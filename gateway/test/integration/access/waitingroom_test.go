//go:build e2e

package access_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func startWaitingRoom(t *testing.T) fixture.Room {
	t.Helper()
	b := fixture.StartRoom(t, fixture.WithICEServers(t), fixture.HLSWithoutFFmpeg)
	b.Set(`{"waiting_room":true,"hls":true}`)
	return b
}

func withPrevious(body, token string) string {
	return strings.TrimSuffix(body, "}") + `,"previous":"` + token + `"}`
}

func TestWaitingRoomClosesEveryRoute(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.WithICEServers(t), fixture.HLSWithoutFFmpeg)
		b.Set(`{"hls":true}`)
		early, jwt := b.Guest("early"), fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Publish, auth.Subscribe))
		key := fixture.Decode[struct{ URL string }](t, b.Call("", "GET", "/v1/rooms/demo/hls", jwt, "")).URL
		ticketURL := b.Node.Join(t, "demo", "", fixture.WithPassword("early")).Events
		b.WantICEServers(jwt, true)
		b.Call("", "PATCH", "/v1/rooms/demo", "moderate-key", `{"waiting_room":true}`)

		b.WantKeptOut("not-admitted", early)
		b.WantKeptOut("not-admitted", jwt)
		b.Offer("not-admitted", "/whep/demo", "watch-key-1")
		for _, url := range []string{key, ticketURL} {
			b.Call("not-admitted", "GET", strings.TrimPrefix(url, b.Node.URL()), "", "")
		}
		b.Ticket(early, `{}`) // a renewal
		b.Ticket(jwt, `{}`)
		b.Ticket("", b.Invite(`{}`).As("bob"))
		b.Ticket("", `{"identity":"chair"}`)                 // a member's name proves nothing
		b.Ticket("publish-key", fixture.WithPassword("cam")) // an encoder's key does not vouch for a guest
		b.Ticket("", withPrevious(fixture.WithPassword("early"), early))
		b.RefuseJoin("join-refused", "", `{"identity":"eve","password":"wrong"}`)

		b.WantText(b.Set(`{"public":true}`), "anonymous viewers are refused")
		b.Offer("not-admitted", "/whep/demo", "")
		b.Call("not-admitted", "GET", "/hls/demo/index.m3u8", "", "")
		b.WantICEServers("", false)
	})
}

func TestWaitingTicket(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := startWaitingRoom(t)
		ticket := b.Ticket("", fixture.WithPassword("ann"))
		b.WantKeptOut("invalid-token", ticket)
		b.RefuseJoin("invalid-token", ticket, `{}`)
		b.Ticket("", withPrevious(fixture.WithPassword("ann"), ticket))
		b.Call("invalid-token", "GET", "/v1/rooms/demo/events?ticket="+ticket, "", "")
		b.Call("invalid-token", "GET", "/v1/rooms/demo/waiting", ticket, "")
		b.Call("insufficient-scope", "POST", "/v1/rooms/other/join/wait", ticket, "")
		b.Call("invalid-token", "POST", fixture.WaitPath, "moderate-key", "")

		for _, c := range []struct{ change, problem, undo string }{
			{`{"locked":true}`, "room-locked", `{"locked":false}`},
			{`{"password":"another one"}`, "token-revoked", `{"password":"pw-123456"}`},
			{`{"waiting_room":false}`, "", `{}`},
		} {
			client := b.Knock("", fixture.WithPassword("bob"))
			b.Set(c.change)
			client.Result(c.problem)
			b.AwaitWaiting(0)
			b.Set(c.undo)
		}
	})
}

func TestWhoSkipsTheWaitingRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := startWaitingRoom(t)
		for _, claims := range []auth.Claims{
			fixture.ClaimsWith("host", "demo", auth.Moderate, auth.Subscribe),
			fixture.ClaimsWith("boss", "demo", auth.Admin, auth.Subscribe),
			fixture.ClaimsWith("chair", "demo", auth.Subscribe),
		} {
			b.WantInside(fixture.Mint(t, claims))
			b.WantInside(b.Join(fixture.Mint(t, claims), `{}`))
		}
		b.Offer("", "/whip/demo/stage", "publish-key")
		b.Offer("not-admitted", "/whip/demo/x", fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Publish)))

		// Those who are in the call when it is switched on stay, but a shared key is no person.
		b.Set(`{"waiting_room":false}`)
		ann := b.Guest("ann")
		session := b.Offer("", "/whep/demo", ann)
		b.Offer("", "/whep/demo", "watch-key-1")
		b.Set(`{"waiting_room":true}`)
		b.WantInside(ann)
		renewed := b.Join(ann, `{}`)
		b.Ticket("", fixture.WithPassword("ann"))
		b.Offer("not-admitted", "/whep/demo", "watch-key-1")
		b.Call("", "DELETE", session, "", "")
		b.WantInside(renewed)

		// A token from a key cannot be renewed by itself, and the lock must not end its call.
		b.Set(`{"waiting_room":false}`)
		const bob = `{"identity":"bob"}`
		previous := b.Join("watch-key-1", bob)
		b.Offer("", "/whep/demo", previous)
		b.Set(`{"waiting_room":true,"locked":true}`)
		b.RefuseJoin("room-locked", "watch-key-1", bob)
		b.Offer("", "/whep/demo", b.Join("watch-key-1", withPrevious(bob, previous)))
	})
}

// A guest can hold several tokens, under any names, of which a moderator removes only one.
func TestRemovalCancelsAdmissionsByPresence(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.WithICEServers(t), fixture.HLSWithoutFFmpeg)
		b.Set(`{"hls":true}`)
		tokens := []string{b.Guest("eve"), b.Guest("eve"), b.Guest("mallory"), b.Guest("ann")}
		var sessions []string
		for _, token := range tokens {
			sessions = append(sessions, b.Offer("", "/whep/demo", token))
		}
		b.Set(`{"waiting_room":true}`)
		sameName, otherName, ann := b.Join(tokens[1], `{}`), b.Join("", withPrevious(fixture.WithPassword("mallory"), tokens[2])), b.Join(tokens[3], `{}`)
		b.Call("", "DELETE", sessions[1], "", "")
		b.Call("", "DELETE", sessions[2], "", "")
		otherName = b.Join("", withPrevious(fixture.WithPassword("mallory"), otherName))
		key := fixture.Decode[struct{ URL string }](t, b.Call("", "GET", "/v1/rooms/demo/hls", sameName, "")).URL
		admitted := b.Admitted("", fixture.WithPassword("eve"))

		time.Sleep(time.Second)
		b.Kick(sessions[0])
		for _, token := range []string{sameName, otherName} {
			b.WantKeptOut("not-admitted", token)
			b.Ticket(token, `{}`)
		}
		b.Call("not-admitted", "GET", strings.TrimPrefix(key, b.Node.URL()), "", "")
		b.Ticket("", withPrevious(fixture.WithPassword("eve"), sameName))

		// Guests who are still in the call stay, as do those whom a moderator has admitted.
		b.WantCause(sessions[3], "")
		b.WantInside(ann)
		b.WantInside(admitted)
		b.WantInside(b.Admitted(sameName, `{}`))

		// A renewal does not outlast the removal by being made while nobody has to wait.
		b.Set(`{"waiting_room":false}`)
		otherName = b.Join(otherName, `{}`)
		b.Set(`{"waiting_room":true}`)
		b.Offer("not-admitted", "/whep/demo", otherName)
	})
}

func TestAdmitAndDeny(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := startWaitingRoom(t)
		jwt := fixture.Mint(t, fixture.ClaimsWith("bob", "demo", auth.Subscribe))
		ann, bob, eve, gone := b.Knock("", fixture.WithPassword("ann")), b.Knock(jwt, `{}`), b.Knock("", fixture.WithPassword("eve")), b.Knock("", fixture.WithPassword("gone"))
		gone.Leave()
		list := b.AwaitWaiting(3)
		if list[0].Identity != "ann" || !list[0].Claimed || list[1].Identity != "bob" || list[1].Claimed {
			t.Fatalf("got %+v, want the guest ann and then the proved bob", list)
		}
		const deny = "/v1/rooms/demo/waiting/deny"
		for _, body := range []string{`{}`, `{"ids":[]}`, `{"ids":["a"],"all":true}`} {
			b.Call("field-invalid", "POST", deny, "moderate-key", body)
		}
		b.Call("", "POST", deny, "moderate-key", `{"ids":["`+list[2].ID+`"]}`)
		b.Call("not-waiting", "POST", "/v1/rooms/demo/waiting/admit", "moderate-key", `{"ids":["`+list[2].ID+`"]}`)
		eve.Result("admission-denied")
		b.AdmitAll()
		annToken, bobToken := ann.Result(""), bob.Result("")
		b.WantInside(annToken)
		b.WantICEServers(annToken, true)
		b.Call("insufficient-scope", "GET", "/v1/rooms/demo/waiting", annToken, "")

		// The admission survives a renewal and a reload, but is not for another identity.
		b.WantInside(b.Join(annToken, `{}`))
		b.WantInside(b.Join(jwt, withPrevious(`{"name":"Bob"}`, bobToken)))
		b.Ticket("", withPrevious(fixture.WithPassword("eve"), annToken))
		reloaded := b.Join("", withPrevious(fixture.WithPassword("ann"), annToken))

		// A removal cancels all of its tokens.
		b.Kick(b.Offer("", "/whep/demo", reloaded))
		b.WantKeptOut("token-revoked", annToken)
		b.Call("token-revoked", "POST", fixture.WaitPath, ann.Ticket, "")
		b.Ticket("", withPrevious(fixture.WithPassword("ann"), annToken))

		// So does the end of the call.
		late := b.Knock("", fixture.WithPassword("late"))
		b.Call("", "POST", "/v1/rooms/demo/end", "moderate-key", "")
		late.Result("token-revoked")
		b.Offer("not-admitted", "/whep/demo", bobToken)
		b.Call("token-revoked", "POST", fixture.WaitPath, bob.Ticket, "")
		b.WantInside(b.Admitted(jwt, withPrevious(`{"name":"Bob"}`, bobToken)))
	})
}

func TestWaitingRoomWithoutAuthentication(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithICEServers(t), fixture.HLSWithoutFFmpeg)}
		b.WantText(b.Call("", "POST", "/v1/rooms", "", `{"name":"demo","wait":true,"hls":true,"waiting_room":true}`), "can admit people")
		b.WantKeptOut("not-admitted", "")
		b.WantKeptOut("not-admitted", b.Ticket("", `{"identity":"eve"}`))
		ann := b.Admitted("", `{"identity":"ann"}`)
		b.WantInside(ann)
		b.Kick(b.Offer("", "/whep/demo", ann))
		b.WantKeptOut("not-admitted", ann)
		b.Ticket(ann, withPrevious(`{"identity":"ann"}`, ann))
	})
}

func TestWaitingRoomInACluster(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithKeys(t), fixture.WithICEServers(t), fixture.HLSWithoutFFmpeg)
		first, second := fixture.Room{T: t, Node: nodes[0]}, fixture.Room{T: t, Node: nodes[1]}
		second.Node.CreateRoom(t, "all-admin-key", `{"name":"demo","password":"pw-123456","guests":["publish","subscribe"],"wait":true,"hls":true,"waiting_room":true}`)
		second.WantKeptOut("not-admitted", fixture.Mint(t, fixture.ClaimsWith("eve", "demo", auth.Publish, auth.Subscribe)))
		ann := second.Knock("", fixture.WithPassword("ann"))
		first.AdmitAll()
		token := ann.Result("")
		bob := first.Knock("", fixture.WithPassword("bob"))
		second.Call("room-unowned", "GET", "/v1/rooms/demo/placement", "admin-key-1", "") // waiting has claimed nothing

		session := second.Offer("", "/whip/demo/ann", token)
		owner := fixture.Decode[struct{ Owner string }](t, second.Call("", "GET", "/v1/rooms/demo/placement", "admin-key-1", "")).Owner
		second.Call("", "POST", "/v1/rooms/demo/move", "admin-key-1", fmt.Sprintf(`{"to":%q}`, map[string]string{"n1": "n2", "n2": "n1"}[owner]))
		for _, b := range []fixture.Room{first, second} {
			b.WantInside(token)
			b.AwaitWaiting(1)
		}
		second.AdmitAll()
		first.WantInside(bob.Result(""))

		first.Call("", "POST", "/v1/rooms/demo/end", "moderate-key", "")
		// The session's node learns of the end from the registry.
		gatewaytest.Eventually(t, "the session has ended", func() bool { return second.Node.CauseOf(t, session) != "" })
		second.AwaitCause(session, "room-ended")
	})
}
