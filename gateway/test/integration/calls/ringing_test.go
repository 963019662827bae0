//go:build e2e

package calls_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestCallBetweenTwo(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t), func(c *gateway.Config) { c.PublicRooms = []string{"*"} })
		b, ann, bob := fixture.Room{T: t, Node: n}, n.User(t, "ann"), n.User(t, "bob@example.org")
		const toBob = `{"to":["bob@example.org"],"direct":"auto","data":{"video":false}}`
		desk := ann.Connect("?watch=bob@example.org")
		desk.WantCall(ann.Place(toBob, calls.Unavailable), "unavailable")

		phone := bob.Connect("")
		desk.WantPresence("bob@example.org", true)
		c := ann.Place(toBob, calls.Ringing, "Idempotency-Key", "once")
		if again := ann.Place(toBob, calls.Ringing, "Idempotency-Key", "once"); again.ID != c.ID {
			t.Errorf("a retry: got the call %s, want %s", again.ID, c.ID)
		}
		if got := phone.WantCall(c, "ringing"); got.From != "ann" || string(got.Data) != `{"video":false}` {
			t.Errorf("got %+v, want ann's call with its data", got)
		}
		tablet := bob.Connect("")
		tablet.WantCall(c, "ringing")
		ann.Act("call-not-accepted", c, "join")
		ann.Act("call-forbidden", c, "accept")
		bob.Act("call-forbidden", c, "cancel")
		n.User(t, "eve").Act("call-not-found", c, "accept")

		bobs := bob.Enter(c, "accept")
		bob.Act("call-answered", c, "accept")
		ann.Act("call-answered", c, "cancel")
		tablet.WantCall(c, "accepted")
		desk.WantCall(c, "ringing", "accepted")
		anns := ann.Enter(c, "join")
		ann.Request("", "POST", "/v1/rooms/"+c.Room+"/join", `{}`)
		session := b.Offer("", "/whip/"+c.Room+"/ann", anns)
		b.WantText(n.DoJSON(t, "GET", "/v1/rooms/"+c.Room, "all-admin-key", ""), `"direct":"auto"`)

		// The room is private, and its tokens are good for nothing else.
		eve := fixture.CallUser{T: t, Node: n, Token: fixture.Mint(t, fixture.ClaimsWith("eve", "*", auth.Call, auth.Publish, auth.Subscribe))}
		eve.Request("join-refused", "POST", "/v1/rooms/"+c.Room+"/join", `{"identity":"ann"}`)
		eve.Request("insufficient-scope", "GET", "/v1/rooms/"+c.Room+"/messages", "")
		b.Offer("insufficient-scope", "/whip/"+c.Room+"/eve", eve.Token)
		b.Offer("insufficient-scope", "/whep/"+c.Room+"/ann", eve.Token)
		b.Offer("unauthorized", "/whep/"+c.Room+"/ann", "")
		fixture.CallUser{T: t, Node: n, Token: bobs}.Request("insufficient-scope", "POST", "/v1/calls", `{"to":["ann"]}`)
		fixture.CallUser{T: t, Node: n, Token: bobs}.Request("join-refused", "POST", "/v1/rooms/"+c.Room+"/join", `{"identity":"bob@example.org"}`)

		bob.Act("", c, "hangup")
		bob.Act("", c, "hangup")
		desk.WantCall(c, "ended")
		phone.WantCall(c, "accepted", "ended")
		ann.AwaitRoomDeleted(c)
		testwait.Eventually(t, "the session ends with the call", func() bool { return n.CauseOf(t, session) != "" })
		b.Offer("token-expired", "/whip/"+c.Room+"/ann", anns)
		ann.Act("call-over", c, "join")
		n.WantMetrics(t, `sluice_calls_total{state="ended"} 1`, `sluice_calls{state="accepted"} 0`, "sluice_presence_streams 3", "sluice_presence_identities 2")

		phone.Close()
		tablet.Close()
		desk.WantPresence("bob@example.org", false)
	})
}

