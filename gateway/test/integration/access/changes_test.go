//go:build e2e

package access_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// accessUser has entered the room "demo" twice. A change of access is aimed at its first token.
type accessUser struct {
	fixture.Room
	token, spare string
	again        func() fixture.Response // asks for another token
	inviteID     string

	session, participant string // of the first token
}

func (u *accessUser) enterAsGuest(body string) {
	u.token, u.spare = u.Join("", body), u.Join("", body)
	u.again = func() fixture.Response { return u.Node.DoJSON(u.T, "POST", "/v1/rooms/demo/join", u.token, `{}`) }
}

// enterWithJWTs uses a JWT of one subject for each join. first passes the waiting room, if any.
func (u *accessUser) enterWithJWTs(first func(token, body string) string) {
	jwt := func() string {
		return fixture.Mint(u.T, fixture.ClaimsWith("ann", "demo", auth.Publish, auth.Subscribe))
	}
	u.token = first(jwt(), `{}`)
	session, third := u.Offer("", "/whep/demo", u.token), jwt()
	u.spare = u.Join(jwt(), `{}`)
	u.Call("", "DELETE", session, "", "")
	u.again = func() fixture.Response { return u.Node.DoJSON(u.T, "POST", "/v1/rooms/demo/join", third, `{}`) }
}

func (u *accessUser) remove() {
	u.Call("", "DELETE", "/v1/rooms/demo/participants/"+u.participant, "moderate-key", "")
}

// Outcomes for a holder of access. Any other is the name of a problem.
const (
	accessWorks  = "works"
	accessEnds   = "ends"
	accessWaits  = "waits"
	accessUnused = "unused" // the user does not have this holder
)

func (u *accessUser) wantOutcome(a fixture.Response, want string) {
	u.T.Helper()
	got := fixture.ProblemName(u.T, a)
	switch {
	case a.StatusCode == http.StatusAccepted:
		got = accessWaits
	case got == "", got == "not-live", got == fixture.EmptyOfferProblem:
		got = accessWorks
	}
	if got != want {
		u.T.Errorf("got %s, want %s", got, want)
	}
}

func (u *accessUser) holdToken(token string) func(string) {
	headers := []string{"Content-Type", "application/sdp"}
	if token != "" {
		headers = append(headers, fixture.BearerOf(token)...)
	}
	return func(want string) {
		u.wantOutcome(u.Node.Do(u.T, "POST", "/whep/demo", headers, "v=0\r\n"), want)
	}
}

func (u *accessUser) holdSession(session string) func(string) {
	return func(want string) {
		if want == accessEnds {
			testwait.Eventually(u.T, "the session has ended", func() bool { return u.Node.CauseOf(u.T, session) != "" })
		} else {
			u.WantCause(session, "")
		}
	}
}

func (u *accessUser) holdStream(token, query string) func(string) {
	s := fixture.OpenStream(u.T, fixture.HTTP1.Client(u.T), u.Node.LocalURL()+"/v1/rooms/demo/events"+query, fixture.BearerOf(token)...)
	if query != "" {
		u.participant = fixture.DataOf[events.Participant](u.T, s.RoomEvent(u.T, events.ParticipantSelf)).Participant
	}
	s.RoomEvent(u.T, events.Snapshot)
	return func(want string) {
		if want == accessEnds {
			s.WaitEnd(u.T)
			return
		}
		u.Call("", "POST", "/v1/rooms/demo/messages", "all-admin-key", `{"text":"after the change"}`)
		s.WaitContaining(u.T, string(events.MessageSent), "after the change")
	}
}

func (u *accessUser) holdDataChannel() func(string) {
	c := fixture.ConnectData(u.T, u.Node.URL()+"/whep/demo", u.token, 100)
	c.Await(webrtc.DataChannelStateOpen)
	return func(want string) {
		switch want {
		case accessEnds:
			u.holdSession(c.Location)(want)
		case accessWorks:
			c.Say("still here")
			for c.Next("message").Data.Text != "still here" {
			}
		default:
			c.Say("still here")
			c.WantProblem(want)
		}
	}
}

func (u *accessUser) holdPlaylistKey(token string) func(string) {
	url := fixture.Decode[struct{ URL string }](u.T, u.Call("", "GET", "/v1/rooms/demo/hls", token, "")).URL
	return func(want string) {
		u.wantOutcome(u.Node.Do(u.T, "GET", strings.TrimPrefix(url, u.Node.URL()), nil, ""), want)
	}
}

