//go:build e2e

package access_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestAccessPublicRoom(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t, func(c *gateway.Config) { c.SessionRequireAuth = true })
	b.Offer("unauthorized", "/whep/demo", "")
	b.Call("insufficient-scope", "PATCH", "/v1/rooms/demo", "moderate-key", `{"locked":false,"public":true}`)
	b.Set(`{"public":true}`)
	anonymous, known := b.Offer("", "/whep/demo", ""), b.Offer("", "/whep/demo", "watch-key-1")
	b.Call("", "DELETE", b.Offer("", "/whep/demo", "publish-key"), "publish-key", "")
	b.Offer("invalid-token", "/whep/demo", "wrong-token")
	b.Call("", "GET", anonymous, "", "")
	b.Call("unauthorized", "GET", known, "", "")
	b.Set(`{"locked":true}`)
	b.Offer("room-locked", "/whep/demo", "")
	b.Set(`{"public":false}`)
	b.WantCause(anonymous, "token-revoked")
	b.Call("", "GET", known, "watch-key-1", "")
}

func TestAccessPublicRoomWithoutAuthentication(t *testing.T) {
	t.Parallel()
	b := fixture.Room{T: t, Node: fixture.Start(t)}
	b.Node.CreateRoom(t, "", fixture.DemoRoomJSON)
	b.Set(`{"public":true}`)
	b.Offer("", "/whep/demo", "")
	b.Offer("", "/whep/demo", "dummy")
	b.Offer("unauthorized", "/whip/demo", "")
}

func TestAccessViewOnlyGuests(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		earlier := b.Guest("ann")
		b.Set(`{"guests":["subscribe"]}`)
		b.WantText(b.Call("", "POST", "/v1/rooms/demo/join", earlier, `{}`), `"grants":["subscribe"]`)
		for _, token := range []string{earlier, b.Guest("bob"), b.Join("", b.Invite(`{}`).As("cy"))} {
			b.Offer("insufficient-scope", "/whip/demo", token)
			b.Offer("", "/whep/demo", token)
		}
		b.Offer("", "/whip/demo", b.Join("", `{"identity":"chair"}`))
		b.Call("field-invalid", "POST", "/v1/rooms/demo/invites", "admin-key-1", `{"grants":["publish"]}`)
		for _, body := range []string{`{"guests":[]}`, `{"guests":["admin"]}`, `{"guests":["all"]}`, `{"member_proof":"word"}`} {
			b.Call("field-invalid", "PATCH", "/v1/rooms/demo", "all-admin-key", body)
		}
	})
}

func TestAccessInvites(t *testing.T) {
	t.Parallel()
	const path = "/v1/rooms/demo/invites"
	b := fixture.StartRoom(t)
	soon := time.Now().Add(time.Hour)
	expiring := func(at time.Time) string { return fmt.Sprintf(`{"expires":%q}`, at.Format(time.RFC3339)) }
	invite, press := b.Invite(expiring(soon)), b.Invite(`{"name":"Press","grants":["subscribe"]}`)
	if got, want := invite.URLs["meet"], b.Node.URL()+"/meet/demo#invite="+invite.Secret; got != want {
		t.Errorf("got the link %s, want %s", got, want)
	}
	first := b.Call("", "GET", path+"?limit=1", "moderate-key", "")
	list := first.Body + b.Call("", "GET", path+"?limit=1&cursor="+fixture.Decode[struct{ Next string }](t, first).Next, "moderate-key", "").Body
	if strings.Count(list, invite.ID) != 1 || strings.Count(list, press.ID) != 1 || strings.Contains(list, "secret") {
		t.Errorf("got the pages %s, want both invites without secrets", list)
	}
	b.Call("field-invalid", "POST", path, "admin-key-1", expiring(soon.AddDate(2, 0, 0)))
	b.Call("field-invalid", "POST", path, "admin-key-1", expiring(soon.AddDate(0, 0, -1)))
	b.RefuseJoin("join-refused", "", fixture.CreatedInvite{Secret: invite.ID + ".GUESS"}.As("eve"))
	b.Call("join-refused", "POST", "/v1/rooms/other/join", "", invite.As("eve"))

	in, reporter := b.Node.Join(t, "demo", b.Join("", invite.As("ann")), `{}`), b.Join("", press.As("bob"))
	if in.Expires.After(soon) {
		t.Errorf("the renewed token expires at %v, want at most %v", in.Expires, soon)
	}
	b.Offer("insufficient-scope", "/whip/demo", reporter)
	session, other := b.Offer("", "/whip/demo", in.Token), b.Offer("", "/whep/demo", reporter)
	b.Call("", "DELETE", path+"/"+invite.ID, "moderate-key", "")
	b.Call("invite-not-found", "DELETE", path+"/"+invite.ID, "moderate-key", "")
	b.WantCause(session, "token-revoked")
	b.WantCause(other, "")
	b.Offer("token-revoked", "/whep/demo", in.Token)
	b.RefuseJoin("join-refused", "", invite.As("ann"))

	b.Call("", "DELETE", "/v1/rooms/demo", "all-admin-key", "")
	moderator := fixture.Mint(t, fixture.ClaimsWith("mo", "demo", auth.Moderate, auth.Subscribe))
	b.Call("room-not-found", "POST", path, moderator, `{}`)
	b.Call("", "POST", path, "all-admin-key", `{}`) // creates the room
	b.RefuseJoin("join-refused", "", press.As("bob"))

	// A moderator can delegate only the grants that it holds.
	b.Call("insufficient-scope", "POST", path, "moderate-key", `{}`)
	b.Call("field-invalid", "POST", path, moderator, `{"grants":["publish"]}`)
	b.WantText(b.Call("", "POST", path, moderator, `{}`), `"grants":["subscribe"]`, `"creator":"mo"`)
}

