package gateway_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/calls"
	"github.com/sluicemedia/sluice/internal/calls/presence"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// callUser is an identity that sends its requests to one node.
type callUser struct {
	t     *testing.T
	n     node
	token string
}

// user returns an identity that may call everyone.
func (n node) user(t *testing.T, identity string) callUser {
	t.Helper()
	return callUser{t, n, mint(t, claimsWith(identity, "*", auth.Call))}
}

// request requires the named problem, or success if that is empty.
func (u callUser) request(problem, method, path, body string, headers ...string) response {
	u.t.Helper()
	resp := u.n.doJSON(u.t, method, path, u.token, body, headers...)
	if got := problemName(u.t, resp); got != problem {
		u.t.Fatalf("%s %s %s: got %d %s, want the problem %q", method, path, body, resp.StatusCode, resp.Body, problem)
	}
	return resp
}

func (u callUser) place(body string, want calls.State, headers ...string) calls.Call {
	u.t.Helper()
	c := decode[calls.Call](u.t, u.request("", "POST", "/v1/calls", body, headers...))
	if c.State != want {
		u.t.Fatalf("%s: got the state %s, want %s", body, c.State, want)
	}
	return c
}

func (u callUser) act(problem string, c calls.Call, action string) response {
	u.t.Helper()
	return u.request(problem, "POST", "/v1/calls/"+c.ID+"/"+action, "")
}

// enter accepts or joins a call and returns the room token.
func (u callUser) enter(c calls.Call, action string) string {
	u.t.Helper()
	return decode[struct{ Token string }](u.t, u.act("", c, action)).Token
}

func (u callUser) isOnline(identity string) bool {
	u.t.Helper()
	return decode[struct{ Items []presence.Status }](u.t, u.request("", "GET", "/v1/presence?identities="+identity, "")).Items[0].Online
}

func (u callUser) awaitRoomDeleted(c calls.Call) {
	u.t.Helper()
	testwait.Eventually(u.t, "the call's room is deleted", func() bool {
		return u.n.doJSON(u.t, "GET", "/v1/rooms/"+c.Room, "all-admin-key", "").StatusCode == http.StatusNotFound
	})
}

// callDevice is an open personal event stream whose snapshot has been read.
type callDevice struct {
	*sseStream
	t        *testing.T
	snapshot struct {
		Calls    []calls.Call
		Presence []presence.Status
	}
}

func (u callUser) connect(query string) *callDevice {
	u.t.Helper()
	return connectCallDevice(u.t, http1.client(u.t), u.n.LocalURL()+"/v1/me/events"+query, u.token)
}

func connectCallDevice(t *testing.T, client *http.Client, url, token string) *callDevice {
	t.Helper()
	d := &callDevice{sseStream: openStream(t, client, url, bearerOf(token)...), t: t}
	d.receive("snapshot", &d.snapshot)
	return d
}

// receive requires the type of the next event, and decodes its data.
func (d *callDevice) receive(kind string, data any) {
	d.t.Helper()
	e := d.next(d.t)
	event := struct {
		Type string
		Data any
	}{Data: data}
	if err := json.Unmarshal([]byte(e.data), &event); err != nil || e.kind != kind || event.Type != kind {
		d.t.Fatalf("got the event %+v, %v, want %s", e, err, kind)
	}
}

// wantCall requires the next events to be of these types and about one call, whose last
// version it returns.
func (d *callDevice) wantCall(c calls.Call, kinds ...string) (got calls.Call) {
	d.t.Helper()
	for _, kind := range kinds {
		if d.receive("call."+kind, &got); got.ID != c.ID {
			d.t.Fatalf("got call.%s of %s, want %s", kind, got.ID, c.ID)
		}
	}
	return got
}

func (d *callDevice) wantPresence(identity string, online bool) {
	d.t.Helper()
	var got presence.Status
	if d.receive("presence.changed", &got); got.Identity != identity || got.Online != online {
		d.t.Fatalf("got %+v, want %s online: %t", got, identity, online)
	}
}
