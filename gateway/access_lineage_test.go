package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

func TestAccessMemberProofToken(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	byName, guest := b.join("", `{"identity":"chair"}`), b.guest("vice")
	b.wantText(b.set(`{}`), "Each member name is a password")
	b.wantText(b.set(`{"member_proof":"token","members":["chair","vice"]}`), `"warnings":[]`)
	b.offer("token-revoked", "/whep/demo", byName)
	b.offer("token-revoked", "/whep/demo", guest)
	b.refuseJoin("join-refused", "", `{"identity":"chair"}`)
	b.refuseJoin("join-refused", "", `{"identity":"chair","password":"wrong"}`)
	b.refuseJoin("identity-reserved", "", withPassword("chair"))
	b.refuseJoin("identity-reserved", "watch-key-1", `{"identity":"chair"}`)
	b.refuseJoin("field-invalid", mint(t, claimsWith("eve", "demo", auth.Subscribe)), `{"identity":"chair"}`)
	b.offer("", "/whip/demo/chair", b.join(mint(t, claimsWith("chair", "demo", auth.Publish)), `{}`))
	b.offer("", "/whip/demo/chair", b.join(mint(t, claimsWith("backend", "demo", auth.Publish, auth.Moderate)), `{"identity":"chair"}`))
}

func TestAccessMemberTokenLimitsRoomToken(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	claims := claimsWith("chair", "demo", auth.Subscribe)
	claims.Expires = time.Now().Add(15 * time.Minute)
	byName := b.join(mint(t, claims), `{"identity":"chair"}`) // the name alone gives both grants
	b.offer("", "/whip/demo/chair", byName)
	b.offer("publication-busy", "/whip/demo/chair", b.join("", `{"identity":"chair"}`))
	b.set(`{"member_proof":"token"}`)
	b.offer("token-revoked", "/whip/demo/chair", byName)
	in := b.n.join(t, "demo", mint(t, claims), withPassword("chair"))
	if in.Expires.After(claims.Expires) {
		t.Errorf("the room token expires at %v, want at most %v", in.Expires, claims.Expires)
	}
	b.offer("insufficient-scope", "/whip/demo/chair", in.Token)
	b.refuseJoin("join-refused", in.Token, `{"identity":"chair"}`)
}

func TestAccessPasswordKeepsProvenIdentity(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	host := mint(t, claimsWith("host", "demo", auth.Publish, auth.Subscribe))
	b.offer("", "/whip/demo", b.join(host, withPassword("host")))
	b.offer("publication-busy", "/whip/demo", b.guest("host"))
	b.set(`{"guests":["subscribe"]}`)
	b.offer("", "/whip/demo", b.join(host, withPassword("host")))
}

func TestAccessRevokedNameCannotJoin(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	undo := b.n.revoke(t, "all-admin-key", fmt.Sprintf(`{"identity":"chair","before":%q}`, time.Now().Add(-time.Minute).Format(time.RFC3339)))
	b.refuseJoin("join-refused", "", `{"identity":"chair"}`)
	b.offer("", "/whep/demo", b.join(mint(t, claimsWith("chair", "demo", auth.Subscribe)), `{}`))
	b.call("", "DELETE", undo, "all-admin-key", "")
	b.join("", `{"identity":"chair"}`)
}

func TestAccessTokensEndWithPasswordAndMembership(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	for change, in := range map[string]joinResponse{
		`{"password":"another one"}`: b.n.join(t, "demo", "", withPassword("ann")),
		`{"members":[]}`:             b.n.join(t, "demo", "", `{"identity":"chair"}`),
	} {
		session := b.offer("", "/whep/demo", in.Token)
		b.set(change)
		b.offer("token-revoked", "/whep/demo", in.Token)
		b.offer("token-revoked", "/whip/demo/x", in.Token)
		b.call("token-revoked", "POST", "/v1/rooms/demo/messages", in.Token, `{"text":"x"}`)
		b.call("token-revoked", "GET", strings.TrimPrefix(in.Events, b.n.URL()), "", "")
		b.wantCause(session, "")
		b.call("", "DELETE", session, in.Token, "")
	}
}

func TestAccessSamePasswordKeepsTokens(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	token := b.guest("ann")
	b.set(`{"password":"pw-123456"}`)
	b.offer("", "/whep/demo", b.join(token, `{}`))
}

func TestAccessRevokedParentEndsRoomToken(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	claims := claimsWith("ann", "demo", auth.Subscribe)
	claims.ID = "parent"
	for revocation, token := range map[string]string{
		`{"token_id":"parent"}`: b.join(mint(t, claims), `{}`),
		`{"identity":"` + b.n.join(t, "demo", "watch-key-1", `{}`).Identity + `"}`: b.join("watch-key-1", `{"identity":"x"}`),
	} {
		session := b.offer("", "/whep/demo", token)
		b.n.revoke(t, "all-admin-key", revocation)
		b.wantCause(session, "token-revoked")
		b.offer("token-revoked", "/whep/demo", token)
	}
}