func TestGroupCall(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		b, ann, bob, cy, dee := fixture.Room{T: t, Node: n}, n.User(t, "ann"), n.User(t, "bob"), n.User(t, "cy"), n.User(t, "dee")
		anns, cys, dees := ann.Connect(""), cy.Connect(""), dee.Connect("")
		c := ann.Place(`{"to":["bob","cy","dee","bob"],"direct":"auto"}`, calls.Ringing)
		dee.Act("", c, "decline")
		dees.WantCall(c, "ringing", "declined")
		bobs := bob.Enter(c, "accept")
		if got := cys.WantCall(c, "ringing", "changed", "changed"); got.State != calls.Ringing {
			t.Errorf("after another callee accepted: got %s, want ringing", got.State)
		}
		dee.Request("join-refused", "POST", "/v1/rooms/"+c.Room+"/join", `{}`)
		cy.Request("", "POST", "/v1/calls/"+c.ID+"/accept", `{"direct":"off"}`)
		b.WantText(n.DoJSON(t, "GET", "/v1/rooms/"+c.Room, "all-admin-key", ""), `"direct":"off"`, `["ann","bob","cy"]`)

		session := b.Offer("", "/whip/"+c.Room+"/bob", bobs)
		bob.Act("", c, "hangup")
		testwait.Eventually(t, "the session of a party that left ends", func() bool { return n.CauseOf(t, session) == "token-revoked" })
		b.Offer("token-revoked", "/whip/"+c.Room+"/bob", bobs)
		b.WantText(ann.Request("", "GET", "/v1/calls", ""), c.ID)

		fixture.CallUser{T: t, Node: n, Token: "all-admin-key"}.Request("", "DELETE", "/v1/rooms/"+c.Room, "")
		anns.WantCall(c, "ringing", "changed", "accepted", "changed", "changed", "ended")

		c = ann.Place(`{"to":["cy"]}`, calls.Ringing)
		cy.Enter(c, "accept")
		fixture.CallUser{T: t, Node: n, Token: "all-admin-key"}.Request("", "POST", "/v1/rooms/"+c.Room+"/end", "")
		anns.WantCall(c, "ringing", "accepted", "ended")
	})
}

func TestCallPermissions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		open := fixture.CallUser{T: t, Node: fixture.Start(t), Token: ""}
		open.Request("calls-need-authentication", "GET", "/v1/me/events", "")
		open.Request("calls-need-authentication", "GET", "/v1/presence?identities=a", "")
		open.Request("calls-need-authentication", "POST", "/v1/calls", `{"to":["a"]}`)

		keys := filepath.Join(t.TempDir(), "keys")
		fixture.WriteFile(t, keys, "backend-key * call\nall-admin-key * admin\n")
		n := fixture.Start(t, fixture.WithKeys(t), func(c *gateway.Config) { c.AuthTokenFile = keys })
		backend := fixture.CallUser{T: t, Node: n, Token: "backend-key"}
		backend.Request("identity-required", "POST", "/v1/calls", `{"to":["a"]}`)
		backend.Request("identity-required", "GET", "/v1/me/events", "")

		ann := fixture.CallUser{T: t, Node: n, Token: fixture.Mint(t, fixture.ClaimsWith("acme-ann", "acme-*", auth.Call))}
		ann.Place(`{"to":["acme-bob"]}`, calls.Unavailable)
		ann.Request("insufficient-scope", "POST", "/v1/calls", `{"to":["acme-bob","other-cy"]}`)
		ann.Request("insufficient-scope", "GET", "/v1/presence?identities=other-cy", "")
		ann.Request("insufficient-scope", "GET", "/v1/me/events?watch=other-cy", "")

		var many []string
		for i := range presence.MaxIdentities + 1 {
			many = append(many, fmt.Sprint("acme-", i))
		}
		for _, body := range []string{
			`{}`, `{"to":[""]}`, `{"to":["acme-ann"]}`, `{"to":["` + strings.Join(many, `","`) + `"]}`, `{"to":["acme-b"],"timeout_ms":0}`,
			`{"to":["acme-b"],"direct":"on"}`, `{"to":["acme-b"],"data":1}`, `{"to":["acme-b"],"data":{"a":"` + strings.Repeat("x", 1024) + `"}}`,
		} {
			ann.Request("field-invalid", "POST", "/v1/calls", body)
		}
		for _, query := range []string{"", "acme-a,,acme-b", "acme-%00", strings.Join(many, ",")} {
			ann.Request("query-malformed", "GET", "/v1/presence?identities="+query, "")
		}

		device := ann.Connect("")
		if !backend.IsOnline("acme-ann") {
			t.Error("got offline, want online")
		}
		n.Revoke(t, "all-admin-key", `{"identity":"acme-ann"}`)
		device.WaitEnd(t)
		testwait.Eventually(t, "a revoked identity is offline", func() bool { return !backend.IsOnline("acme-ann") })
	})
}

