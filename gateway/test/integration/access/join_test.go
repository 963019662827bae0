//go:build e2e

package access_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestJoinRules checks which callers may join, with and without authentication.
func TestJoinRules(t *testing.T) {
	t.Parallel()
	const (
		members = `{"name":"members","members":["anna"],"member_proof":"name"}`
		guests  = `{"name":"guests","members":["anna"],"member_proof":"name","password":"correct horse"}`
		plain   = `{"name":"plain"}`
		demo    = `{"name":"demo"}`
	)
	nodes := map[bool]fixture.Node{true: fixture.Start(t, fixture.WithTokens(t)), false: fixture.Start(t)}
	for configured, n := range nodes {
		admin := ""
		if configured {
			admin = "all-admin-key"
		}
		for _, body := range []string{members, guests, plain, demo} {
			n.CreateRoom(t, admin, body)
		}
	}
	for _, tc := range []struct {
		configured bool
		room       string
		token      string
		body       string
		want       string // expected problem; "" for none
	}{
		{true, "guests", "", `{"identity":"anna"}`, ""},
		{true, "guests", "", `{"identity":"anna","password":"wrong"}`, ""}, // a member needs no password
		{true, "guests", "", `{"identity":"bob","password":"correct horse"}`, ""},
		{true, "guests", "", `{"identity":"bob","password":"Correct horse"}`, "join-refused"},
		{true, "guests", "", `{"identity":"bob"}`, "join-refused"},
		{true, "guests", "", `{"identity":"bob","password":""}`, "join-refused"},
		{true, "guests", "", `{"password":"correct horse"}`, "join-refused"},
		{true, "members", "", `{"identity":"anna"}`, ""},
		{true, "members", "", `{"identity":"Anna"}`, "join-refused"},
		{true, "members", "", `{"identity":"bob","password":"correct horse"}`, "join-refused"},
		{true, "plain", "", `{"identity":"bob"}`, "join-refused"},
		{true, "plain", "", `{"identity":"bob","password":"x"}`, "join-refused"},
		{true, "nothing", "", `{"identity":"bob"}`, "join-refused"},
		{true, "nothing", "", `{"identity":"bob","password":"x"}`, "join-refused"},
		{true, "demo", "watch-key-1", `{"identity":"bob"}`, ""},
		{true, "demo", "publish-key", `{"identity":"bob"}`, ""},
		{true, "demo", "publish-key", `{"identity":"bob","password":"wrong"}`, ""},
		{true, "demo", "publish-key", `{}`, ""},
		{true, "demo", "moderate-key", `{"identity":"bob"}`, "join-refused"},
		{true, "demo", "other-room-key", `{"identity":"bob"}`, "join-refused"},
		{true, "demo", "no-such-key", `{"identity":"bob"}`, "invalid-token"},

		{false, "guests", "", `{"identity":"anna"}`, ""},
		{false, "guests", "", `{"identity":"bob","password":"correct horse"}`, ""},
		{false, "guests", "", `{"identity":"bob","password":"wrong"}`, "join-refused"},
		{false, "guests", "dummy", `{"identity":"bob"}`, "join-refused"},
		{false, "members", "", `{"identity":"bob"}`, ""},
		{false, "plain", "dummy", `{"identity":"bob"}`, ""},
		{false, "nothing", "", `{"identity":"bob"}`, ""},
		{false, "plain", "", `{"identity":"bob","password":"superfluous"}`, ""},
		{false, "plain", "", `{}`, "field-invalid"},
	} {
		t.Run(fmt.Sprintf("%t %s %s %s", tc.configured, tc.room, tc.token, tc.body), func(t *testing.T) {
			n := nodes[tc.configured]
			a := n.Do(t, "POST", "/v1/rooms/"+tc.room+"/join", fixture.JSONHeaders(tc.token), tc.body)
			if got := fixture.ProblemName(t, a); got != tc.want {
				t.Errorf("got %d %s, want %q", a.StatusCode, a.Body, tc.want)
			}
		})
	}
}

