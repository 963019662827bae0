package gateway_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const waitPath = "/v1/rooms/demo/join/wait"

type waitingPerson struct {
	ID, Identity string
	Claimed      bool
}

// waitingClient repeats its request to the waiting room, as a page does.
type waitingClient struct {
	b      roomFixture
	ticket string
	leave  context.CancelFunc
	done   chan struct{}
	answer struct{ Token, Type string } // valid after done
}

// ticket joins and requires the answer that tells the caller to wait.
func (b roomFixture) ticket(token, body string) string {
	b.t.Helper()
	a := b.call("", "POST", "/v1/rooms/demo/join", token, body)
	if a.StatusCode != http.StatusAccepted {
		b.t.Fatalf("join %s: got %d, want 202", body, a.StatusCode)
	}
	return decode[struct{ Ticket string }](b.t, a).Ticket
}

// knock joins and waits. It returns once moderators can see the caller.
func (b roomFixture) knock(token, body string) *waitingClient {
	b.t.Helper()
	ctx, leave := context.WithCancel(b.t.Context())
	c := &waitingClient{b: b, ticket: b.ticket(token, body), leave: leave, done: make(chan struct{})}
	before := len(b.waiting())
	b.t.Cleanup(func() { <-c.done })
	go func() {
		defer close(c.done)
		for c.poll(ctx) {
		}
	}()
	b.awaitWaiting(before + 1)
	return c
}

func (c *waitingClient) poll(ctx context.Context) (again bool) {
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, c.b.n.URL()+waitPath, nil)
	r.Header.Set("Authorization", "Bearer "+c.ticket)
	res, err := c.b.n.Client.Do(r)
	if err != nil {
		return false
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	if res.StatusCode == http.StatusNoContent || res.StatusCode >= http.StatusInternalServerError {
		return true
	}
	_ = json.Unmarshal(body, &c.answer) // result reports an empty answer
	return false
}

// result requires the named problem or, for "", returns the room token.
func (c *waitingClient) result(problem string) string {
	c.b.t.Helper()
	<-c.done
	if got := strings.TrimPrefix(c.answer.Type, "/problems/"); got != problem || problem == "" && c.answer.Token == "" {
		c.b.t.Fatalf("the wait ended with %+v, want the problem %q", c.answer, problem)
	}
	return c.answer.Token
}

func (b roomFixture) waiting() []waitingPerson {
	b.t.Helper()
	return decode[struct{ Items []waitingPerson }](b.t, b.call("", "GET", "/v1/rooms/demo/waiting", "moderate-key", "")).Items
}

// awaitWaiting follows the list until it has n people.
func (b roomFixture) awaitWaiting(n int) []waitingPerson {
	b.t.Helper()
	var list struct {
		Items   []waitingPerson
		Version string
	}
	gatewaytest.Eventually(b.t, fmt.Sprint(n, " people wait"), func() bool {
		a := b.n.doJSON(b.t, "GET", "/v1/rooms/demo/waiting?version="+list.Version, "moderate-key", "")
		return json.Unmarshal([]byte(a.Body), &list) == nil && a.StatusCode == http.StatusOK && len(list.Items) == n
	})
	return list.Items
}

func (b roomFixture) admitAll() {
	b.t.Helper()
	b.call("", "POST", "/v1/rooms/demo/waiting/admit", "moderate-key", `{"all":true}`)
}

func (b roomFixture) admitted(token, body string) string {
	b.t.Helper()
	c := b.knock(token, body)
	b.admitAll()
	return c.result("")
}

// wantKeptOut requires that every way into the room refuses the token.
func (b roomFixture) wantKeptOut(problem, token string) {
	b.t.Helper()
	b.offer(problem, "/whip/demo/x", token)
	b.offer(problem, "/whep/demo", token)
	b.call(problem, "POST", "/v1/rooms/demo/messages", token, `{"kind":"chat","text":"hello"}`)
	for _, path := range []string{"/v1/rooms/demo/events", "/v1/rooms/demo/messages", "/v1/rooms/demo/participants", "/v1/rooms/demo/hls", "/hls/demo/index.m3u8"} {
		b.call(problem, "GET", path, token, "")
	}
	b.wantICEServers(token, false)
}

func (b roomFixture) wantICEServers(token string, want bool) {
	b.t.Helper()
	if links := b.n.do(b.t, "OPTIONS", "/whep/demo", bearerOf(token), "").Header.Values("Link"); len(links) > 0 != want {
		b.t.Errorf("got the links %q, want ICE servers: %t", links, want)
	}
}

// wantInside requires that the token opens the room. It leaves no session behind.
func (b roomFixture) wantInside(token string) {
	b.t.Helper()
	b.call("", "DELETE", b.offer("", "/whep/demo", token), "", "")
	b.call("", "GET", "/v1/rooms/demo/messages", token, "")
	b.call("", "GET", "/v1/rooms/demo/hls", token, "")
}