func TestPersonalWebSocket(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		dial := func(token string) *websocket.Conn {
			conn, _, err := websocket.Dial(t.Context(), n.LocalURL()+"/v1/me/events", &websocket.DialOptions{
				HTTPClient:   sim.Client(t),
				Subprotocols: []string{"sluice.events", "bearer." + token},
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.CloseNow() })
			return conn
		}
		read := func(conn *websocket.Conn, kinds ...string) {
			t.Helper()
			for _, kind := range kinds {
				if _, text, err := conn.Read(t.Context()); err != nil || !strings.HasPrefix(string(text), `{"type":"`+kind+`"`) {
					t.Fatalf("got %s, %v, want %s", text, err, kind)
				}
			}
		}
		wantClose := func(conn *websocket.Conn, want websocket.StatusCode) {
			t.Helper()
			if _, text, err := conn.Read(t.Context()); websocket.CloseStatus(err) != want {
				t.Errorf("got %s, %v, want the close code %d", text, err, want)
			}
		}
		bob, cy, dee := dial(n.User(t, "bob").Token), dial(n.User(t, "cy").Token), dial(n.User(t, "dee").Token)
		for _, conn := range []*websocket.Conn{bob, cy, dee} {
			read(conn, "snapshot")
		}
		n.User(t, "ann").Place(`{"to":["bob"]}`, calls.Ringing)
		read(bob, "call.ringing")
		_ = bob.Write(t.Context(), websocket.MessageText, []byte(`{"type":"ping"}`))
		read(bob, "pong")
		_ = bob.Write(t.Context(), websocket.MessageText, []byte(`hello`))
		wantClose(bob, websocket.StatusUnsupportedData)
		n.Revoke(t, "all-admin-key", `{"identity":"cy"}`)
		wantClose(cy, websocket.StatusPolicyViolation)
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		wantClose(dee, websocket.StatusGoingAway)
	})
}

