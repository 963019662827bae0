package gateway_test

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
	"github.com/sluicemedia/sluice/internal/calls"
	"github.com/sluicemedia/sluice/internal/calls/presence"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestCallBetweenTwo(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t, withKeys(t), func(c *gateway.Config) { c.PublicRooms = []string{"*"} })
		b, ann, bob := roomFixture{t, n}, n.user(t, "ann"), n.user(t, "bob@example.org")
		const toBob = `{"to":["bob@example.org"],"direct":"auto","data":{"video":false}}`
		desk := ann.connect("?watch=bob@example.org")
		desk.wantCall(ann.place(toBob, calls.Unavailable), "unavailable")

		phone := bob.connect("")
		desk.wantPresence("bob@example.org", true)
		c := ann.place(toBob, calls.Ringing, "Idempotency-Key", "once")
		if again := ann.place(toBob, calls.Ringing, "Idempotency-Key", "once"); again.ID != c.ID {
			t.Errorf("a retry: got the call %s, want %s", again.ID, c.ID)
		}
		if got := phone.wantCall(c, "ringing"); got.From != "ann" || string(got.Data) != `{"video":false}` {
			t.Errorf("got %+v, want ann's call with its data", got)
		}
		tablet := bob.connect("")
		tablet.wantCall(c, "ringing")
		ann.act("call-not-accepted", c, "join")
		ann.act("call-forbidden", c, "accept")
		bob.act("call-forbidden", c, "cancel")
		n.user(t, "eve").act("call-not-found", c, "accept")

		bobs := bob.enter(c, "accept")
		bob.act("call-answered", c, "accept")
		ann.act("call-answered", c, "cancel")
		tablet.wantCall(c, "accepted")
		desk.wantCall(c, "ringing", "accepted")
		anns := ann.enter(c, "join")
		ann.request("", "POST", "/v1/rooms/"+c.Room+"/join", `{}`)
		session := b.offer("", "/whip/"+c.Room+"/ann", anns)
		b.wantText(n.doJSON(t, "GET", "/v1/rooms/"+c.Room, "all-admin-key", ""), `"direct":"auto"`)

		// The room is private, and its tokens are good for nothing else.
		eve := callUser{t, n, mint(t, claimsWith("eve", "*", auth.Call, auth.Publish, auth.Subscribe))}
		eve.request("join-refused", "POST", "/v1/rooms/"+c.Room+"/join", `{"identity":"ann"}`)
		eve.request("insufficient-scope", "GET", "/v1/rooms/"+c.Room+"/messages", "")
		b.offer("insufficient-scope", "/whip/"+c.Room+"/eve", eve.token)
		b.offer("insufficient-scope", "/whep/"+c.Room+"/ann", eve.token)
		b.offer("unauthorized", "/whep/"+c.Room+"/ann", "")
		callUser{t, n, bobs}.request("insufficient-scope", "POST", "/v1/calls", `{"to":["ann"]}`)
		callUser{t, n, bobs}.request("join-refused", "POST", "/v1/rooms/"+c.Room+"/join", `{"identity":"bob@example.org"}`)

		bob.act("", c, "hangup")
		bob.act("", c, "hangup")
		desk.wantCall(c, "ended")
		phone.wantCall(c, "accepted", "ended")
		ann.awaitRoomDeleted(c)
		testwait.Eventually(t, "the session ends with the call", func() bool { return n.causeOf(t, session) != "" })
		b.offer("token-expired", "/whip/"+c.Room+"/ann", anns)
		ann.act("call-over", c, "join")
		n.wantMetrics(t, `sluice_calls_total{state="ended"} 1`, `sluice_calls{state="accepted"} 0`, "sluice_presence_streams 3", "sluice_presence_identities 2")

		phone.close()
		tablet.close()
		desk.wantPresence("bob@example.org", false)
	})
}

