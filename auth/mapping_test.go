package auth_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/sluicemedia/sluice/auth"
)

// providerToken signs the members of a JSON object, with a subject and an expiry.
func providerToken(t *testing.T, members string) string {
	t.Helper()
	claims := jwt.MapClaims{"sub": "ann", "exp": time.Now().Add(time.Hour).Unix()}
	if err := json.Unmarshal([]byte("{"+members+"}"), &claims); err != nil {
		t.Fatal(err)
	}
	return sign(t, "HS256", []byte(secret), nil, claims)
}

func sources(list string) (out []auth.ClaimSource) {
	for source := range strings.FieldsSeq(list) {
		out = append(out, auth.ClaimSource(source))
	}
	return out
}

// allowed lists what g allows in the rooms a and b.
func allowed(g auth.Grants) string {
	var list []string
	for _, room := range []string{"a", "b"} {
		for _, grant := range []auth.Grant{auth.Publish, auth.Subscribe, auth.Record, auth.Moderate, auth.Admin} {
			if g.Allows(room, grant) {
				list = append(list, room+":"+string(grant))
			}
		}
	}
	return strings.Join(list, " ")
}

func TestMapping(t *testing.T) {
	for _, tc := range []struct{ name, grants, rooms, claims, want string }{
		{"Cognito attributes", "custom:can", "custom:rooms", `"custom:can":"publish, subscribe","custom:rooms":"b"`, "b:publish b:subscribe"},
		{"Cognito scopes", "scope=sluice/", "", `"scope":"openid admin other/record sluice/publish"`, "a:publish"},
		{"Cognito groups", "", "cognito:groups=room-", `"can":"record","cognito:groups":["a","room-b"]`, "b:record"},
		{"Keycloak realm roles", "realm_access.roles", "", `"realm_access":{"roles":["offline_access","admin"]}`, "a:admin"},
		{"Keycloak client with a dot", "resource_access.my.app.roles", "", `"resource_access":{"my":{},"my.app":{"roles":["publish"]},"x":{"roles":["all"]}}`, "a:publish"},
		{"Auth0", "permissions", "https://example.com/rooms", `"permissions":["read:x","subscribe"],"https://example.com/rooms":["x/y","*"]`, "a:subscribe b:subscribe"},
		{"Entra", "roles scp", "", `"roles":["moderate"],"scp":"User.Read subscribe"`, "a:subscribe a:moderate"},
		{"can with spaces", "can", "", `"can":"admin publish"`, "a:publish a:admin"},
		{"can with unknown words", "can", "", `"can":["admin","offline_access"]`, "a:admin"},

		{"list entries stay whole", "roles", "", `"roles":["wiki admin","x,all","Admin"]`, ""},
		{"replaced claims are not read", "roles", "groups", `"can":["all"],"rooms":7,"roles":"publish","groups":"b"`, "b:publish"},
		{"unread rooms get no default", "", "groups", `"can":"publish","rooms":"b"`, ""},
		{"claim names are case-sensitive", "x.roles", "", `"X":{"roles":"all"},"x":{"Roles":"all"}`, ""},
		{"path through a string", "x.roles", "", `"x":"all"`, ""},
		{"null", "roles", "", `"roles":null`, ""},
		{"own rooms replace the default", "", "", `"can":"publish","rooms":"b"`, "b:publish"},
		{"empty rooms get no default", "", "", `"can":"publish","rooms":[]`, ""},
		{"null rooms get no default", "", "groups", `"can":"publish","groups":null`, ""},
		{"unmatched rooms get no default", "", "groups=room-", `"can":"publish","groups":["staff"]`, ""},
	} {
		policy := auth.Policy{Mapping: &auth.Mapping{Grants: sources(tc.grants), Rooms: sources(tc.rooms), DefaultRooms: []auth.Pattern{"a"}}}
		g, err := keys(t, secret).WithPolicy(policy).Verify(t.Context(), providerToken(t, tc.claims))
		if got := allowed(g); err != nil || got != tc.want {
			t.Errorf("%s: got %q, %v, want %q", tc.name, got, err, tc.want)
		}
	}
}

func TestRefusalReason(t *testing.T) {
	rooms := make([]string, 65)
	for i := range rooms {
		rooms[i] = fmt.Sprint("r", i)
	}
	mapped := auth.Policy{Audience: "app", Mapping: &auth.Mapping{Grants: sources("roles"), Rooms: sources("groups"), Audience: sources("client_id azp")}}
	for _, tc := range []struct {
		policy       auth.Policy
		claims, want string
	}{
		{mapped, `"client_id":"app","aud":7`, ""},
		{mapped, `"client_id":"other","azp":["x","app"]`, ""},
		{mapped, `"client_id":"other","aud":"app"`, "client_id or azp is missing or does not contain"},
		{mapped, `"client_id":"app","roles":{"admin":false}`, "roles is not a string or a list"},
		{mapped, `"client_id":"app","groups":"` + strings.Join(rooms[:64], " ") + ` r0"`, ""},
		{mapped, `"client_id":"app","groups":"` + strings.Join(rooms, " ") + `"`, "groups names more than 64 rooms"},
		{auth.Policy{Audience: "app"}, `"client_id":"app"`, "aud is missing"},
		{auth.Policy{Issuer: "me"}, `"iss":"you"`, "iss does not match"},
		{auth.Policy{MaxLife: time.Minute}, `"x":1`, "exp is more than 1m0s after iat"},
		{auth.Policy{}, `"can":"admin publish"`, "can has an entry"},
		{auth.Policy{}, `"rooms":"a/b"`, "rooms has an entry"},
		{auth.Policy{}, `"rooms":7`, "rooms is not a string or a list"},
		{auth.Policy{}, `"sub":7`, "sub is not a string"},
		{auth.Policy{}, `"jti":"\n"`, "jti is longer than 128 bytes or has control"},
		{auth.Policy{}, `"exp":"tomorrow"`, "exp is not a number"},
		{auth.Policy{}, `"exp":null`, "exp is missing"},
	} {
		token, other := providerToken(t, tc.claims), keys(t, "other"+secret).WithPolicy(tc.policy)
		_, err := auth.Chain(other, keys(t, secret).WithPolicy(tc.policy), other).Verify(t.Context(), token)
		if got := auth.RefusalReason(err); !strings.HasPrefix(got, tc.want) || (err == nil) != (tc.want == "") {
			t.Errorf("%s: got %v, want the reason %q", tc.claims, err, tc.want)
		}
		if _, err := other.Verify(t.Context(), token); err == nil || auth.RefusalReason(err) != "" {
			t.Errorf("%s with a wrong signature: got %v, want an error without a reason", tc.claims, err)
		}
	}
}

type fixedVerifier struct{ err error }

func (v fixedVerifier) Verify(context.Context, string) (auth.Grants, error) {
	return auth.Grants{}, v.err
}

// TestUndecodableClaimIsNotFinal covers an auth webhook that reads claims of its own format.
func TestUndecodableClaimIsNotFinal(t *testing.T) {
	token := providerToken(t, `"rooms":{"a":"host"}`)
	for _, want := range []error{nil, auth.ErrUnavailable} {
		for _, chain := range []auth.Verifier{auth.Chain(keys(t, secret), fixedVerifier{want}), auth.Chain(fixedVerifier{want}, keys(t, secret))} {
			if _, err := chain.Verify(t.Context(), token); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	}
}
