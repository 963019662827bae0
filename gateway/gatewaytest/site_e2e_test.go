//go:build e2e && linux

package gatewaytest_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// Each combination of NAT, firewall and MTU behaves as configured.
func TestE2ESites(t *testing.T) {
	const v4, v6 = gatewaytest.IPv4, gatewaytest.IPv6
	type router = gatewaytest.Router
	type behaviour = gatewaytest.Behaviour
	restricted := router{NAT: gatewaytest.PortRestricted}
	for _, tt := range []struct {
		name    string
		over    gatewaytest.Families
		routers []router
		want    behaviour
	}{
		{"no NAT", v4, []router{{}}, behaviour{UDP: true, TCP443: true, TCP8080: true, Long: true}},
		{"full cone", v4, []router{{NAT: gatewaytest.FullCone}}, behaviour{UDP: true, Translated: true, OtherPort: true, OtherAddress: true, TCP443: true, TCP8080: true, Long: true}},
		{"restricted cone", v4, []router{{NAT: gatewaytest.RestrictedCone}}, behaviour{UDP: true, Translated: true, OtherPort: true, TCP443: true, TCP8080: true, Long: true}},
		{"port-restricted cone", v4, []router{restricted}, behaviour{UDP: true, Translated: true, TCP443: true, TCP8080: true, Long: true}},
		{"symmetric", v4, []router{{NAT: gatewaytest.Symmetric}}, behaviour{UDP: true, Translated: true, Symmetric: true, TCP443: true, TCP8080: true, Long: true}},
		{"two nested", v4, []router{restricted, {NAT: gatewaytest.Symmetric}}, behaviour{UDP: true, Translated: true, Symmetric: true, TCP443: true, TCP8080: true, Long: true}},
		{"no UDP", v4, []router{{NAT: gatewaytest.PortRestricted, Firewall: gatewaytest.NoUDP}}, behaviour{TCP443: true, TCP8080: true}},
		{"only TCP 443", v4, []router{{NAT: gatewaytest.PortRestricted, Firewall: gatewaytest.OnlyTCP443}}, behaviour{TCP443: true}},
		{"IPv6", v6, []router{{}}, behaviour{UDP: true, TCP443: true, TCP8080: true, Long: true}},
		{"IPv6, no UDP", v6, []router{{Firewall: gatewaytest.NoUDP}}, behaviour{TCP443: true, TCP8080: true}},
		{"IPv6, two routers", v6, []router{{}, {}}, behaviour{UDP: true, TCP443: true, TCP8080: true, Long: true}},
		{"short link", v4, []router{restricted, {MTU: 1280}}, behaviour{UDP: true, Translated: true, TCP443: true, TCP8080: true, TooBig: true}},
		{"mute short link", v4, []router{restricted, {MTU: 1280, Mute: true}}, behaviour{UDP: true, Translated: true, TCP443: true, TCP8080: true}},
		{"IPv6, short link", v6, []router{{}, {MTU: 1280}}, behaviour{UDP: true, TCP443: true, TCP8080: true, TooBig: true}},
		{"IPv6, mute short link", v6, []router{{}, {MTU: 1280, Mute: true}}, behaviour{UDP: true, TCP443: true, TCP8080: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			site := gatewaytest.NewLab(t).Site(tt.over, tt.routers...)
			if got := site.Try(tt.over); got != tt.want {
				t.Errorf("got  %+v\nwant %+v", got, tt.want)
			}
		})
	}
}

// A firewall change affects established flows, and the kernel's counters show which
// ports were used.
func TestE2ESiteChanges(t *testing.T) {
	site := gatewaytest.NewLab(t).Site(gatewaytest.DualStack, gatewaytest.Router{NAT: gatewaytest.PortRestricted})
	for _, family := range []gatewaytest.Families{gatewaytest.IPv4, gatewaytest.IPv6} {
		want := gatewaytest.Behaviour{UDP: true, Translated: family == gatewaytest.IPv4, TCP443: true, TCP8080: true, Long: true}
		if got := site.Try(family); got != want {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	}
	before := site.Traffic()
	if c := before[gatewaytest.Port{Protocol: "tcp", Number: 443}]; c.PacketsIn == 0 || c.PacketsOut == 0 {
		t.Errorf("TCP 443 was connected to and counts %+v", c)
	}
	const echo = "203.0.113.2:4000"
	echoIn(t, site.Server, echo)
	conn, err := site.Client.Dial(t.Context(), "udp", echo)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if !isEchoed(t, conn, expectedAnswer) {
		t.Fatal("no answer through an open firewall")
	}
	site.Block(gatewaytest.NoUDP)
	if isEchoed(t, conn, absentAnswer) {
		t.Error("an answer through a firewall that drops UDP")
	}
	port := gatewaytest.Port{Protocol: "udp", Number: 4000}
	if c := site.Traffic()[port]; c.PacketsIn != 1 || c.PacketsOut != 1 || c.BytesIn != 29 {
		t.Errorf("one packet of 29 bytes went each way, counted are %+v", c)
	}
	site.Block(gatewaytest.OpenOut)
	if !isEchoed(t, conn, expectedAnswer) {
		t.Error("no answer after the firewall was opened again")
	}
}