func startWaitingRoom(t *testing.T) roomFixture {
	t.Helper()
	b := startRoomFixture(t, withICEServers(t), hlsWithoutFFmpeg)
	b.set(`{"waiting_room":true,"hls":true}`)
	return b
}

func withPrevious(body, token string) string {
	return strings.TrimSuffix(body, "}") + `,"previous":"` + token + `"}`
}

func TestWaitingRoomClosesEveryRoute(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := startRoomFixture(t, withICEServers(t), hlsWithoutFFmpeg)
		b.set(`{"hls":true}`)
		early, jwt := b.guest("early"), mint(t, claimsWith("ann", "demo", auth.Publish, auth.Subscribe))
		key := decode[struct{ URL string }](t, b.call("", "GET", "/v1/rooms/demo/hls", jwt, "")).URL
		ticketURL := b.n.join(t, "demo", "", withPassword("early")).Events
		b.wantICEServers(jwt, true)
		b.call("", "PATCH", "/v1/rooms/demo", "moderate-key", `{"waiting_room":true}`)

		b.wantKeptOut("not-admitted", early)
		b.wantKeptOut("not-admitted", jwt)
		b.offer("not-admitted", "/whep/demo", "watch-key-1")
		for _, url := range []string{key, ticketURL} {
			b.call("not-admitted", "GET", strings.TrimPrefix(url, b.n.URL()), "", "")
		}
		b.ticket(early, `{}`) // a renewal
		b.ticket(jwt, `{}`)
		b.ticket("", b.invite(`{}`).as("bob"))
		b.ticket("", `{"identity":"chair"}`)         // a member's name proves nothing
		b.ticket("publish-key", withPassword("cam")) // an encoder's key does not vouch for a guest
		b.ticket("", withPrevious(withPassword("early"), early))
		b.refuseJoin("join-refused", "", `{"identity":"eve","password":"wrong"}`)

		b.wantText(b.set(`{"public":true}`), "anonymous viewers are refused")
		b.offer("not-admitted", "/whep/demo", "")
		b.call("not-admitted", "GET", "/hls/demo/index.m3u8", "", "")
		b.wantICEServers("", false)
	})
}

func TestWaitingTicket(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := startWaitingRoom(t)
		ticket := b.ticket("", withPassword("ann"))
		b.wantKeptOut("invalid-token", ticket)
		b.refuseJoin("invalid-token", ticket, `{}`)
		b.ticket("", withPrevious(withPassword("ann"), ticket))
		b.call("invalid-token", "GET", "/v1/rooms/demo/events?ticket="+ticket, "", "")
		b.call("invalid-token", "GET", "/v1/rooms/demo/waiting", ticket, "")
		b.call("insufficient-scope", "POST", "/v1/rooms/other/join/wait", ticket, "")
		b.call("invalid-token", "POST", waitPath, "moderate-key", "")

		for _, c := range []struct{ change, problem, undo string }{
			{`{"locked":true}`, "room-locked", `{"locked":false}`},
			{`{"password":"another one"}`, "token-revoked", `{"password":"pw-123456"}`},
			{`{"waiting_room":false}`, "", `{}`},
		} {
			client := b.knock("", withPassword("bob"))
			b.set(c.change)
			client.result(c.problem)
			b.awaitWaiting(0)
			b.set(c.undo)
		}
	})
}

func TestWhoSkipsTheWaitingRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := startWaitingRoom(t)
		for _, claims := range []auth.Claims{
			claimsWith("host", "demo", auth.Moderate, auth.Subscribe),
			claimsWith("boss", "demo", auth.Admin, auth.Subscribe),
			claimsWith("chair", "demo", auth.Subscribe),
		} {
			b.wantInside(mint(t, claims))
			b.wantInside(b.join(mint(t, claims), `{}`))
		}
		b.offer("", "/whip/demo/stage", "publish-key")
		b.offer("not-admitted", "/whip/demo/x", mint(t, claimsWith("ann", "demo", auth.Publish)))

		// Those who are in the call when it is switched on stay, but a shared key is no person.
		b.set(`{"waiting_room":false}`)
		ann := b.guest("ann")
		session := b.offer("", "/whep/demo", ann)
		b.offer("", "/whep/demo", "watch-key-1")
		b.set(`{"waiting_room":true}`)
		b.wantInside(ann)
		renewed := b.join(ann, `{}`)
		b.ticket("", withPassword("ann"))
		b.offer("not-admitted", "/whep/demo", "watch-key-1")
		b.call("", "DELETE", session, "", "")
		b.wantInside(renewed)

		// A token from a key cannot be renewed by itself, and the lock must not end its call.
		b.set(`{"waiting_room":false}`)
		const bob = `{"identity":"bob"}`
		previous := b.join("watch-key-1", bob)
		b.offer("", "/whep/demo", previous)
		b.set(`{"waiting_room":true,"locked":true}`)
		b.refuseJoin("room-locked", "watch-key-1", bob)
		b.offer("", "/whep/demo", b.join("watch-key-1", withPrevious(bob, previous)))
	})
}

