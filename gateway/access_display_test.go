package gateway_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/calls"
)

// TestClientJSONStaysReadable walks every JSON value that one client passes to others.
func TestClientJSONStaysReadable(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	guest, caller := b.guest("ann"), b.n.user(t, "ann")
	tab, channel := openRoomTab(t, b.n, guest, tabQuery("ann")), connectData(t, b.n.URL()+"/whep/demo", guest, 100)
	nested := func(depth int) string {
		return `{"a":` + strings.Repeat("[", depth-1) + strings.Repeat("]", depth-1) + `}`
	}
	for depth, problem := range map[int]string{64: "", 65: "field-invalid", 500: "field-invalid"} {
		value := nested(depth)
		b.call(problem, "POST", "/v1/rooms/demo/messages", guest, `{"kind":"x","body":`+value+`}`)
		b.call(problem, "PATCH", "/v1/rooms/demo/me"+tabQuery("ann"), guest, `{"state":`+value+`}`)
		caller.request(problem, "POST", "/v1/calls", `{"to":["bob"],"data":`+value+`}`)
		if problem != "" {
			b.call(problem, "GET", "/v1/rooms/demo/events"+tabQuery("new")+"&state="+url.QueryEscape(value), guest, "")
			tab.send(`{"type":"state","state":%s}`, value)
			tab.wantProblem(problem)
			tab.send(`{"type":"message","kind":"x","body":%s}`, value)
			tab.wantProblem(problem)
			channel.send(`{"type":"message","kind":"x","body":` + value + `}`)
			channel.wantProblem(problem)
		}
	}
	var data struct {
		N, M float64
		S    string
	}
	call := caller.place(`{"to":["bob"],"data":{"n":-1e999,"m":1.5,"s":"\"1e999"}}`, calls.Unavailable)
	if err := json.Unmarshal(call.Data, &data); err != nil || data.N > -1e308 || data.M != 1.5 || data.S != `"1e999` {
		t.Errorf("got %s, %v, want only the first number changed", call.Data, err)
	}
}

// TestNamesAreShownSafely walks every name that one client shows to others.
func TestNamesAreShownSafely(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	guest, caller := b.guest("ann"), b.n.user(t, "ann")
	named := func(name string) string {
		return fmt.Sprintf(`{"identity":"eve","password":"pw-123456","name":"%s"}`, name)
	}
	for _, text := range []string{`a\u202eb`, `a\u2067b`, `a\u2028b`, `a\u0085b`} {
		b.refuseJoin("field-invalid", "", named(text))
		b.refuseJoin("field-invalid", "", withPassword(text))
		b.refuseJoin("field-invalid", guest, `{"name":"`+text+`"}`)
		b.refuseJoin("field-invalid", mint(t, claimsWith("bob", "demo", auth.Subscribe)), `{"name":"`+text+`"}`)
		b.call("field-invalid", "POST", "/v1/rooms/demo/invites", "admin-key-1", `{"name":"`+text+`"}`)
		caller.request("field-invalid", "POST", "/v1/calls", `{"to":["`+text+`"]}`)
	}
	wantShown := func(token, want string) {
		t.Helper()
		a := b.call("", "POST", "/v1/rooms/demo/messages", token, `{"text":"hello"}`)
		if got := decode[struct{ Data struct{ Name string } }](t, a).Data.Name; got != want {
			t.Errorf("got the name %+q, want %+q", got, want)
		}
	}
	// Without a name, clients show the identity.
	for name, want := range map[string]string{
		`\u200b`: "", `\u3164`: "", "chair": "", `ch\u200bair`: "", `\uff43hair`: "",
		`\u05d3\u05df\u200f`: "\u05d3\u05df\u200f", `\u0645\u06cc\u200c\u0631`: "\u0645\u06cc\u200c\u0631",
	} {
		wantShown(b.join("", named(name)), want)
		wantShown(b.join(guest, `{"name":"`+name+`"}`), want)
	}
	wantShown(b.join("", `{"identity":"chair","name":"chair"}`), "chair")

	// An identity provider passes on what its users typed, and their tokens keep working.
	for _, c := range []struct{ identity, name, want string }{{"bob", "a\u202eb", "ab"}, {"bob", "\u200b", ""}, {"b\u202eob", "", "bob"}} {
		claims := claimsWith(c.identity, "*", auth.Subscribe, auth.Call)
		claims.Name = c.name
		token := mint(t, claims)
		wantShown(token, c.want)
		wantShown(b.join(token, `{}`), c.want)
		if got := (callUser{t, b.n, token}).place(`{"to":["cy"]}`, calls.Unavailable).Name; got != c.want {
			t.Errorf("got the caller's name %+q, want %q", got, c.want)
		}
	}
}

func TestClaimIsNotExceptedFromMuteAll(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	b.publish("as-host", b.guest("host"), "host")
	b.publish("as-speaker", b.guest("speaker"), "speaker")
	b.publish("as-listener", b.guest("listener"), "listener")
	b.publish("speaker", mint(t, claimsWith("speaker", "demo", auth.Publish)), "speaker")
	b.publish("guest", b.guest("guest"), "guest")
	openRoomTab(t, b.n, mint(t, claimsWith("listener", "demo", auth.Subscribe)), tabQuery("listener"))
	b.call("", "POST", "/v1/rooms/demo/mute", mint(t, claimsWith("host", "demo", auth.Moderate)), `{"video":true,"except":["host","speaker","listener","guest"]}`)
	for name, want := range map[string]bool{"as-host": true, "as-speaker": true, "as-listener": true, "speaker": false, "guest": false} {
		if got := decode[livePublication](t, b.call("", "GET", "/v1/rooms/demo/publications/"+name, "all-admin-key", "")).Muted.Video; got != want {
			t.Errorf("%s: got muted %t, want %t", name, got, want)
		}
	}
}
