//go:build e2e

package access_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestClientJSONStaysReadable walks every JSON value that one client passes to others.
func TestClientJSONStaysReadable(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	guest, caller := b.Guest("ann"), b.Node.User(t, "ann")
	tab, channel := fixture.OpenRoomTab(t, b.Node, guest, fixture.TabQuery("ann")), fixture.ConnectData(t, b.Node.URL()+"/whep/demo", guest, 100)
	nested := func(depth int) string {
		return `{"a":` + strings.Repeat("[", depth-1) + strings.Repeat("]", depth-1) + `}`
	}
	for depth, problem := range map[int]string{64: "", 65: "field-invalid", 500: "field-invalid"} {
		value := nested(depth)
		b.Call(problem, "POST", "/v1/rooms/demo/messages", guest, `{"kind":"x","body":`+value+`}`)
		b.Call(problem, "PATCH", "/v1/rooms/demo/me"+fixture.TabQuery("ann"), guest, `{"state":`+value+`}`)
		caller.Request(problem, "POST", "/v1/calls", `{"to":["bob"],"data":`+value+`}`)
		if problem != "" {
			b.Call(problem, "GET", "/v1/rooms/demo/events"+fixture.TabQuery("new")+"&state="+url.QueryEscape(value), guest, "")
			tab.Send(`{"type":"state","state":%s}`, value)
			tab.WantProblem(problem)
			tab.Send(`{"type":"message","kind":"x","body":%s}`, value)
			tab.WantProblem(problem)
			channel.Send(`{"type":"message","kind":"x","body":` + value + `}`)
			channel.WantProblem(problem)
		}
	}
	var data struct {
		N, M float64
		S    string
	}
	call := caller.Place(`{"to":["bob"],"data":{"n":-1e999,"m":1.5,"s":"\"1e999"}}`, calls.Unavailable)
	if err := json.Unmarshal(call.Data, &data); err != nil || data.N > -1e308 || data.M != 1.5 || data.S != `"1e999` {
		t.Errorf("got %s, %v, want only the first number changed", call.Data, err)
	}
}

// TestNamesAreShownSafely walks every name that one client shows to others.
func TestNamesAreShownSafely(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	guest, caller := b.Guest("ann"), b.Node.User(t, "ann")
	named := func(name string) string {
		return fmt.Sprintf(`{"identity":"eve","password":"pw-123456","name":"%s"}`, name)
	}
	for _, text := range []string{`a\u202eb`, `a\u2067b`, `a\u2028b`, `a\u0085b`} {
		b.RefuseJoin("field-invalid", "", named(text))
		b.RefuseJoin("field-invalid", "", fixture.WithPassword(text))
		b.RefuseJoin("field-invalid", guest, `{"name":"`+text+`"}`)
		b.RefuseJoin("field-invalid", fixture.Mint(t, fixture.ClaimsWith("bob", "demo", auth.Subscribe)), `{"name":"`+text+`"}`)
		b.Call("field-invalid", "POST", "/v1/rooms/demo/invites", "admin-key-1", `{"name":"`+text+`"}`)
		caller.Request("field-invalid", "POST", "/v1/calls", `{"to":["`+text+`"]}`)
	}
	wantShown := func(token, want string) {
		t.Helper()
		a := b.Call("", "POST", "/v1/rooms/demo/messages", token, `{"text":"hello"}`)
		if got := fixture.Decode[struct{ Data struct{ Name string } }](t, a).Data.Name; got != want {
			t.Errorf("got the name %+q, want %+q", got, want)
		}
	}
	// Without a name, clients show the identity.
	for name, want := range map[string]string{
		`\u200b`: "", `\u3164`: "", "chair": "", `ch\u200bair`: "", `\uff43hair`: "",
		`\u05d3\u05df\u200f`: "\u05d3\u05df\u200f", `\u0645\u06cc\u200c\u0631`: "\u0645\u06cc\u200c\u0631",
	} {
		wantShown(b.Join("", named(name)), want)
		wantShown(b.Join(guest, `{"name":"`+name+`"}`), want)
	}
	wantShown(b.Join("", `{"identity":"chair","name":"chair"}`), "chair")

	// An identity provider passes on what its users typed, and their tokens keep working.
	for _, c := range []struct{ identity, name, want string }{{"bob", "a\u202eb", "ab"}, {"bob", "\u200b", ""}, {"b\u202eob", "", "bob"}} {
		claims := fixture.ClaimsWith(c.identity, "*", auth.Subscribe, auth.Call)
		claims.Name = c.name
		token := fixture.Mint(t, claims)
		wantShown(token, c.want)
		wantShown(b.Join(token, `{}`), c.want)
		if got := (fixture.CallUser{T: t, Node: b.Node, Token: token}).Place(`{"to":["cy"]}`, calls.Unavailable).Name; got != c.want {
			t.Errorf("got the caller's name %+q, want %q", got, c.want)
		}
	}
}

func TestClaimIsNotExceptedFromMuteAll(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Publish("as-host", b.Guest("host"), "host")
		b.Publish("as-speaker", b.Guest("speaker"), "speaker")
		b.Publish("as-listener", b.Guest("listener"), "listener")
		b.Publish("speaker", fixture.Mint(t, fixture.ClaimsWith("speaker", "demo", auth.Publish)), "speaker")
		b.Publish("guest", b.Guest("guest"), "guest")
		fixture.OpenRoomTab(t, b.Node, fixture.Mint(t, fixture.ClaimsWith("listener", "demo", auth.Subscribe)), fixture.TabQuery("listener"))
		b.Call("", "POST", "/v1/rooms/demo/mute", fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Moderate)), `{"video":true,"except":["host","speaker","listener","guest"]}`)
		for name, want := range map[string]bool{"as-host": true, "as-speaker": true, "as-listener": true, "speaker": false, "guest": false} {
			if got := fixture.Decode[fixture.LivePublication](t, b.Call("", "GET", "/v1/rooms/demo/publications/"+name, "all-admin-key", "")).Muted.Video; got != want {
				t.Errorf("%s: got muted %t, want %t", name, got, want)
			}
		}
	})
}
