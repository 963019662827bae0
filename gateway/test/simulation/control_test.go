package simulation

import (
	"fmt"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

// roomSettings is what clients know about a room without media.
type roomSettings struct {
	name string
	// possible has one state. After a 503 it has two, and the room gets no more requests.
	possible []roomState
}

type roomState struct{ exists, public bool }

// changeSettings sends its requests without a pause, so that each may meet a stale node.
func (w *world) changeSettings() {
	for range 1 + w.random.IntN(4) {
		if len(w.settings) == 0 || len(w.settings[len(w.settings)-1].possible) > 1 {
			w.settings = append(w.settings, &roomSettings{w.newName("room"), []roomState{{}}})
		}
		room := w.settings[len(w.settings)-1]
		next := roomState{true, !room.possible[0].public}
		method, path, body := "PATCH", "/v1/rooms/"+room.name, fmt.Sprintf(`{"public":%t}`, next.public)
		switch deletes := w.random.IntN(4) == 0; {
		case !room.possible[0].exists:
			method, path, body = "POST", "/v1/rooms", fmt.Sprintf(`{"name":%q,"public":true}`, room.name)
		case deletes:
			method, body, next = "DELETE", "", roomState{}
		}
		if w.succeeded(w.operate(w.anyNode(), method, path, body)) {
			room.possible = nil
		}
		room.possible = append(room.possible, next)
	}
}

// credential is a JWT, or a room token that was obtained with one.
type credential struct {
	id, room, token string
	client          *client
}

// revoke revokes the JWT of a viewer.
func (w *world) revoke() {
	viewer, ok := pick(w, w.shows...).takeViewer()
	if !ok {
		return
	}
	if w.succeeded(w.operate(w.anyNode(), "POST", "/v1/revocations", fmt.Sprintf(`{"token_id":%q}`, viewer.id))) {
		w.revoked = append(w.revoked, viewer)
	} else {
		viewer.client.close()
	}
}

// placedCall is a call, with the states that its acknowledged requests allow.
type placedCall struct {
	id, token string
	possible  []string
}

// ring places a call, accepts it and hangs up, each through any node.
func (w *world) ring() {
	name := w.newName("callee")
	caller, callee := w.api.mint(w.newName("caller"), auth.Call), w.api.mint(name, auth.Call)
	nodes := []*machine{w.anyNode(), w.anyNode(), w.anyNode(), w.anyNode()}
	req, _ := http.NewRequestWithContext(w.Context(), http.MethodGet, nodes[0].node.LocalURL()+"/v1/me/events", nil)
	req.Header.Set("Authorization", "Bearer "+callee)
	online, err := w.api.client.Do(req)
	if err != nil {
		w.Fatal(err)
	}
	defer online.Body.Close()
	time.Sleep(300 * time.Millisecond)
	placed := w.act(nodes[1], caller, "POST", "/v1/calls", fmt.Sprintf(`{"to":[%q]}`, name))
	if !w.succeeded(placed) || placed.State != "ringing" { // the callee's node may be out of reach
		return
	}
	call := &placedCall{placed.ID, caller, []string{"ringing", "missed", "accepted", "ended"}}
	w.calls = append(w.calls, call)
	if w.succeeded(w.act(nodes[2], callee, "POST", "/v1/calls/"+call.id+"/accept", "")) {
		call.possible = []string{"accepted", "ended"}
		if w.succeeded(w.act(nodes[3], caller, "POST", "/v1/calls/"+call.id+"/hangup", "")) {
			call.possible = []string{"ended"}
		}
	}
}