func TestAccessKickCoversRenewalsAndRoot(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	first, namesake := b.guest("ann"), b.guest("ann")
	renewed := b.join(first, `{}`)
	b.kick(b.offer("", "/whep/demo", first))
	b.offer("token-revoked", "/whep/demo", renewed)
	b.call("token-revoked", "GET", "/v1/rooms/demo/messages", renewed, "")
	b.refuseJoin("join-refused", renewed, `{}`)
	b.offer("", "/whep/demo", namesake)

	own := mint(t, claimsWith("bob", "*", auth.Subscribe))
	b.kick(b.offer("", "/whep/demo", b.join(own, `{}`)))
	b.offer("token-revoked", "/whep/demo", own)
	b.refuseJoin("join-refused", own, `{}`)
	b.n.join(t, "other", own, `{}`)

	for _, exempt := range []string{"watch-key-1", mint(t, claimsWith("backend", "demo", auth.Subscribe, auth.Moderate))} {
		b.kick(b.offer("", "/whep/demo", b.join(exempt, `{"identity":"eve"}`)))
		b.offer("", "/whep/demo", exempt)
	}
}

func TestAccessLockIdentifiesGuestsByToken(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	inside, outside, impostor := b.guest("ann"), b.guest("ann"), b.guest("host")
	b.offer("", "/whep/demo", inside)
	b.offer("", "/whep/demo", mint(t, claimsWith("host", "demo", auth.Subscribe)))
	b.set(`{"locked":true}`)
	b.offer("room-locked", "/whep/demo", outside)
	b.offer("room-locked", "/whep/demo", impostor)
	b.offer("", "/whep/demo", b.join(inside, `{}`))
	b.offer("", "/whep/demo", mint(t, claimsWith("host", "demo", auth.Subscribe)))
}

func TestAccessSubjectBindsItsBearer(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	b.refuseJoin("field-invalid", sign(t, claimsFor("subscribe", "sub", "eve", "iat", nil)), `{"identity":"host"}`)
	ops := b.join("watch-key-1", `{"identity":"ops"}`)
	b.wantText(b.call("", "POST", "/v1/rooms/demo/messages", ops, `{"text":"x"}`), `"claimed":true`)
	b.wantText(b.call("", "GET", b.offer("", "/whep/demo", ops)+"/status", "", ""), `"claimed":true`)
}

func TestAccessDeceptiveIdentities(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	for identity, problem := range map[string]string{
		`chair\u200b`: "identity-reserved", `ch\u00adair`: "identity-reserved", `\uff43hair`: "identity-reserved", `chair \u200b`: "identity-reserved",
		`\u200b`: "field-invalid", `\u3164`: "field-invalid", `a\u202eb`: "field-invalid", `a\u2028b`: "field-invalid", `a\u2067b`: "field-invalid",
		`\u0645\u06cc\u200c\u0631\u0627`: "", `\u2764\ufe0f`: "", "Chair": "",
	} {
		b.refuseJoin(problem, "watch-key-1", `{"identity":"`+identity+`"}`)
	}
}

func TestAccessRevocationCannotLockOutAdministrators(t *testing.T) {
	t.Parallel()
	b := roomFixture{t, start(t, withKeys(t))}
	later := time.Now().AddDate(30, 0, 0).Format(time.RFC3339)
	b.call("field-invalid", "POST", "/v1/revocations", "all-admin-key", `{"before":"`+later+`"}`)
	b.call("", "POST", "/v1/revocations", "all-admin-key", `{"identity":"eve","before":"`+later+`"}`)
	b.call("", "GET", "/v1/rooms", mint(t, claimsWith("ops", "*", auth.Admin)), "")
}

func TestAccessSignedURLEndsWithItsToken(t *testing.T) {
	t.Parallel()
	b := roomFixture{t, start(t, withKeys(t), withRecording)}
	b.publish("main", "publish-key", "key-")
	a := recordingClient{t, b.n, mint(t, claimsWith("rita", "demo", auth.Record))}
	one := pathOf(t, a.do(201, "POST", "/v1/rooms/demo/recordings", "").Header.Get("Location"))
	a.await("the recording has media", hasMedia)
	a.do(200, "POST", one+"/stop", "")
	url := func(a recordingClient) string {
		return strings.TrimPrefix(a.await("the recording is ready", allEnded)[0].Parts[0].URL, b.n.URL())
	}
	ownURL, otherURL := url(a), url(recordingClient{t, b.n, "record-key-1"})
	for _, revocation := range []string{`{"identity":"rita"}`, `{"room":"demo"}`} {
		b.call("", "GET", ownURL, "", "")
		undo := b.n.revoke(t, "all-admin-key", revocation)
		b.call("unauthorized", "GET", ownURL, "", "")
		b.call("", "GET", otherURL, "", "")
		b.call("", "DELETE", undo, "all-admin-key", "")
	}
}