func TestAccessGrantAll(t *testing.T) {
	t.Parallel()
	b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t))}
	all := fixture.Sign(t, fixture.ClaimsFor("all"))
	b.Offer("", "/whip/demo", all)
	b.WantText(b.Call("", "GET", "/v1/me?room=demo", all, ""), `"grants":["publish","subscribe","record","moderate","admin","call"]`)
	b.WantText(b.Call("", "GET", "/v1/me?room=other", all, ""), `"grants":[]`)
	b.WantText(b.Call("", "GET", "/v1/me", fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Admin)), ""), `"grants":["admin"]`)
}

func TestAccessRefusalNamesTheGrant(t *testing.T) {
	t.Parallel()
	b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t))}
	b.WantText(b.Call("insufficient-scope", "DELETE", "/v1/rooms/show/sessions/n.x", "all-admin-key", ""), "This request requires the `moderate` grant for room `show`.")
	b.WantText(b.Call("insufficient-scope", "GET", "/v1/nodes", "admin-key-1", ""), "`admin` grant for all rooms")
}

func TestAccessKeyDisplayName(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	fixture.WriteFile(t, keys, "publish-key demo all name=Studio camera #2 # upstairs\n")
	b := fixture.Room{T: t, Node: fixture.Start(t, func(c *gateway.Config) { c.AuthTokenFile = keys })}
	unnamed := fixture.Start(t, fixture.WithTokens(t)).Join(t, "demo", "publish-key", `{}`)
	b.WantText(b.Call("", "GET", b.Offer("", "/whip/demo", "publish-key")+"/status", "", ""), `"name":"Studio camera #2"`, unnamed.Identity)
}

func TestAccessChangesWorkOnEveryNodeAtOnce(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t))
		first := fixture.Room{T: t, Node: nodes[0]}
		first.Node.CreateRoom(t, "all-admin-key", `{"name":"demo"}`)
		for i := range 6 {
			other, room := fixture.Room{T: t, Node: nodes[1+i%2]}, fmt.Sprint("show", i)
			other.Join("", first.Invite(`{}`).As("ann"))
			other.Call("", "GET", "/v1/me", first.Join("", first.Invite(`{}`).As("bob")), "")
			first.Node.CreateRoom(t, "all-admin-key", `{"name":"`+room+`","public":true}`)
			if got := other.Node.ProbeOffer(t, "/whep/"+room, ""); got != fixture.EmptyOfferProblem {
				t.Fatalf("got %q in a new public room, want %q", got, fixture.EmptyOfferProblem)
			}
		}
	})
}
