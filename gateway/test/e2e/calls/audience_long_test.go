//go:build e2e && long && linux

package calls_test

import (
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestE2EMeetCountsTheAudienceForAViewer(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(signingKeyFlags(t), "--turn", "off")})
	c := hostedCall{harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}}
	enter := func(name string, grants ...auth.Grant) harness.Page {
		p := c.enter(name, fixture.Mint(t, fixture.ClaimsWith(name, "team", grants...)), harness.NoMedia)
		p.Click("#open-people")
		return p
	}
	host := enter("Host", auth.Publish, auth.Subscribe, auth.Moderate)
	bob := enter("Bob", auth.Subscribe)
	cy := enter("Cy", auth.Subscribe)
	host.WaitPeople("Host Bob Cy")
	host.Until(`q('#unlisted').hidden`)
	bob.WaitPeople("Bob Host")
	bob.WaitText("#unlisted", "1 more person is watching.")
	bob.WaitText("#tab-people", "People (3)")

	// Bob cannot see that Cy's hand is up, and still comes after it.
	cy.Click("#hand")
	host.WaitPeople("Cy Host Bob")
	bob.Click("#hand")
	host.WaitPeople("Cy Bob Host")

	cy.Click("#leave")
	bob.WaitText("#tab-people", "People (2)")
	bob.Until(`q('#unlisted').hidden`)
	harness.CheckNoPageErrors(t, host.Page, bob.Page, cy.Page)
}