func TestGroupCall(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t, withKeys(t))
		b, ann, bob, cy, dee := roomFixture{t, n}, n.user(t, "ann"), n.user(t, "bob"), n.user(t, "cy"), n.user(t, "dee")
		anns, cys, dees := ann.connect(""), cy.connect(""), dee.connect("")
		c := ann.place(`{"to":["bob","cy","dee","bob"],"direct":"auto"}`, calls.Ringing)
		dee.act("", c, "decline")
		dees.wantCall(c, "ringing", "declined")
		bobs := bob.enter(c, "accept")
		if got := cys.wantCall(c, "ringing", "changed", "changed"); got.State != calls.Ringing {
			t.Errorf("after another callee accepted: got %s, want ringing", got.State)
		}
		dee.request("join-refused", "POST", "/v1/rooms/"+c.Room+"/join", `{}`)
		cy.request("", "POST", "/v1/calls/"+c.ID+"/accept", `{"direct":"off"}`)
		b.wantText(n.doJSON(t, "GET", "/v1/rooms/"+c.Room, "all-admin-key", ""), `"direct":"off"`, `["ann","bob","cy"]`)

		session := b.offer("", "/whip/"+c.Room+"/bob", bobs)
		bob.act("", c, "hangup")
		testwait.Eventually(t, "the session of a party that left ends", func() bool { return n.causeOf(t, session) == "token-revoked" })
		b.offer("token-revoked", "/whip/"+c.Room+"/bob", bobs)
		b.wantText(ann.request("", "GET", "/v1/calls", ""), c.ID)

		callUser{t, n, "all-admin-key"}.request("", "DELETE", "/v1/rooms/"+c.Room, "")
		anns.wantCall(c, "ringing", "changed", "accepted", "changed", "changed", "ended")

		c = ann.place(`{"to":["cy"]}`, calls.Ringing)
		cy.enter(c, "accept")
		callUser{t, n, "all-admin-key"}.request("", "POST", "/v1/rooms/"+c.Room+"/end", "")
		anns.wantCall(c, "ringing", "accepted", "ended")
	})
}

func TestCallPermissions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		open := callUser{t, start(t), ""}
		open.request("calls-need-authentication", "GET", "/v1/me/events", "")
		open.request("calls-need-authentication", "GET", "/v1/presence?identities=a", "")
		open.request("calls-need-authentication", "POST", "/v1/calls", `{"to":["a"]}`)

		keys := filepath.Join(t.TempDir(), "keys")
		writeFile(t, keys, "backend-key * call\nall-admin-key * admin\n")
		n := start(t, withKeys(t), func(c *gateway.Config) { c.AuthTokenFile = keys })
		backend := callUser{t, n, "backend-key"}
		backend.request("identity-required", "POST", "/v1/calls", `{"to":["a"]}`)
		backend.request("identity-required", "GET", "/v1/me/events", "")

		ann := callUser{t, n, mint(t, claimsWith("acme-ann", "acme-*", auth.Call))}
		ann.place(`{"to":["acme-bob"]}`, calls.Unavailable)
		ann.request("insufficient-scope", "POST", "/v1/calls", `{"to":["acme-bob","other-cy"]}`)
		ann.request("insufficient-scope", "GET", "/v1/presence?identities=other-cy", "")
		ann.request("insufficient-scope", "GET", "/v1/me/events?watch=other-cy", "")

		var many []string
		for i := range presence.MaxIdentities + 1 {
			many = append(many, fmt.Sprint("acme-", i))
		}
		for _, body := range []string{
			`{}`, `{"to":[""]}`, `{"to":["acme-ann"]}`, `{"to":["` + strings.Join(many, `","`) + `"]}`, `{"to":["acme-b"],"timeout_ms":0}`,
			`{"to":["acme-b"],"direct":"on"}`, `{"to":["acme-b"],"data":1}`, `{"to":["acme-b"],"data":{"a":"` + strings.Repeat("x", 1024) + `"}}`,
		} {
			ann.request("field-invalid", "POST", "/v1/calls", body)
		}
		for _, query := range []string{"", "acme-a,,acme-b", "acme-%00", strings.Join(many, ",")} {
			ann.request("query-malformed", "GET", "/v1/presence?identities="+query, "")
		}

		device := ann.connect("")
		if !backend.isOnline("acme-ann") {
			t.Error("got offline, want online")
		}
		n.revoke(t, "all-admin-key", `{"identity":"acme-ann"}`)
		device.waitEnd(t)
		testwait.Eventually(t, "a revoked identity is offline", func() bool { return !backend.isOnline("acme-ann") })
	})
}

