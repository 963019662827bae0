//go:build e2e && long && linux

package doctest

import (
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"
)

func TestManualAuthentication(t *testing.T) {
	p := openPage(t, "docs/access.md", "Static keys", "JWTs with a signing key", "Identity providers", "Authentication webhook",
		"Refreshing a session's token", "Revocations")
	p.createCertificate()
	p.initialize()
	// admits checks that the node accepts the token for its room and no other, and stops it.
	admits := func(node *terminal, token string) {
		t.Helper()
		p.offer(201, local+"/whip/studio", token)
		p.offer(403, local+"/whip/other", token)
		p.offer(401, local+"/whip/studio", "unknown-token")
		node.stop()
	}
	p.save("text", "# token", "keys.txt")
	admits(p.serveWith("auth-token-file"), "Xk2v9fQm7T")
	const sign = "sluice token --key-file jwt-secret.txt --room studio --publish --identity "
	p.run("> jwt-secret.txt")
	admits(p.serveWith("jwt-secret.txt"), p.value(sign+"ann"))
	p.run("genpkey")
	admits(p.serveWith("jwt-public.pem"), strings.TrimSpace(p.run("token --key-file jwt-private.pem")))
	p.run("month.jwt")
	admits(p.serveWith("auth-max-lifetime"), p.value("cat month.jwt"))

	provider := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	p.serveApplication(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: provider.Public(), KeyID: "1"}}})
	})
	token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
		"iss": "https://idp.example/", "aud": "sluice", "exp": time.Now().Add(time.Hour).Unix(), "rooms": "studio", "can": "publish",
	})
	token.Header["kid"] = "1"
	signed, err := token.SignedString(provider)
	if err != nil {
		t.Fatal(err)
	}
	admits(p.serveWith("auth-jwks"), signed)

	p.run("> webhook-secret.txt")
	node := p.serveWith("auth-webhook")
	p.save("python", "serve_forever", "receiver.py")
	p.start("receiver.py")
	p.sh("until curl -s -o /dev/null http://127.0.0.1:8081; do sleep 0.1; done")
	admits(node, "ann-key-2026")

	p.node(serveHTTPS + " --auth-key-file jwt-secret.txt")
	ann, bob := p.value(sign+"ann"), p.value(sign+"bob")
	session := p.offer(201, public+"/whip/studio", ann)
	p.sh("SLUICE_TOKEN=operator-9f2c session=" + session + " NEWER=$(" + sign + "ann --ttl 2h)")
	if out := p.run("/refresh"); strings.Contains(out, "/problems/") {
		t.Errorf("got %s, want a refreshed session", out)
	}
	p.run(`"identity": "ann"`)
	p.offer(401, public+"/whip/studio", bob)
	p.sh(`ID=$(curl -fsS -H "Authorization: Bearer $SLUICE_TOKEN" ` + public + `/v1/revocations | jq -r '.items[] | select(.room == "studio").id')`)
	p.run("-X DELETE")
	p.offer(201, public+"/whip/studio/bob", bob)
	p.offer(401, public+"/whip/studio", ann)
}
