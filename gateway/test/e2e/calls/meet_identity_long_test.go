//go:build e2e && long && linux

package calls_test

import (
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// The node refuses another identity for a personal token, but would let a moderator have one.
func TestE2EMeetUsesTheIdentityOfAToken(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(signingKeyFlags(t), "--turn", "off")})
	c := hostedCall{harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}}
	for identity, grants := range map[string][]auth.Grant{
		"ann":             {auth.Publish, auth.Subscribe, auth.Moderate},
		"bob@example.org": {auth.Publish, auth.Subscribe},
	} {
		p := c.knock("Someone", fixture.Mint(t, fixture.ClaimsWith(identity, "team", grants...)), lightMedia)
		p.Until(`!q('#refusal').hidden || (` + isInCall + ` && sluice.call.camera?.state === 'connected' && sluice.call.room.participants.some((p) => p.participant === sluice.call.participant))`)
		var got string
		p.Run(`sluice.call?.room.participants.find((p) => p.participant === sluice.call.participant && !p.claimed)?.identity ?? q('#refusal').innerText`, &got)
		if got != identity {
			t.Errorf("got %q, want the proved identity %q", got, identity)
		}
	}
}

func TestE2ELobbyHasTheNameOfAToken(t *testing.T) {
	keys := filepath.Join(t.TempDir(), "keys.txt")
	fixture.WriteFile(t, keys, "shared-key * all name=Operator\n")
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(signingKeyFlags(t), "--turn", "off", "--auth-token-file", keys)})
	claims := fixture.ClaimsWith("ann", "team", auth.Publish, auth.Subscribe)
	claims.Name = "<i>Ann</i>"
	url := node.URL + "/meet/team?" + harness.NoMedia + "#token=" + fixture.Mint(t, claims)
	p := harness.Page{Page: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(url, gatewaytest.PageOptions{Light: true})}
	p.Until(`q('#name').value === '<i>Ann</i>'`)
	p.Click("#join")
	p.Until(isInCall + ` && sluice.call.room.participants.some((p) => p.name === '<i>Ann</i>')`)

	p.Visit("/meet/other?" + harness.NoMedia + "#token=shared-key")
	p.Until(`document.body.dataset.role === 'sender'`)
	var name string
	p.Run(`q('#name').value`, &name)
	if name != "" {
		t.Errorf("got the name %q with a static key, want none", name)
	}
}
