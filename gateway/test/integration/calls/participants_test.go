//go:build e2e

package calls_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestParticipants(t *testing.T) {
	t.Parallel()
	const room = "/v1/rooms/demo"
	b := fixture.StartRoom(t)
	annToken, bobToken := b.Guest("ann"), fixture.Mint(t, fixture.ClaimsWith("bob", "demo", auth.Subscribe))
	ann, bob := fixture.OpenRoomTab(t, b.Node, annToken, fixture.TabQuery("ann")+`&state={"hand":true}`), fixture.OpenRoomTab(t, b.Node, bobToken, fixture.TabQuery("bob"))
	b.WantText(b.Call("", "GET", room+"/participants", bobToken, ""),
		`"identity":"ann","claimed":true,"grants":["publish","subscribe"],"state":{"hand":true}`, `"identity":"bob","grants":["subscribe"],"state":{}`)

	// Neither the id nor the key lets another caller act as a participant.
	b.Call("not-a-participant", "PATCH", room+"/me"+fixture.TabQuery("ann"), bobToken, `{"state":{"hand":null}}`)
	b.Call("not-a-participant", "DELETE", room+"/me?participant_key="+bob.ID, b.Guest("bob"), "")
	b.Call("not-a-participant", "POST", room+"/messages"+fixture.TabQuery("bob"), b.Guest("bob"), `{"text":"x","to":"`+ann.ID+`"}`)
	b.Call("json-malformed", "POST", room+"/messages"+fixture.TabQuery("bob"), bobToken, `{"text":"x","from":"`+ann.ID+`"}`)
	b.Call("field-invalid", "GET", room+"/events?participant_key=short", bobToken, "")
	b.Call("field-invalid", "GET", room+"/events"+fixture.TabQuery("new")+"&state=1", bobToken, "")

	b.Call("", "DELETE", room+"/participants/"+ann.ID+"/hand", fixture.Mint(t, fixture.ClaimsWith("chair", "demo", auth.Moderate)), "")
	bob.Send(`{"type":"state","state":{"camera":false}}`)
	for _, want := range []string{"map[]", "map[camera:false]"} {
		if got := ann.Next("participant.changed"); fmt.Sprint(got.Data.State) != want {
			t.Errorf("got %s, want the state %s", got.Text, want)
		}
	}

	offer := strings.Repeat(`a=candidate\r\n`, 2500)
	ann.Send(`{"type":"message","to":%q,"kind":"offer","body":"%s"}`, bob.ID, offer)
	if got := bob.Next("message"); got.Data.From != ann.ID || string(got.Data.Body) != `"`+offer+`"` || strings.Contains(got.Text, `"seq"`) {
		t.Errorf("got %.200s", got.Text)
	}
	sent := b.Call("", "POST", room+"/messages"+fixture.TabQuery("bob"), bobToken, `{"text":"answer","to":"`+ann.ID+`"}`)
	ann.WantMessage("answer")
	if strings.Contains(sent.Body, `"seq"`) {
		t.Errorf("got %s, want no seq", sent.Body)
	}
	b.WantText(b.Call("", "GET", room+"/messages", bobToken, ""), `"items":[]`)

	if err := bob.Conn.Close(websocket.StatusNormalClosure, ""); err != nil {
		t.Fatal(err)
	}
	ann.WantLeft(bob.ID, events.CauseLeft)
	ann.Send(`{"type":"message","to":%q,"text":"x"}`, bob.ID)
	ann.WantProblem("participant-not-found")
	bob = fixture.OpenRoomTab(t, b.Node, bobToken, fixture.TabQuery("bob"))
	b.Node.Revoke(t, "all-admin-key", `{"identity":"bob"}`)
	ann.WantLeft(bob.ID, events.CauseRevoked)
	b.Call("", "DELETE", room+"/me"+fixture.TabQuery("ann"), annToken, "")
	ann.WantLeft(ann.ID, events.CauseLeft)
}

// A lock keeps out new participants. Those inside may reconnect and open sessions.
func TestParticipantsOfLockedRoom(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	inside, outside := b.Guest("ann"), b.Guest("bob")
	fixture.OpenRoomTab(t, b.Node, inside, fixture.TabQuery("ann"))
	b.Set(`{"locked":true}`)
	b.Call("room-locked", "GET", "/v1/rooms/demo/events"+fixture.TabQuery("bob"), outside, "")
	b.Offer("room-locked", "/whep/demo", outside)
	fixture.OpenRoomTab(t, b.Node, inside, fixture.TabQuery("ann"))
	b.Offer("", "/whep/demo", inside)
}

// A participant stays listed for some seconds after its stream has closed.
func TestKickedParticipantStaysOutOfLockedRoom(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"guest", "user"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			b := fixture.StartRoom(t)
			token := func(id string) string {
				if kind == "guest" {
					return b.Guest("ann")
				}
				claims := fixture.ClaimsWith("ann", "demo", auth.Subscribe)
				claims.ID = id
				return fixture.Mint(t, claims)
			}
			first, spare := token("first"), token("spare")
			tab, session := fixture.OpenRoomTab(t, b.Node, first, fixture.TabQuery("ann")), b.Offer("", "/whep/demo", first)
			b.Set(`{"locked":true}`)
			_ = tab.Conn.CloseNow() // the metric shows the result
			b.Node.WaitMetric(t, "sluice_room_listeners 0")
			b.Kick(session)
			b.Offer("room-locked", "/whep/demo", spare)
			options := &websocket.DialOptions{HTTPHeader: http.Header{"Authorization": {"Bearer " + spare}}}
			conn, resp, err := websocket.Dial(t.Context(), b.Node.LocalURL()+"/v1/rooms/demo/events"+fixture.TabQuery("ann"), options)
			if err == nil {
				_ = conn.CloseNow() // the test fails below
			}
			if resp == nil || resp.StatusCode != http.StatusForbidden {
				t.Errorf("the stream got the error %v, want 403", err)
			}
		})
	}
}

func TestParticipantsWithoutAuthentication(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	first := fixture.OpenRoomTab(t, n, "", fixture.TabQuery("first"))
	second := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/demo/events"+fixture.TabQuery("second"))
	self := fixture.DataOf[events.Participant](t, second.RoomEvent(t, events.ParticipantSelf))
	first.Send(`{"type":"message","to":%q,"text":"private"}`, self.Participant)
	if got := fixture.DataOf[events.Message](t, second.RoomEvent(t, events.MessageSent)); got.From != first.ID || got.From == got.To {
		t.Errorf("got %+v", got)
	}
}
