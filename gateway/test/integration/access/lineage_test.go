//go:build e2e

package access_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestAccessMemberProofToken(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		byName, guest := b.Join("", `{"identity":"chair"}`), b.Guest("vice")
		b.WantText(b.Set(`{}`), "Each member name is a password")
		b.WantText(b.Set(`{"member_proof":"token","members":["chair","vice"]}`), `"warnings":[]`)
		b.Offer("token-revoked", "/whep/demo", byName)
		b.Offer("token-revoked", "/whep/demo", guest)
		b.RefuseJoin("join-refused", "", `{"identity":"chair"}`)
		b.RefuseJoin("join-refused", "", `{"identity":"chair","password":"wrong"}`)
		b.RefuseJoin("identity-reserved", "", fixture.WithPassword("chair"))
		b.RefuseJoin("identity-reserved", "watch-key-1", `{"identity":"chair"}`)
		b.RefuseJoin("field-invalid", fixture.Mint(t, fixture.ClaimsWith("eve", "demo", auth.Subscribe)), `{"identity":"chair"}`)
		b.Offer("", "/whip/demo/chair", b.Join(fixture.Mint(t, fixture.ClaimsWith("chair", "demo", auth.Publish)), `{}`))
		b.Offer("", "/whip/demo/chair", b.Join(fixture.Mint(t, fixture.ClaimsWith("backend", "demo", auth.Publish, auth.Moderate)), `{"identity":"chair"}`))
	})
}

func TestAccessMemberTokenLimitsRoomToken(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	claims := fixture.ClaimsWith("chair", "demo", auth.Subscribe)
	claims.Expires = time.Now().Add(15 * time.Minute)
	byName := b.Join(fixture.Mint(t, claims), `{"identity":"chair"}`) // the name alone gives both grants
	b.Offer("", "/whip/demo/chair", byName)
	b.Offer("publication-busy", "/whip/demo/chair", b.Join("", `{"identity":"chair"}`))
	b.Set(`{"member_proof":"token"}`)
	b.Offer("token-revoked", "/whip/demo/chair", byName)
	in := b.Node.Join(t, "demo", fixture.Mint(t, claims), fixture.WithPassword("chair"))
	if in.Expires.After(claims.Expires) {
		t.Errorf("the room token expires at %v, want at most %v", in.Expires, claims.Expires)
	}
	b.Offer("insufficient-scope", "/whip/demo/chair", in.Token)
	b.RefuseJoin("join-refused", in.Token, `{"identity":"chair"}`)
}

func TestAccessPasswordKeepsProvenIdentity(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		host := fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Publish, auth.Subscribe))
		b.Offer("", "/whip/demo", b.Join(host, fixture.WithPassword("host")))
		b.Offer("publication-busy", "/whip/demo", b.Guest("host"))
		b.Set(`{"guests":["subscribe"]}`)
		b.Offer("", "/whip/demo", b.Join(host, fixture.WithPassword("host")))
	})
}

func TestAccessRevokedNameCannotJoin(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	undo := b.Node.Revoke(t, "all-admin-key", fmt.Sprintf(`{"identity":"chair","before":%q}`, time.Now().Add(-time.Minute).Format(time.RFC3339)))
	b.RefuseJoin("join-refused", "", `{"identity":"chair"}`)
	b.Offer("", "/whep/demo", b.Join(fixture.Mint(t, fixture.ClaimsWith("chair", "demo", auth.Subscribe)), `{}`))
	b.Call("", "DELETE", undo, "all-admin-key", "")
	b.Join("", `{"identity":"chair"}`)
}

func TestAccessTokensEndWithPasswordAndMembership(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	for change, in := range map[string]fixture.JoinResponse{
		`{"password":"another one"}`: b.Node.Join(t, "demo", "", fixture.WithPassword("ann")),
		`{"members":[]}`:             b.Node.Join(t, "demo", "", `{"identity":"chair"}`),
	} {
		session := b.Offer("", "/whep/demo", in.Token)
		b.Set(change)
		b.Offer("token-revoked", "/whep/demo", in.Token)
		b.Offer("token-revoked", "/whip/demo/x", in.Token)
		b.Call("token-revoked", "POST", "/v1/rooms/demo/messages", in.Token, `{"text":"x"}`)
		b.Call("token-revoked", "GET", strings.TrimPrefix(in.Events, b.Node.URL()), "", "")
		b.AwaitCause(session, "token-revoked")
	}
}

func TestAccessSamePasswordKeepsTokens(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	token := b.Guest("ann")
	b.Set(`{"password":"pw-123456"}`)
	b.Offer("", "/whep/demo", b.Join(token, `{}`))
}

func TestAccessRevokedParentEndsRoomToken(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	claims := fixture.ClaimsWith("ann", "demo", auth.Subscribe)
	claims.ID = "parent"
	for revocation, token := range map[string]string{
		`{"token_id":"parent"}`: b.Join(fixture.Mint(t, claims), `{}`),
		`{"identity":"` + b.Node.Join(t, "demo", "watch-key-1", `{}`).Identity + `"}`: b.Join("watch-key-1", `{"identity":"x"}`),
	} {
		session := b.Offer("", "/whep/demo", token)
		b.Node.Revoke(t, "all-admin-key", revocation)
		b.WantCause(session, "token-revoked")
		b.Offer("token-revoked", "/whep/demo", token)
	}
}

