//go:build e2e && linux

package network_test

import (
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// Clients behind a NAT or firewall publish and play over TURN, TCP port 443 and IPv6.
func TestE2ESmokeTURNAndFirewalls(t *testing.T) {
	t.Parallel()
	for _, w := range topologies() {
		if !w.smoke {
			continue
		}
		t.Run(w.name, func(t *testing.T) {
			r := w.build(t)
			options := gatewaytest.FarOptions{URL: r.node.URL, Room: "far", Publishes: true, Plays: true, Relay: w.relay}
			// The report follows the viewer's first packets.
			var got []string
			for _, url := range gatewaytest.StartFar(t, r.site.Client, options, r.roots).Report(harness.JoinLimit).Sessions {
				got = append(got, r.transport(t, url))
			}
			if want := []string{w.transport, w.transport}; !slices.Equal(got, want) {
				t.Errorf("got transports %v, want %v", got, want)
			}
		})
	}
}