// TestCallWebhooks has one application that authorizes calls and receives their events.
func TestCallWebhooks(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		type request struct {
			Type string
			Data struct {
				Identity            string
				Identities, Offline []string
			}
		}
		received := make(chan request, 16)
		app := sim.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			verifier, _ := standardwebhooks.NewWebhook(fixture.WebhookSecret)
			var q request
			if err := json.Unmarshal(body, &q); err != nil || verifier.Verify(body, r.Header) != nil {
				t.Errorf("got %s, %v, want a signed request", body, err)
			}
			switch {
			case !strings.HasSuffix(q.Type, ".authorize"):
				received <- q
			case q.Data.Identity == "broken":
				w.WriteHeader(http.StatusInternalServerError)
			case q.Data.Identity == "ann":
				_, _ = io.WriteString(w, `{"allow":["bob","cy"]}`)
			default:
				w.WriteHeader(http.StatusForbidden)
			}
		}))
		t.Cleanup(app.Close)
		secret := filepath.Join(t.TempDir(), "secret")
		fixture.WriteFile(t, secret, fixture.WebhookSecret)
		n := fixture.Start(t, fixture.WithKeys(t), func(c *gateway.Config) {
			c.WebhookURL, c.WebhookSecretFile, c.WebhookEvents = []string{app.URL}, secret, []string{"call.ringing", "call.cancelled"}
			c.AuthWebhook, c.AuthWebhookSecretFile, c.AuthWebhookCalls, c.AuthWebhookFailOpen = app.URL, secret, true, true
		})
		ann := n.User(t, "ann")
		n.User(t, "dee").Connect("")
		watcher := ann.Connect("?watch=dee,cy,eve")
		if want := []presence.Status{{Identity: "cy"}, {Identity: "dee"}, {Identity: "eve"}}; !slices.Equal(watcher.Snapshot.Presence, want) || ann.IsOnline("dee") {
			t.Errorf("got %v, want %v: dee is hidden", watcher.Snapshot.Presence, want)
		}
		n.User(t, "eve").Connect("")
		n.User(t, "cy").Connect("")
		watcher.WantPresence("cy", true)
		ann.Request("call-refused", "POST", "/v1/calls", `{"to":["bob","dee"]}`)
		n.User(t, "eve").Request("call-refused", "POST", "/v1/calls", `{"to":["bob"]}`)
		n.User(t, "broken").Request("auth-unavailable", "POST", "/v1/calls", `{"to":["bob"]}`)

		c := ann.Place(`{"to":["bob"]}`, calls.Ringing)
		woken := n.User(t, "bob").Connect("")
		ann.Act("", c, "cancel")
		woken.WantCall(c, "ringing", "cancelled")
		for _, want := range []string{"call.ringing [bob]", "call.cancelled []"} {
			select {
			case q := <-received:
				if got := fmt.Sprint(q.Type, " ", q.Data.Offline); got != want {
					t.Errorf("got the webhook %s, want %s", got, want)
				}
			case <-time.After(testwait.HangGuard):
				t.Fatalf("got no webhook, want %s", want)
			}
		}
	})
}

// TestCallAcrossNodes places a call on a node that stops before it is answered.
func TestCallAcrossNodes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t))
		ann, phone, tablet := nodes[2].User(t, "ann"), nodes[0].User(t, "bob"), nodes[1].User(t, "bob")
		ann.Connect("")
		phones, tablets := phone.Connect(""), tablet.Connect("")
		testwait.Eventually(t, "presence is known everywhere", func() bool { return ann.IsOnline("bob") && phone.IsOnline("ann") })
		watcher := nodes[0].User(t, "cy").Connect("?watch=ann")
		c := ann.Place(`{"to":["bob"],"timeout_ms":120000}`, calls.Ringing)
		phones.WantCall(c, "ringing")
		tablets.WantCall(c, "ringing")

		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		watcher.WantPresence("ann", false)
		ann.Node = nodes[0]
		anns := ann.Connect("")
		if got := anns.Snapshot.Calls; len(got) != 1 || got[0].ID != c.ID {
			t.Fatalf("after a reconnect: got the calls %+v, want %s", got, c.ID)
		}
		fixture.Room{T: t, Node: nodes[1]}.Offer("", "/whip/"+c.Room+"/bob", tablet.Enter(c, "accept"))
		phone.Act("call-answered", c, "accept")
		anns.WantCall(c, "accepted")
		fixture.Room{T: t, Node: nodes[0]}.Offer("", "/whip/"+c.Room+"/ann", ann.Enter(c, "join"))
		ann.Act("", c, "hangup")
		phones.WantCall(c, "accepted", "ended")
		tablets.WantCall(c, "accepted", "ended")
		tablet.AwaitRoomDeleted(c)
	})
}