func TestAdmitAndDeny(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := startWaitingRoom(t)
		jwt := mint(t, claimsWith("bob", "demo", auth.Subscribe))
		ann, bob, eve, gone := b.knock("", withPassword("ann")), b.knock(jwt, `{}`), b.knock("", withPassword("eve")), b.knock("", withPassword("gone"))
		gone.leave()
		list := b.awaitWaiting(3)
		if list[0].Identity != "ann" || !list[0].Claimed || list[1].Identity != "bob" || list[1].Claimed {
			t.Fatalf("got %+v, want the guest ann and then the proved bob", list)
		}
		const deny = "/v1/rooms/demo/waiting/deny"
		for _, body := range []string{`{}`, `{"ids":[]}`, `{"ids":["a"],"all":true}`} {
			b.call("field-invalid", "POST", deny, "moderate-key", body)
		}
		b.call("", "POST", deny, "moderate-key", `{"ids":["`+list[2].ID+`"]}`)
		b.call("not-waiting", "POST", "/v1/rooms/demo/waiting/admit", "moderate-key", `{"ids":["`+list[2].ID+`"]}`)
		eve.result("admission-denied")
		b.admitAll()
		annToken, bobToken := ann.result(""), bob.result("")
		b.wantInside(annToken)
		b.wantICEServers(annToken, true)
		b.call("insufficient-scope", "GET", "/v1/rooms/demo/waiting", annToken, "")

		// The admission survives a renewal and a reload, but is not for another identity.
		b.wantInside(b.join(annToken, `{}`))
		b.wantInside(b.join(jwt, withPrevious(`{"name":"Bob"}`, bobToken)))
		b.ticket("", withPrevious(withPassword("eve"), annToken))
		reloaded := b.join("", withPrevious(withPassword("ann"), annToken))

		// A removal cancels all of its tokens.
		b.kick(b.offer("", "/whep/demo", reloaded))
		b.wantKeptOut("token-revoked", annToken)
		b.call("token-revoked", "POST", waitPath, ann.ticket, "")
		b.ticket("", withPrevious(withPassword("ann"), annToken))

		// So does the end of the call.
		late := b.knock("", withPassword("late"))
		b.call("", "POST", "/v1/rooms/demo/end", "moderate-key", "")
		late.result("token-revoked")
		b.offer("not-admitted", "/whep/demo", bobToken)
		b.call("token-revoked", "POST", waitPath, bob.ticket, "")
		b.wantInside(b.admitted(jwt, withPrevious(`{"name":"Bob"}`, bobToken)))
	})
}

func TestWaitingRoomWithoutAuthentication(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := roomFixture{t, start(t, withICEServers(t), hlsWithoutFFmpeg)}
		b.wantText(b.call("", "POST", "/v1/rooms", "", `{"name":"demo","wait":true,"hls":true,"waiting_room":true}`), "can admit people")
		b.wantKeptOut("not-admitted", "")
		b.wantKeptOut("not-admitted", b.ticket("", `{"identity":"eve"}`))
		ann := b.admitted("", `{"identity":"ann"}`)
		b.wantInside(ann)
		b.kick(b.offer("", "/whep/demo", ann))
		b.wantKeptOut("not-admitted", ann)
		b.ticket(ann, withPrevious(`{"identity":"ann"}`, ann))
	})
}

func TestWaitingRoomInACluster(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 2, withKeys(t), withICEServers(t), hlsWithoutFFmpeg)
		first, second := roomFixture{t, nodes[0]}, roomFixture{t, nodes[1]}
		second.n.createRoom(t, "all-admin-key", `{"name":"demo","password":"pw-123456","wait":true,"hls":true,"waiting_room":true}`)
		second.wantKeptOut("not-admitted", mint(t, claimsWith("eve", "demo", auth.Publish, auth.Subscribe)))
		ann := second.knock("", withPassword("ann"))
		first.admitAll()
		token := ann.result("")
		bob := first.knock("", withPassword("bob"))
		second.call("room-unowned", "GET", "/v1/rooms/demo/placement", "admin-key-1", "") // waiting has claimed nothing

		session := second.offer("", "/whip/demo/ann", token)
		owner := decode[struct{ Owner string }](t, second.call("", "GET", "/v1/rooms/demo/placement", "admin-key-1", "")).Owner
		second.call("", "POST", "/v1/rooms/demo/move", "admin-key-1", fmt.Sprintf(`{"to":%q}`, map[string]string{"n1": "n2", "n2": "n1"}[owner]))
		for _, b := range []roomFixture{first, second} {
			b.wantInside(token)
			b.awaitWaiting(1)
		}
		second.admitAll()
		first.wantInside(bob.result(""))

		first.call("", "POST", "/v1/rooms/demo/end", "moderate-key", "")
		// The session's node learns of the end from the registry.
		gatewaytest.Eventually(t, "the session has ended", func() bool { return second.n.causeOf(t, session) != "" })
		second.wantCause(session, "room-ended")
	})
}
