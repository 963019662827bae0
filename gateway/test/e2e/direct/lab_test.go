//go:build e2e && long && linux

package direct_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// directLab is a call between two homes, each behind a NAT. The node's namespace routes
// between them.
type directLab struct {
	*harness.DirectCall
	internet *gatewaytest.Namespace
	browsers [2]*gatewaytest.Browser
}

// The public addresses of the homes.
const annsHome, bobsHome = "203.0.113.2", "198.51.100.2"

func startDirectLab(t *testing.T, settings string, flags ...string) *directLab {
	t.Helper()
	lab := gatewaytest.NewLab(t)
	l := &directLab{internet: lab.Namespace("net")}
	var homes [2]*gatewaytest.Namespace
	for i, address := range []string{annsHome, bobsHome} {
		outside := netip.MustParseAddr(address)
		inside := netip.AddrFrom4([4]byte{192, 168, byte(i + 1), 2})
		router := lab.Namespace(fmt.Sprint("nat", i))
		homes[i] = lab.Namespace(fmt.Sprint("home", i))
		lab.Veth(fmt.Sprint("wan", i), router, netip.PrefixFrom(outside, 24), l.internet, netip.PrefixFrom(outside.Prev(), 24))
		lab.Veth("lan", homes[i], netip.PrefixFrom(inside, 24), router, netip.PrefixFrom(inside.Prev(), 24))
		runInNamespace(t, homes[i], "", "ip", "route", "add", "default", "via", inside.Prev().String())
		runInNamespace(t, router, "", "ip", "route", "add", "default", "via", outside.Prev().String())
		runInNamespace(t, router, `table ip home {
			chain post { type nat hook postrouting priority srcnat; oifname "wan*" masquerade; }
			chain in { type filter hook input priority filter; iifname "wan*" drop; }
		}`, "nft", "-f", "-")
		enableForwarding(t, router)
	}
	enableForwarding(t, l.internet)
	runInNamespace(t, l.internet, `table ip lab {
		counter direct {}
		counter node {}
		chain between { type filter hook forward priority filter; ip saddr `+annsHome+` counter name direct; }
		chain in { type filter hook input priority filter; meta l4proto udp counter name node; }
		chain out { type filter hook output priority filter; meta l4proto udp counter name node; }
	}`, "nft", "-f", "-")
	l.DirectCall = harness.StartDirectCall(t, gatewaytest.BinaryOptions{Host: "203.0.113.1", Namespace: l.internet, Flags: append(flags, "--open")}, settings)
	for i, home := range homes {
		l.browsers[i] = gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: home, Trusted: []string{l.Node.URL}})
	}
	return l
}

func runInNamespace(t *testing.T, n *gatewaytest.Namespace, input, tool string, args ...string) []byte {
	t.Helper()
	cmd := n.Command(t.Context(), gatewaytest.Tool(t, tool), args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v: %s", tool, args, err, out)
	}
	return out
}

func enableForwarding(t *testing.T, n *gatewaytest.Namespace) {
	t.Helper()
	if err := n.Do(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) }); err != nil {
		t.Fatal(err)
	}
}

// bytes returns a counter: "direct" has what Ann's home sent to Bob's, and "node" the
// node's UDP traffic in both directions.
func (l *directLab) bytes(counter string) float64 {
	var list struct {
		Nftables []struct{ Counter struct{ Bytes float64 } }
	}
	if err := json.Unmarshal(runInNamespace(l.T, l.internet, "", "nft", "-j", "list", "counter", "ip", "lab", counter), &list); err != nil {
		l.T.Fatal(err)
	}
	return list.Nftables[len(list.Nftables)-1].Counter.Bytes
}

// block drops the packets between the homes that match.
func (l *directLab) block(match string) {
	runInNamespace(l.T, l.internet, "insert rule ip lab between "+match+" drop", "nft", "-f", "-")
}

// joinBoth lets Ann and Bob join with the given queries, and waits until all their media is direct.
func (l *directLab) joinBoth(anns, bobs string) []*harness.Guest {
	guests := []*harness.Guest{l.Join(l.browsers[0], "ann", anns), l.Join(l.browsers[1], "bob", bobs)}
	l.AwaitStandby(2)
	harness.CheckAllVideo(l.T, guests)
	return guests
}
