package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/coder/websocket"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// roomTab is a participant of the room demo with a WebSocket.
type roomTab struct {
	frameQueue
	conn *websocket.Conn
	id   string
}

// tabQuery returns the query with the participant key of a tab.
func tabQuery(name string) string { return "?participant_key=" + name + "-0123456789abcdef" }

func openRoomTab(t *testing.T, n node, token, query string) roomTab {
	t.Helper()
	options := &websocket.DialOptions{HTTPClient: sim.Client(t)}
	if token != "" {
		options.HTTPHeader = http.Header{"Authorization": {"Bearer " + token}}
	}
	conn, _, err := websocket.Dial(t.Context(), n.LocalURL()+"/v1/rooms/demo/events"+query, options)
	if err != nil {
		t.Fatal(err)
	}
	conn.SetReadLimit(-1)
	tab := roomTab{frameQueue: frameQueue{t, make(chan string, 1000)}, conn: conn}
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		defer close(tab.frames)
		for {
			_, text, err := conn.Read(t.Context())
			if err != nil {
				return
			}
			tab.frames <- string(text)
		}
	})
	tab.id = tab.next("participant.self").Data.Participant
	return tab
}

func (tab roomTab) send(format string, args ...any) {
	tab.t.Helper()
	if err := tab.conn.Write(tab.t.Context(), websocket.MessageText, fmt.Appendf(nil, format, args...)); err != nil {
		tab.t.Fatal(err)
	}
}

func (tab roomTab) wantLeft(id, cause string) {
	tab.t.Helper()
	if f := tab.next("participant.left"); f.Data.Participant != id || f.Data.Cause != cause {
		tab.t.Fatalf("got %s, want %s to leave with the cause %s", f.text, id, cause)
	}
}

func TestParticipants(t *testing.T) {
	t.Parallel()
	const room = "/v1/rooms/demo"
	b := startRoomFixture(t)
	annToken, bobToken := b.guest("ann"), mint(t, claimsWith("bob", "demo", auth.Subscribe))
	ann, bob := openRoomTab(t, b.n, annToken, tabQuery("ann")+`&state={"hand":true}`), openRoomTab(t, b.n, bobToken, tabQuery("bob"))
	b.wantText(b.call("", "GET", room+"/participants", bobToken, ""),
		`"identity":"ann","claimed":true,"grants":["publish","subscribe"],"state":{"hand":true}`, `"identity":"bob","grants":["subscribe"],"state":{}`)

	// Neither the id nor the key lets another caller act as a participant.
	b.call("not-a-participant", "PATCH", room+"/me"+tabQuery("ann"), bobToken, `{"state":{"hand":null}}`)
	b.call("not-a-participant", "DELETE", room+"/me?participant_key="+bob.id, b.guest("bob"), "")
	b.call("not-a-participant", "POST", room+"/messages"+tabQuery("bob"), b.guest("bob"), `{"text":"x","to":"`+ann.id+`"}`)
	b.call("json-malformed", "POST", room+"/messages"+tabQuery("bob"), bobToken, `{"text":"x","from":"`+ann.id+`"}`)
	b.call("field-invalid", "GET", room+"/events?participant_key=short", bobToken, "")
	b.call("field-invalid", "GET", room+"/events"+tabQuery("new")+"&state=1", bobToken, "")

	b.call("", "DELETE", room+"/participants/"+ann.id+"/hand", mint(t, claimsWith("chair", "demo", auth.Moderate)), "")
	bob.send(`{"type":"state","state":{"camera":false}}`)
	for _, want := range []string{"map[]", "map[camera:false]"} {
		if got := ann.next("participant.changed"); fmt.Sprint(got.Data.State) != want {
			t.Errorf("got %s, want the state %s", got.text, want)
		}
	}

	offer := strings.Repeat(`a=candidate\r\n`, 2500)
	ann.send(`{"type":"message","to":%q,"kind":"offer","body":"%s"}`, bob.id, offer)
	if got := bob.next("message"); got.Data.From != ann.id || string(got.Data.Body) != `"`+offer+`"` || strings.Contains(got.text, `"seq"`) {
		t.Errorf("got %.200s", got.text)
	}
	sent := b.call("", "POST", room+"/messages"+tabQuery("bob"), bobToken, `{"text":"answer","to":"`+ann.id+`"}`)
	if ann.wantMessage("answer"); strings.Contains(sent.Body, `"seq"`) {
		t.Errorf("got %s, want no seq", sent.Body)
	}
	b.wantText(b.call("", "GET", room+"/messages", bobToken, ""), `"items":[]`)

	if err := bob.conn.Close(websocket.StatusNormalClosure, ""); err != nil {
		t.Fatal(err)
	}
	ann.wantLeft(bob.id, events.CauseLeft)
	ann.send(`{"type":"message","to":%q,"text":"x"}`, bob.id)
	ann.wantProblem("participant-not-found")
	bob = openRoomTab(t, b.n, bobToken, tabQuery("bob"))
	b.n.revoke(t, "all-admin-key", `{"identity":"bob"}`)
	ann.wantLeft(bob.id, events.CauseRevoked)
	b.call("", "DELETE", room+"/me"+tabQuery("ann"), annToken, "")
	ann.wantLeft(ann.id, events.CauseLeft)
}

// A lock keeps out new participants. Those inside may reconnect and open sessions.
func TestParticipantsOfLockedRoom(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	inside, outside := b.guest("ann"), b.guest("bob")
	openRoomTab(t, b.n, inside, tabQuery("ann"))
	b.set(`{"locked":true}`)
	b.call("room-locked", "GET", "/v1/rooms/demo/events"+tabQuery("bob"), outside, "")
	b.offer("room-locked", "/whep/demo", outside)
	openRoomTab(t, b.n, inside, tabQuery("ann"))
	b.offer("", "/whep/demo", inside)
}

// A participant stays listed for some seconds after its stream has closed.
func TestKickedParticipantStaysOutOfLockedRoom(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"guest", "user"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			b := startRoomFixture(t)
			token := func(id string) string {
				if kind == "guest" {
					return b.guest("ann")
				}
				claims := claimsWith("ann", "demo", auth.Subscribe)
				claims.ID = id
				return mint(t, claims)
			}
			first, spare := token("first"), token("spare")
			tab, session := openRoomTab(t, b.n, first, tabQuery("ann")), b.offer("", "/whep/demo", first)
			b.set(`{"locked":true}`)
			_ = tab.conn.CloseNow() // the metric shows the result
			b.n.waitMetric(t, "sluice_room_listeners 0")
			b.kick(session)
			b.offer("room-locked", "/whep/demo", spare)
			options := &websocket.DialOptions{HTTPHeader: http.Header{"Authorization": {"Bearer " + spare}}}
			conn, resp, err := websocket.Dial(t.Context(), b.n.LocalURL()+"/v1/rooms/demo/events"+tabQuery("ann"), options)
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
	n := start(t)
	first := openRoomTab(t, n, "", tabQuery("first"))
	second := openStream(t, http1.client(t), n.LocalURL()+"/v1/rooms/demo/events"+tabQuery("second"))
	self := dataOf[events.Participant](t, second.roomEvent(t, events.ParticipantSelf))
	first.send(`{"type":"message","to":%q,"text":"private"}`, self.Participant)
	if got := dataOf[events.Message](t, second.roomEvent(t, events.MessageSent)); got.From != first.id || got.From == got.To {
		t.Errorf("got %+v", got)
	}
}