func TestAccessKickCoversRenewalsAndRoot(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	first, namesake := b.Guest("ann"), b.Guest("ann")
	renewed := b.Join(first, `{}`)
	b.Kick(b.Offer("", "/whep/demo", first))
	b.Offer("token-revoked", "/whep/demo", renewed)
	b.Call("token-revoked", "GET", "/v1/rooms/demo/messages", renewed, "")
	b.RefuseJoin("join-refused", renewed, `{}`)
	b.Offer("", "/whep/demo", namesake)

	own := fixture.Mint(t, fixture.ClaimsWith("bob", "*", auth.Subscribe))
	b.Kick(b.Offer("", "/whep/demo", b.Join(own, `{}`)))
	b.Offer("token-revoked", "/whep/demo", own)
	b.RefuseJoin("join-refused", own, `{}`)
	b.Node.Join(t, "other", own, `{}`)

	for _, exempt := range []string{"watch-key-1", fixture.Mint(t, fixture.ClaimsWith("backend", "demo", auth.Subscribe, auth.Moderate))} {
		b.Kick(b.Offer("", "/whep/demo", b.Join(exempt, `{"identity":"eve"}`)))
		b.Offer("", "/whep/demo", exempt)
	}
}

func TestAccessLockIdentifiesGuestsByToken(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	inside, outside, impostor := b.Guest("ann"), b.Guest("ann"), b.Guest("host")
	b.Offer("", "/whep/demo", inside)
	b.Offer("", "/whep/demo", fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Subscribe)))
	b.Set(`{"locked":true}`)
	b.Offer("room-locked", "/whep/demo", outside)
	b.Offer("room-locked", "/whep/demo", impostor)
	b.Offer("", "/whep/demo", b.Join(inside, `{}`))
	b.Offer("", "/whep/demo", fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Subscribe)))
}

func TestAccessSubjectBindsItsBearer(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	b.RefuseJoin("field-invalid", fixture.Sign(t, fixture.ClaimsFor("subscribe", "sub", "eve", "iat", nil)), `{"identity":"host"}`)
	ops := b.Join("watch-key-1", `{"identity":"ops"}`)
	b.WantText(b.Call("", "POST", "/v1/rooms/demo/messages", ops, `{"text":"x"}`), `"claimed":true`)
	b.WantText(b.Call("", "GET", b.Offer("", "/whep/demo", ops)+"/status", "", ""), `"claimed":true`)
}

func TestAccessDeceptiveIdentities(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	for identity, problem := range map[string]string{
		`chair\u200b`: "identity-reserved", `ch\u00adair`: "identity-reserved", `\uff43hair`: "identity-reserved", `chair \u200b`: "identity-reserved",
		`\u200b`: "field-invalid", `\u3164`: "field-invalid", `a\u202eb`: "field-invalid", `a\u2028b`: "field-invalid", `a\u2067b`: "field-invalid",
		`\u0645\u06cc\u200c\u0631\u0627`: "", `\u2764\ufe0f`: "", "Chair": "",
	} {
		b.RefuseJoin(problem, "watch-key-1", `{"identity":"`+identity+`"}`)
	}
}

func TestAccessRevocationCannotLockOutAdministrators(t *testing.T) {
	t.Parallel()
	b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t))}
	later := time.Now().AddDate(30, 0, 0).Format(time.RFC3339)
	b.Call("field-invalid", "POST", "/v1/revocations", "all-admin-key", `{"before":"`+later+`"}`)
	b.Call("", "POST", "/v1/revocations", "all-admin-key", `{"identity":"eve","before":"`+later+`"}`)
	b.Call("", "GET", "/v1/rooms", fixture.Mint(t, fixture.ClaimsWith("ops", "*", auth.Admin)), "")
}

func TestAccessSignedURLEndsWithItsToken(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t), fixture.WithRecording)}
		b.Publish("main", "publish-key", "key-")
		a := fixture.RecordingClient{T: t, Node: b.Node, Token: fixture.Mint(t, fixture.ClaimsWith("rita", "demo", auth.Record))}
		one := fixture.PathOf(t, a.Do(201, "POST", "/v1/rooms/demo/recordings", "").Header.Get("Location"))
		a.Await("the recording has media", fixture.HasMedia)
		a.Do(200, "POST", one+"/stop", "")
		url := func(a fixture.RecordingClient) string {
			return strings.TrimPrefix(a.Await("the recording is ready", fixture.AllEnded)[0].Parts[0].URL, b.Node.URL())
		}
		ownURL, otherURL := url(a), url(fixture.RecordingClient{T: t, Node: b.Node, Token: "record-key-1"})
		for _, revocation := range []string{`{"identity":"rita"}`, `{"room":"demo"}`} {
			b.Call("", "GET", ownURL, "", "")
			undo := b.Node.Revoke(t, "all-admin-key", revocation)
			b.Call("unauthorized", "GET", ownURL, "", "")
			b.Call("", "GET", otherURL, "", "")
			b.Call("", "DELETE", undo, "all-admin-key", "")
		}
	})
}