// accessHolders lists everything that can hold access. Each is set up before the change, and
// returns the check of its outcome.
var accessHolders = [...]struct {
	name string
	hold func(*accessUser) func(want string)
}{
	{"token", func(u *accessUser) func(string) { return u.holdToken(u.token) }},
	{"renewal", func(u *accessUser) func(string) { return func(want string) { u.wantOutcome(u.again(), want) } }},
	{"HLS key", func(u *accessUser) func(string) { return u.holdPlaylistKey(u.token) }},
	{"session", func(u *accessUser) func(string) {
		u.session = u.Offer("", "/whep/demo", u.token)
		return u.holdSession(u.session)
	}},
	{"data channel", (*accessUser).holdDataChannel},
	{"listed stream", func(u *accessUser) func(string) { return u.holdStream(u.token, fixture.TabQuery("first")) }},
	{"spare token", func(u *accessUser) func(string) { return u.holdToken(u.spare) }},
	{"spare HLS key", func(u *accessUser) func(string) { return u.holdPlaylistKey(u.spare) }},
	{"spare session", func(u *accessUser) func(string) { return u.holdSession(u.Offer("", "/whep/demo", u.spare)) }},
	{"spare stream", func(u *accessUser) func(string) { return u.holdStream(u.spare, "") }},
}

func TestAccessChangesReachEveryHolder(t *testing.T) {
	t.Parallel()
	const (
		works, ends, waits, unused = accessWorks, accessEnds, accessWaits, accessUnused
		revoked, locked, outside   = "token-revoked", "room-locked", "not-admitted"
	)
	type outcomes [len(accessHolders)]string
	guest := func(u *accessUser) { u.enterAsGuest(fixture.WithPassword("ann")) }
	proved := func(u *accessUser) { u.enterWithJWTs(u.Join) }
	admitted := func(u *accessUser) { u.Set(`{"waiting_room":true}`); u.enterWithJWTs(u.Admitted) }
	set := func(body string) func(*accessUser) { return func(u *accessUser) { u.Set(body) } }
	steps := func(steps ...func(*accessUser)) func(*accessUser) {
		return func(u *accessUser) {
			for _, step := range steps {
				step(u)
			}
		}
	}
	kick, remove := func(u *accessUser) { u.Kick(u.session) }, (*accessUser).remove
	on, off := set(`{"waiting_room":true}`), set(`{"waiting_room":false}`)
	for _, c := range []struct {
		name          string
		enter, change func(*accessUser)
		want          outcomes
	}{
		{"kick", proved, kick, outcomes{revoked, works, revoked, ends, ends, ends, works, works, works, works}},
		{"kick with a waiting room", admitted, kick, outcomes{revoked, waits, revoked, ends, ends, ends, outside, outside, ends, ends}},
		{"removal with a waiting room", admitted, remove, outcomes{revoked, waits, revoked, ends, ends, ends, outside, outside, ends, ends}},
		{"removal while the waiting room is off", admitted, steps(off, remove, on), outcomes{revoked, waits, revoked, ends, ends, ends, outside, outside, unused, ends}},
		{"removal of a guest after the waiting room is on", guest, steps(on, remove), outcomes{revoked, "join-refused", revoked, ends, ends, ends, outside, outside, unused, ends}},
		{"removal from a locked room", func(u *accessUser) {
			u.Set(`{"locked":true}`)
			backend := fixture.Mint(u.T, fixture.ClaimsWith("backend", "demo", auth.Moderate, auth.Subscribe))
			pass := func() string {
				return fixture.Decode[fixture.JoinResponse](u.T, u.Call("", "POST", "/v1/rooms/demo/join?pass_lock=true", backend, `{"identity":"ann"}`)).Token
			}
			u.token, u.spare = pass(), pass()
		}, func(u *accessUser) {
			u.remove()
			u.holdSession(u.session)(ends)
		}, outcomes{revoked, unused, unused, ends, ends, ends, locked, unused, unused, works}},
		{
			"revocation", proved, func(u *accessUser) { u.Node.Revoke(u.T, "admin-key-1", `{"identity":"ann","room":"demo"}`) },
			outcomes{revoked, "join-refused", revoked, ends, ends, ends, revoked, revoked, ends, ends},
		},
		{"lock", guest, set(`{"locked":true}`), outcomes{works, works, locked, works, works, works, locked, locked, unused, works}},
		{"waiting room on", guest, on, outcomes{works, works, works, works, works, works, outside, outside, unused, ends}},
		{"password change", guest, set(`{"password":"another one"}`), outcomes{revoked, "join-refused", revoked, ends, ends, ends, revoked, revoked, ends, ends}},
		{
			"member removed", func(u *accessUser) { u.enterAsGuest(`{"identity":"chair"}`) }, set(`{"members":[]}`),
			outcomes{revoked, "join-refused", revoked, ends, ends, ends, revoked, revoked, ends, ends},
		},
		{"member removed with a waiting room", func(u *accessUser) {
			on(u)
			u.spare = fixture.Mint(u.T, fixture.ClaimsWith("chair", "demo", auth.Subscribe))
			u.token = u.Join(u.spare, `{}`)
		}, set(`{"members":[]}`), outcomes{revoked, unused, revoked, unused, unused, unused, outside, outside, unused, ends}},
		{
			"invite deleted", func(u *accessUser) {
				invite := u.Invite(`{}`)
				u.inviteID = invite.ID
				u.enterAsGuest(invite.As("ann"))
			}, func(u *accessUser) { u.Call("", "DELETE", "/v1/rooms/demo/invites/"+u.inviteID, "admin-key-1", "") },
			outcomes{revoked, "join-refused", revoked, ends, ends, ends, revoked, revoked, ends, ends},
		},
		{
			"public to private", set(`{"public":true}`), set(`{"public":false}`),
			outcomes{"unauthorized", unused, "unauthorized", ends, unused, unused, unused, unused, unused, unused},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			u := &accessUser{Room: fixture.StartRoom(t, fixture.HLSWithoutFFmpeg)}
			u.Set(`{"hls":true}`)
			c.enter(u)
			var checks [len(accessHolders)]func(string)
			for i, holder := range accessHolders {
				if c.want[i] == "" {
					t.Fatalf("the outcome for the %s is missing", holder.name)
				} else if c.want[i] != unused {
					checks[i] = holder.hold(u)
				}
			}
			c.change(u)
			for i, check := range checks {
				if check != nil {
					t.Log("checking the", accessHolders[i].name)
					check(c.want[i])
				}
			}
		})
	}
}

