package auth_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

func keysOf(t *testing.T, file string) *auth.Keys {
	t.Helper()
	keys, err := auth.ParseKeys([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func tokenOf(t *testing.T, keys *auth.Keys) string {
	t.Helper()
	token, err := keys.Mint(auth.Claims{Issuer: "app", Expires: time.Now().Add(time.Hour)})
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func TestSeveralSecrets(t *testing.T) {
	first := strings.Repeat("ab", 32)
	second := strings.Repeat("cd", 32)
	for name, file := range map[string]string{
		"plain":    first + "\n" + second + "\n",
		"Windows":  "\ufeff" + first + "\r\n" + second + "\r\n",
		"comments": "# new\n" + first + " \n\n# old\n\"" + second + "\" # until May\n",
	} {
		both := keysOf(t, file)
		if _, err := keysOf(t, first).Verify(t.Context(), tokenOf(t, both)); err != nil || both.Warning() != "" {
			t.Errorf("%s: got %v and the warning %q, want the first secret to sign", name, err, both.Warning())
		}
		for own, other := range map[string]string{first: second, second: first} {
			grants, err := both.Verify(t.Context(), tokenOf(t, keysOf(t, own)))
			if err != nil || !keysOf(t, own).Trusts(grants.Signer) || keysOf(t, other).Trusts(grants.Signer) {
				t.Errorf("%s: got %v and %+v, want only the secret that signed to trust the token", name, err, grants.Signer)
			}
		}
	}
}

func TestLineOfAStructuredFileIsNoSecret(t *testing.T) {
	const line = `"endpoint":"https://app.example/tokens",`
	keys := keysOf(t, "{\n"+line+"\n\"secret\":\""+strings.Repeat("ab", 32)+"\"\n}")
	if _, err := keys.Verify(t.Context(), tokenOf(t, keysOf(t, line))); err == nil || keys.Warning() == "" {
		t.Errorf("got %v and the warning %q, want a refusal and a warning", err, keys.Warning())
	}
}

func TestAnotherIssuerWithdrawsTokens(t *testing.T) {
	keys := keysOf(t, strings.Repeat("ab", 32))
	grants, err := keys.WithPolicy(auth.Policy{Issuer: "app"}).Verify(t.Context(), tokenOf(t, keys))
	if err != nil {
		t.Fatal(err)
	}
	for issuer, want := range map[string]bool{"app": true, "": true, "other": false} {
		if got := keys.WithPolicy(auth.Policy{Issuer: issuer}).Trusts(grants.Signer); got != want {
			t.Errorf("with the issuer %q: got trusted %t, want %t", issuer, got, want)
		}
	}
}
