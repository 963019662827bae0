package gateway_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestAccessPublicRoom(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t, func(c *gateway.Config) { c.SessionRequireAuth = true })
	b.offer("unauthorized", "/whep/demo", "")
	b.call("insufficient-scope", "PATCH", "/v1/rooms/demo", "moderate-key", `{"locked":false,"public":true}`)
	b.set(`{"public":true}`)
	anonymous, known := b.offer("", "/whep/demo", ""), b.offer("", "/whep/demo", "watch-key-1")
	b.call("", "DELETE", b.offer("", "/whep/demo", "publish-key"), "publish-key", "")
	b.offer("invalid-token", "/whep/demo", "wrong-token")
	b.call("", "GET", anonymous, "", "")
	b.call("unauthorized", "GET", known, "", "")
	b.set(`{"locked":true}`)
	b.offer("room-locked", "/whep/demo", "")
	b.set(`{"public":false}`)
	b.wantCause(anonymous, "token-revoked")
	b.call("", "GET", known, "watch-key-1", "")
}

func TestAccessPublicRoomWithoutAuthentication(t *testing.T) {
	t.Parallel()
	b := roomFixture{t, start(t)}
	b.n.createRoom(t, "", demoRoomJSON)
	b.set(`{"public":true}`)
	b.offer("", "/whep/demo", "")
	b.offer("", "/whep/demo", "dummy")
	b.offer("unauthorized", "/whip/demo", "")
}

func TestAccessViewOnlyGuests(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	earlier := b.guest("ann")
	b.set(`{"guests":["subscribe"]}`)
	b.wantText(b.call("", "POST", "/v1/rooms/demo/join", earlier, `{}`), `"grants":["subscribe"]`)
	for _, token := range []string{earlier, b.guest("bob"), b.join("", b.invite(`{}`).as("cy"))} {
		b.offer("insufficient-scope", "/whip/demo", token)
		b.offer("", "/whep/demo", token)
	}
	b.offer("", "/whip/demo", b.join("", `{"identity":"chair"}`))
	b.call("field-invalid", "POST", "/v1/rooms/demo/invites", "admin-key-1", `{"grants":["publish"]}`)
	for _, body := range []string{`{"guests":[]}`, `{"guests":["admin"]}`, `{"guests":["all"]}`, `{"member_proof":"word"}`} {
		b.call("field-invalid", "PATCH", "/v1/rooms/demo", "all-admin-key", body)
	}
}

func TestAccessInvites(t *testing.T) {
	t.Parallel()
	const path = "/v1/rooms/demo/invites"
	b := startRoomFixture(t)
	soon := time.Now().Add(time.Hour)
	expiring := func(at time.Time) string { return fmt.Sprintf(`{"expires":%q}`, at.Format(time.RFC3339)) }
	invite, press := b.invite(expiring(soon)), b.invite(`{"name":"Press","grants":["subscribe"]}`)
	if got, want := invite.URLs["meet"], b.n.URL()+"/meet/demo#invite="+invite.Secret; got != want {
		t.Errorf("got the link %s, want %s", got, want)
	}
	first := b.call("", "GET", path+"?limit=1", "moderate-key", "")
	list := first.Body + b.call("", "GET", path+"?limit=1&cursor="+decode[struct{ Next string }](t, first).Next, "moderate-key", "").Body
	if strings.Count(list, invite.ID) != 1 || strings.Count(list, press.ID) != 1 || strings.Contains(list, "secret") {
		t.Errorf("got the pages %s, want both invites without secrets", list)
	}
	b.call("field-invalid", "POST", path, "admin-key-1", expiring(soon.AddDate(2, 0, 0)))
	b.call("field-invalid", "POST", path, "admin-key-1", expiring(soon.AddDate(0, 0, -1)))
	b.refuseJoin("join-refused", "", createdInvite{Secret: invite.ID + ".GUESS"}.as("eve"))
	b.call("join-refused", "POST", "/v1/rooms/other/join", "", invite.as("eve"))

	in, reporter := b.n.join(t, "demo", b.join("", invite.as("ann")), `{}`), b.join("", press.as("bob"))
	if in.Expires.After(soon) {
		t.Errorf("the renewed token expires at %v, want at most %v", in.Expires, soon)
	}
	b.offer("insufficient-scope", "/whip/demo", reporter)
	session, other := b.offer("", "/whip/demo", in.Token), b.offer("", "/whep/demo", reporter)
	b.call("", "DELETE", path+"/"+invite.ID, "moderate-key", "")
	b.call("invite-not-found", "DELETE", path+"/"+invite.ID, "moderate-key", "")
	b.wantCause(session, "token-revoked")
	b.wantCause(other, "")
	b.offer("token-revoked", "/whep/demo", in.Token)
	b.refuseJoin("join-refused", "", invite.as("ann"))

	b.call("", "DELETE", "/v1/rooms/demo", "all-admin-key", "")
	moderator := mint(t, claimsWith("mo", "demo", auth.Moderate, auth.Subscribe))
	b.call("room-not-found", "POST", path, moderator, `{}`)
	b.call("", "POST", path, "all-admin-key", `{}`) // creates the room
	b.refuseJoin("join-refused", "", press.as("bob"))

	// A moderator can delegate only the grants that it holds.
	b.call("insufficient-scope", "POST", path, "moderate-key", `{}`)
	b.call("field-invalid", "POST", path, moderator, `{"grants":["publish"]}`)
	b.wantText(b.call("", "POST", path, moderator, `{}`), `"grants":["subscribe"]`, `"creator":"mo"`)
}