// A session that moved to a fresh token would make that token count as being in the call.
func TestRefreshPassesNoAccessOn(t *testing.T) {
	t.Parallel()
	b := startWaitingRoom(t)
	b.Set(`{"waiting_room":false}`)
	inside, fresh := b.Guest("ann"), b.Guest("ann")
	session := b.Offer("", "/whep/demo", inside)
	proved := b.Offer("", "/whep/demo", fixture.Mint(t, fixture.ClaimsWith("bob", "demo", auth.Subscribe)))
	claim := b.Guest("bob")
	b.Set(`{"waiting_room":true}`)
	b.Call("not-admitted", "POST", proved+"/refresh", claim, "")
	b.Call("not-admitted", "POST", session+"/refresh", fresh, "")
	b.Call("", "POST", session+"/refresh", b.Join(inside, `{}`), "")
	b.WantKeptOut("not-admitted", fresh)
}

func TestTenantCannotShutOutTheOperator(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		b, tenant := fixture.Room{T: t, Node: n}, fixture.Mint(t, fixture.ClaimsWith("tenant", "acme-*", auth.Admin))
		claims := fixture.ClaimsWith("ops", "*", auth.All)
		claims.ID = "ops-1"
		jwt := fixture.Mint(t, claims)
		key := fixture.Decode[struct{ Identity string }](t, b.Call("", "GET", "/v1/me", "all-admin-key", "")).Identity
		for _, shape := range []string{
			`"expires":"2099-01-01T00:00:00Z"`, `"before":"2099-01-01T00:00:00Z"`, `"before":"0001-01-01T00:00:00Z"`, `"identity":"ops","before":"2099-01-01T00:00:00Z"`,
			`"token_id":"ops-1"`, `"token_id":"ops-1","identity":"ops","expires":"9999-01-01T00:00:00Z"`,
			fmt.Sprintf(`"identity":%q`, key), fmt.Sprintf(`"token_id":%q`, key),
		} {
			n.CreateRoom(t, jwt, `{"name":"acme-1"}`)
			stream := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/acme-1/events", fixture.BearerOf(jwt)...)
			stream.RoomEvent(t, events.Snapshot)
			revocation := n.Revoke(t, tenant, `{"room":"acme-1",`+shape+`}`)
			for _, operator := range []string{jwt, "all-admin-key"} {
				b.WantText(b.Call("", "GET", "/v1/revocations", operator, ""), "acme-1")
				b.WantText(b.Call("", "GET", "/v1/rooms", operator, ""), "acme-1")
				b.Call("", "PATCH", "/v1/rooms/acme-1", operator, `{"locked":true}`)
			}
			b.Call("", "GET", "/v1/rooms/acme-1/waiting", jwt, "")
			b.Call("", "POST", "/v1/rooms/acme-1/messages", jwt, `{"text":"still here"}`)
			stream.WaitContaining(t, string(events.MessageSent), "still here")
			if !strings.Contains(shape, key) {
				b.Offer("token-revoked", "/whip/acme-1", jwt)
			}
			b.Call("", "DELETE", "/v1/rooms/acme-1", jwt, "")
			b.Call("", "DELETE", revocation, jwt, "")
		}
	})
}