// TestJoinDoesNotRevealRooms checks that a refused join looks the same for an existing
// and a missing room.
func TestJoinDoesNotRevealRooms(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	n.CreateRoom(t, "all-admin-key", `{"name":"there","password":"correct horse","members":["anna"],"member_proof":"name","locked":true}`)
	type refusal struct {
		status int
		fixture.Problem
		headers string
	}
	seen := map[string]refusal{}
	for _, room := range []string{"there", "not-there"} {
		for _, body := range []string{`{"identity":"bob"}`, `{"identity":"bob","password":"wrong"}`, `{}`} {
			a := n.Do(t, "POST", "/v1/rooms/"+room+"/join", fixture.AsJSON, body)
			p := fixture.Decode[fixture.Problem](t, a)
			p.RequestID = ""
			var names []string
			for name := range a.Header {
				names = append(names, name)
			}
			got := refusal{a.StatusCode, p, fmt.Sprint(len(names))}
			if first, known := seen[body]; known && first != got {
				t.Errorf("%s: got %+v for a missing room and %+v for an existing one", body, got, first)
			}
			seen[body] = got
		}
	}
}

func TestJoinResponse(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "ice")
	if err := os.WriteFile(file, []byte("stun:stun.example.org:3478\nturn:turn.example.org secret=swordfish\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := fixture.Start(t, func(c *gateway.Config) { c.ICEServersFile = file })
	n.CreateRoom(t, "", `{"name":"demo","password":"correct horse"}`)
	got := n.Join(t, "demo", "", `{"identity":"bob","name":"Bob","password":"correct horse"}`)
	base := n.URL()
	for name, pair := range map[string][2]string{
		"identity": {got.Identity, "bob"},
		"name":     {got.Name, "Bob"},
		"whip":     {got.WHIP, base + "/whip/demo/bob"},
		"program":  {got.Program, base + "/whep/demo"},
		"events":   {strings.Split(got.Events, "?")[0], base + "/v1/rooms/demo/events"},
		"messages": {got.Messages, base + "/v1/rooms/demo/messages"},
	} {
		if pair[0] != pair[1] {
			t.Errorf("%s: got %q, want %q", name, pair[0], pair[1])
		}
	}
	if life := time.Until(got.Expires); life < 11*time.Hour || life > 12*time.Hour {
		t.Errorf("the token is valid for %v, want 12 h", life)
	}
	if len(got.WHEP) != 0 {
		t.Errorf("got the publications %+v, want none", got.WHEP)
	}
	servers := map[string]bool{}
	for _, s := range got.ICEServers {
		servers[s.URLs[0]] = s.Username != "" && s.Credential != ""
	}
	if login, known := servers["stun:stun.example.org:3478"]; !known || login {
		t.Errorf("got the ICE servers %+v", got.ICEServers)
	}
	if login := servers["turn:turn.example.org?transport=udp"]; !login {
		t.Errorf("got the ICE servers %+v, want a login for TURN", got.ICEServers)
	}
}

// TestParticipantPublicationNames checks that each identity gets its own stable, valid
// publication name, which is never main.
func TestParticipantPublicationNames(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	seen := map[string]string{}
	for _, identity := range []string{"bob", "Bob", "main", "anna@example.org", "anna@example.com", ".dot", "a/b", "Łukasz", strings.Repeat("x", 65)} {
		first := n.Join(t, "demo", "", fmt.Sprintf(`{"identity":%q}`, identity)).WHIP
		if second := n.Join(t, "demo", "", fmt.Sprintf(`{"identity":%q}`, identity)).WHIP; second != first {
			t.Errorf("%s publishes at %s, and then at %s", identity, first, second)
		}
		if other, taken := seen[first]; taken {
			t.Errorf("%s and %s publish both at %s", identity, other, first)
		}
		seen[first] = identity
		if strings.HasSuffix(first, "/main") {
			t.Errorf("%s publishes as main", identity)
		}
		if got := n.ProbeOffer(t, strings.TrimPrefix(first, n.URL()), ""); got != fixture.EmptyOfferProblem {
			t.Errorf("%s cannot publish at %s: %s", identity, first, got)
		}
	}
}

// TestRoomTokens checks that the token from a join allows only publishing and playing,
// and only in its room.
func TestRoomTokens(t *testing.T) {
	t.Parallel()
	for name, option := range map[string]func(*gateway.Config){"configured": fixture.WithTokens(t), "open": func(*gateway.Config) {}} {
		t.Run(name, func(t *testing.T) {
			n, admin := fixture.Start(t, option), "all-admin-key"
			if name == "open" {
				admin = ""
			}
			for _, room := range []string{"demo", "other"} {
				n.CreateRoom(t, admin, `{"name":"`+room+`","password":"correct horse","guests":["publish","subscribe"]}`)
			}
			token := n.Join(t, "demo", "", `{"identity":"bob","password":"correct horse"}`).Token
			for _, tc := range []struct{ path, token, want string }{
				{"/whip/demo/bob", token, fixture.EmptyOfferProblem},
				{"/whip/demo", token, fixture.EmptyOfferProblem},
				{"/whep/demo", token, fixture.EmptyOfferProblem},
				{"/whip/demo", "", "unauthorized"},
				{"/whep/demo", "", "unauthorized"},
				{"/whip/demo", "dummy-token", "invalid-token"},
				{"/whip/demo", token[:len(token)-4] + "AAAA", "invalid-token"},
			} {
				if got := n.ProbeOffer(t, tc.path, tc.token); got != tc.want {
					t.Errorf("%s with %.10q: got %q, want %q", tc.path, tc.token, got, tc.want)
				}
			}
			if got := n.ProbeOffer(t, "/whip/other", token); got != "insufficient-scope" && got != "invalid-token" {
				t.Errorf("another room: got %q", got)
			}
			if name == "open" {
				return
			}
			for _, route := range []string{"GET /v1/rooms", "GET /v1/rooms/demo", "DELETE /v1/rooms/demo", "GET /v1/rooms/demo/sessions", "DELETE /v1/rooms/demo/sessions/n.x", "PATCH /v1/rooms/demo"} {
				method, path, _ := strings.Cut(route, " ")
				if a := n.Do(t, method, path, fixture.JSONHeaders(token), `{}`); a.StatusCode != http.StatusForbidden {
					t.Errorf("%s: got %d, want 403", route, a.StatusCode)
				}
			}
		})
	}
}

// TestDerivedTokenIsLimitedByParent checks that a room token has no more grants than
// the token used to join and cannot be renewed without it.
func TestDerivedTokenIsLimitedByParent(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	n.CreateRoom(t, "all-admin-key", `{"name":"demo"}`)
	got := n.Join(t, "demo", "watch-key-1", `{"identity":"bob"}`)
	if p := n.ProbeOffer(t, "/whep/demo", got.Token); p != fixture.EmptyOfferProblem {
		t.Errorf("play: got %s", p)
	}
	if p := n.ProbeOffer(t, "/whip/demo/bob", got.Token); p != "insufficient-scope" {
		t.Errorf("publish with a token derived from a viewer's key: got %q, want insufficient-scope", p)
	}
	if a := n.Do(t, "POST", "/v1/rooms/demo/join", fixture.JSONHeaders(got.Token), `{}`); a.StatusCode == http.StatusCreated {
		t.Error("a derived token was renewed without its parent")
	}
}

// TestRenewal checks that a room token is renewable as long as its original credentials
// are valid.
func TestRenewal(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	n.CreateRoom(t, "all-admin-key", `{"name":"demo","password":"correct horse","guests":["publish","subscribe"],"members":["anna"],"member_proof":"name"}`)
	change := func(body string) {
		t.Helper()
		if a := n.Do(t, "PATCH", "/v1/rooms/demo", fixture.JSONHeaders("all-admin-key"), body); a.StatusCode != http.StatusOK {
			t.Fatalf("%s: got %d %s", body, a.StatusCode, a.Body)
		}
	}
	renew := func(token, body string) string {
		t.Helper()
		return fixture.ProblemName(t, n.Do(t, "POST", "/v1/rooms/demo/join", fixture.JSONHeaders(token), body))
	}
	anna := n.Join(t, "demo", "", `{"identity":"anna"}`)
	bob := n.Join(t, "demo", "", `{"identity":"bob","name":"Bob","password":"correct horse"}`)
	again := n.Join(t, "demo", bob.Token, `{}`)
	if again.Identity != "bob" || again.Name != "Bob" || again.Token == bob.Token {
		t.Errorf("got %+v, want a new token of the same identity and name", again)
	}
	if p := n.ProbeOffer(t, "/whip/demo/bob", again.Token); p != fixture.EmptyOfferProblem {
		t.Errorf("publish with the new token: got %s", p)
	}
	if p := renew(bob.Token, `{"identity":"anna2"}`); p == "" {
		t.Error("a token was renewed for another identity")
	}
	change(`{"locked":true}`)
	if p := renew(bob.Token, `{}`); p != "" {
		t.Errorf("in a locked room: got %s, want the token renewed", p)
	}
	change(`{"locked":false,"password":"battery staple"}`)
	if p := renew(bob.Token, `{}`); p == "" {
		t.Error("a token was renewed after the password had changed")
	}
	if p := renew(anna.Token, `{}`); p != "" {
		t.Errorf("the token of a member: got %s", p)
	}
	change(`{"members":[]}`)
	if p := renew(anna.Token, `{}`); p == "" {
		t.Error("the token of a former member was renewed")
	}
}

// TestTokensEndWithTheirRoom checks that a token is invalid in a later room of the same
// name.
func TestTokensEndWithTheirRoom(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	const body = `{"name":"demo","password":"correct horse"}`
	n.CreateRoom(t, "all-admin-key", body)
	token := n.Join(t, "demo", "", `{"identity":"bob","password":"correct horse"}`).Token
	if a := n.Do(t, "DELETE", "/v1/rooms/demo", fixture.JSONHeaders("all-admin-key"), ""); a.StatusCode != http.StatusNoContent {
		t.Fatalf("got %d", a.StatusCode)
	}
	if p := n.ProbeOffer(t, "/whip/demo/bob", token); p != "token-expired" {
		t.Errorf("after the room was deleted: got %q, want token-expired", p)
	}
	n.CreateRoom(t, "all-admin-key", body)
	if p := n.ProbeOffer(t, "/whip/demo/bob", token); p != "token-expired" {
		t.Errorf("got %q, want token-expired", p)
	}
	if p := fixture.ProblemName(t, n.Do(t, "POST", "/v1/rooms/demo/join", fixture.JSONHeaders(token), `{}`)); p == "" {
		t.Error("the token was renewed")
	}
}

// TestEarlyTokenDoesNotBypassPassword checks that a token that an open node issued for
// a missing room is invalid once the room is created with a password.
func TestEarlyTokenDoesNotBypassPassword(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	early := n.Join(t, "demo", "", `{"identity":"mallory"}`)
	n.CreateRoom(t, "", `{"name":"demo","password":"correct horse"}`)
	if p := n.ProbeOffer(t, "/whip/demo/mallory", early.Token); p != "token-expired" {
		t.Errorf("publish: got %q, want token-expired", p)
	}
	for path, token := range map[string]string{strings.TrimPrefix(early.Events, n.URL()): "", "/v1/rooms/demo/events": early.Token, "/v1/rooms/demo/messages": early.Token} {
		if a := n.Do(t, "HEAD", path, fixture.JSONHeaders(token), ""); a.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s: got %d, want 401", path, a.StatusCode)
		}
	}
	open := n.Join(t, "other", "", `{"identity":"bob"}`)
	n.CreateRoom(t, "", `{"name":"other","wait":true}`)
	right := n.Join(t, "demo", "", `{"identity":"bob","password":"correct horse"}`)
	for room, token := range map[string]string{"other": open.Token, "demo": right.Token} {
		if a := n.Do(t, "GET", "/v1/rooms/"+room+"/messages", fixture.JSONHeaders(token), ""); a.StatusCode != http.StatusOK {
			t.Errorf("%s: got %d %s, want 200", room, a.StatusCode, a.Body)
		}
	}
}