func TestAccessGrantAll(t *testing.T) {
	t.Parallel()
	b := roomFixture{t, start(t, withKeys(t))}
	all := sign(t, claimsFor("all"))
	b.offer("", "/whip/demo", all)
	b.wantText(b.call("", "GET", "/v1/me?room=demo", all, ""), `"grants":["publish","subscribe","record","moderate","admin","call"]`)
	b.wantText(b.call("", "GET", "/v1/me?room=other", all, ""), `"grants":[]`)
	b.wantText(b.call("", "GET", "/v1/me", mint(t, claimsWith("ann", "demo", auth.Admin)), ""), `"grants":["admin"]`)
}

func TestAccessRefusalNamesTheGrant(t *testing.T) {
	t.Parallel()
	b := roomFixture{t, start(t, withKeys(t))}
	b.wantText(b.call("insufficient-scope", "DELETE", "/v1/rooms/show/sessions/n.x", "all-admin-key", ""), "This request requires the `moderate` grant for room `show`.")
	b.wantText(b.call("insufficient-scope", "GET", "/v1/nodes", "admin-key-1", ""), "`admin` grant for all rooms")
}

func TestAccessKeyDisplayName(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	writeFile(t, keys, "publish-key demo all name=Studio camera #2 # upstairs\n")
	b := roomFixture{t, start(t, func(c *gateway.Config) { c.AuthTokenFile = keys })}
	unnamed := start(t, withTokens(t)).join(t, "demo", "publish-key", `{}`)
	b.wantText(b.call("", "GET", b.offer("", "/whip/demo", "publish-key")+"/status", "", ""), `"name":"Studio camera #2"`, unnamed.Identity)
}

func TestAccessChangesWorkOnEveryNodeAtOnce(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 3, withKeys(t))
		first := roomFixture{t, nodes[0]}
		first.n.createRoom(t, "all-admin-key", `{"name":"demo"}`)
		for i := range 6 {
			other, room := roomFixture{t, nodes[1+i%2]}, fmt.Sprint("show", i)
			other.join("", first.invite(`{}`).as("ann"))
			other.call("", "GET", "/v1/me", first.join("", first.invite(`{}`).as("bob")), "")
			first.n.createRoom(t, "all-admin-key", `{"name":"`+room+`","public":true}`)
			if got := other.n.probeOffer(t, "/whep/"+room, ""); got != emptyOfferProblem {
				t.Fatalf("got %q in a new public room, want %q", got, emptyOfferProblem)
			}
		}
	})
}