func TestPersonalWebSocket(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := start(t, withKeys(t))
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
		bob, cy, dee := dial(n.user(t, "bob").token), dial(n.user(t, "cy").token), dial(n.user(t, "dee").token)
		for _, conn := range []*websocket.Conn{bob, cy, dee} {
			read(conn, "snapshot")
		}
		n.user(t, "ann").place(`{"to":["bob"]}`, calls.Ringing)
		read(bob, "call.ringing")
		_ = bob.Write(t.Context(), websocket.MessageText, []byte(`{"type":"ping"}`))
		read(bob, "pong")
		_ = bob.Write(t.Context(), websocket.MessageText, []byte(`hello`))
		wantClose(bob, websocket.StatusUnsupportedData)
		n.revoke(t, "all-admin-key", `{"identity":"cy"}`)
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
			verifier, _ := standardwebhooks.NewWebhook(webhookSecret)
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
		writeFile(t, secret, webhookSecret)
		n := start(t, withKeys(t), func(c *gateway.Config) {
			c.WebhookURL, c.WebhookSecretFile, c.WebhookEvents = []string{app.URL}, secret, []string{"call.ringing", "call.cancelled"}
			c.AuthWebhook, c.AuthWebhookSecretFile, c.AuthWebhookCalls, c.AuthWebhookFailOpen = app.URL, secret, true, true
		})
		ann := n.user(t, "ann")
		n.user(t, "dee").connect("")
		watcher := ann.connect("?watch=dee,cy,eve")
		if want := []presence.Status{{Identity: "cy"}, {Identity: "dee"}, {Identity: "eve"}}; !slices.Equal(watcher.snapshot.Presence, want) || ann.isOnline("dee") {
			t.Errorf("got %v, want %v: dee is hidden", watcher.snapshot.Presence, want)
		}
		n.user(t, "eve").connect("")
		n.user(t, "cy").connect("")
		watcher.wantPresence("cy", true)
		ann.request("call-refused", "POST", "/v1/calls", `{"to":["bob","dee"]}`)
		n.user(t, "eve").request("call-refused", "POST", "/v1/calls", `{"to":["bob"]}`)
		n.user(t, "broken").request("auth-unavailable", "POST", "/v1/calls", `{"to":["bob"]}`)

		c := ann.place(`{"to":["bob"]}`, calls.Ringing)
		woken := n.user(t, "bob").connect("")
		ann.act("", c, "cancel")
		woken.wantCall(c, "ringing", "cancelled")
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
		nodes := startNodes(t, 3, withKeys(t))
		ann, phone, tablet := nodes[2].user(t, "ann"), nodes[0].user(t, "bob"), nodes[1].user(t, "bob")
		ann.connect("")
		phones, tablets := phone.connect(""), tablet.connect("")
		testwait.Eventually(t, "presence is known everywhere", func() bool { return ann.isOnline("bob") && phone.isOnline("ann") })
		watcher := nodes[0].user(t, "cy").connect("?watch=ann")
		c := ann.place(`{"to":["bob"],"timeout_ms":120000}`, calls.Ringing)
		phones.wantCall(c, "ringing")
		tablets.wantCall(c, "ringing")

		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		watcher.wantPresence("ann", false)
		ann.n = nodes[0]
		anns := ann.connect("")
		if got := anns.snapshot.Calls; len(got) != 1 || got[0].ID != c.ID {
			t.Fatalf("after a reconnect: got the calls %+v, want %s", got, c.ID)
		}
		roomFixture{t, nodes[1]}.offer("", "/whip/"+c.Room+"/bob", tablet.enter(c, "accept"))
		phone.act("call-answered", c, "accept")
		anns.wantCall(c, "accepted")
		roomFixture{t, nodes[0]}.offer("", "/whip/"+c.Room+"/ann", ann.enter(c, "join"))
		ann.act("", c, "hangup")
		phones.wantCall(c, "accepted", "ended")
		tablets.wantCall(c, "accepted", "ended")
		tablet.awaitRoomDeleted(c)
	})
}