// TestLock checks that a locked room refuses new sessions and joins, and that a
// moderator can lock and unlock it.
func TestLock(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	n.CreateRoom(t, "all-admin-key", `{"name":"demo","password":"correct horse","guests":["publish","subscribe"],"members":["anna"],"member_proof":"name"}`)
	bob := n.Join(t, "demo", "", `{"identity":"bob","password":"correct horse"}`).Token
	if a := n.Do(t, "PATCH", "/v1/rooms/demo", fixture.JSONHeaders("moderate-key"), `{"locked":true}`); a.StatusCode != http.StatusOK || !fixture.Decode[fixture.RoomJSON](t, a).Locked {
		t.Fatalf("lock: got %d %s", a.StatusCode, a.Body)
	}
	for _, tc := range []struct{ path, token, want string }{
		{"/whip/demo/bob", bob, "room-locked"},
		{"/whep/demo", bob, "room-locked"},
		{"/whip/demo", "publish-key", "room-locked"},
		{"/whep/demo", "watch-key-1", "room-locked"},
		{"/whip/demo", "", "unauthorized"},
		{"/whip/demo", "watch-key-1", "insufficient-scope"},
	} {
		if got := n.ProbeOffer(t, tc.path, tc.token); got != tc.want {
			t.Errorf("%s with %.12q: got %q, want %q", tc.path, tc.token, got, tc.want)
		}
	}
	for body, want := range map[string]string{
		`{"identity":"anna"}`:                           "room-locked",
		`{"identity":"eve","password":"correct horse"}`: "room-locked",
		`{"identity":"eve","password":"wrong"}`:         "join-refused",
	} {
		if got := fixture.ProblemName(t, n.Do(t, "POST", "/v1/rooms/demo/join", fixture.AsJSON, body)); got != want {
			t.Errorf("join with %s: got %q, want %q", body, got, want)
		}
	}
	if a := n.Do(t, "PATCH", "/v1/rooms/demo", fixture.JSONHeaders("moderate-key"), `{"locked":false,"wait":true}`); a.StatusCode != http.StatusForbidden {
		t.Errorf("a moderator changes an admin-only field: got %d, want 403", a.StatusCode)
	}
	if a := n.Do(t, "PATCH", "/v1/rooms/demo", fixture.JSONHeaders("moderate-key"), `{"locked":false}`); a.StatusCode != http.StatusOK {
		t.Fatalf("unlock: got %d", a.StatusCode)
	}
	if got := n.ProbeOffer(t, "/whip/demo/bob", bob); got != fixture.EmptyOfferProblem {
		t.Errorf("after it was unlocked: got %q", got)
	}
}

// TestLockWithoutAuthentication checks that the lock applies to all callers on an open
// node.
func TestLockWithoutAuthentication(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	n.CreateRoom(t, "", `{"name":"demo","locked":true}`)
	for _, path := range []string{"/whip/demo", "/whep/demo"} {
		if got := n.ProbeOffer(t, path, ""); got != "room-locked" {
			t.Errorf("%s: got %q, want room-locked", path, got)
		}
	}
	if got := fixture.ProblemName(t, n.Do(t, "POST", "/v1/rooms/demo/join", fixture.AsJSON, `{"identity":"bob"}`)); got != "room-locked" {
		t.Errorf("join: got %q, want room-locked", got)
	}
}

// TestPasswordGuesses checks that the right password is also refused after five wrong
// ones. Otherwise an attacker could keep guessing.
func TestPasswordGuesses(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		for _, room := range []string{"demo", "other"} {
			n.CreateRoom(t, "", `{"name":"`+room+`","password":"correct horse"}`)
		}
		guess := func(room, password string) string {
			t.Helper()
			return fixture.ProblemName(t, n.Do(t, "POST", "/v1/rooms/"+room+"/join", fixture.AsJSON, `{"identity":"bob","password":"`+password+`"}`))
		}
		for range testwait.Size(6, 20) { // correct passwords do not count
			if got := guess("demo", "correct horse"); got != "" {
				t.Fatalf("the right password: got %q", got)
			}
		}
		for i := range 5 {
			if got := guess("demo", "wrong"); got != "join-refused" {
				t.Errorf("guess %d: got %q, want join-refused", i, got)
			}
		}
		for _, password := range []string{"wrong", "correct horse"} {
			if got := guess("demo", password); got != "too-many-passwords" {
				t.Errorf("after five guesses, %s: got %q, want too-many-passwords", password, got)
			}
		}
		if got := guess("other", "correct horse"); got != "" {
			t.Errorf("another room: got %q", got)
		}
	})
}
