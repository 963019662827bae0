//go:build e2e && long && linux

package network_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// Limits on the time to first media, over UDP and over TCP or TLS.
const (
	udpConnectLimit = time.Second
	tcpConnectLimit = 3 * time.Second
)

// limit returns the limit on the time to first media.
func (w topology) limit() time.Duration {
	if w.ports[0].Protocol == "tcp" {
		return tcpConnectLimit
	}
	return udpConnectLimit
}

// checkPath checks which port and transport media uses, from the kernel's counters and
// the session status.
func (r *reachLab) checkPath(t *testing.T, transport string, ports []gatewaytest.Port, sessions ...string) {
	t.Helper()
	before := r.site.Traffic()
	harness.Pause(t, time.Second)
	var most gatewaytest.Port
	grown := map[gatewaytest.Port]uint64{}
	for p, c := range r.site.Traffic() {
		grown[p] = c.BytesIn - before[p].BytesIn + c.BytesOut - before[p].BytesOut
		if grown[p] > grown[most] {
			most = p
		}
	}
	if !slices.Contains(ports, most) || grown[most] < 10_000 {
		t.Errorf("in a second the ports carried %v bytes, want most by %v", grown, ports)
	}
	for _, url := range sessions {
		if got := r.transport(t, url); got != transport {
			t.Errorf("%s: the node reports %q, want %q", url, got, transport)
		}
	}
}

// TestE2EReach publishes and plays with pion through every network topology.
func TestE2EReach(t *testing.T) {
	t.Run("UDP is dropped", testUDPBlockedMidSession)
	for _, w := range topologies() {
		t.Run(w.name, func(t *testing.T) {
			r := w.build(t)
			far := gatewaytest.StartFar(t, r.site.Client, gatewaytest.FarOptions{URL: r.node.URL, Room: "far", Publishes: true, Plays: true, Relay: w.relay}, r.roots)
			got := far.Report(harness.JoinLimit)
			t.Logf("media after %v published, %v played, limit %v; %v", ms(got.Published), ms(got.Played), w.limit(), got.Pairs)
			if got.Published > w.limit() || got.Played > w.limit() {
				t.Errorf("media took longer than %v", w.limit())
			}
			r.checkPath(t, w.transport, w.ports, got.Sessions...)
		})
	}
}

func ms(d time.Duration) string { return fmt.Sprintf("%d ms", d.Milliseconds()) }

// TestE2EReachOfPages repeats TestE2EReach with Chromium and the node's pages, without
// client configuration.
func TestE2EReachOfPages(t *testing.T) {
	for _, w := range topologies() {
		if !w.browser {
			continue
		}
		t.Run(w.name, func(t *testing.T) {
			r := w.build(t)
			b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: r.site.Client, Trusted: []string{r.node.URL}, Certificates: r.pins})
			o := gatewaytest.PageOptions{Relay: w.relay}
			publisher := b.Open(r.node.URL+"/publish/page?auto=1&codec=vp8&width=640&height=360&fps=30&bitrate=800", o)
			publisher.Wait("frames sent", harness.JoinLimit, func(r gatewaytest.Report) bool {
				return r.State == "connected" && r.Out("video").FramesEncoded > 30
			})
			viewer := b.Open(r.node.URL+"/play/page", o)
			got := viewer.WaitFrames(30, harness.JoinLimit)
			took := harness.Milliseconds(got.FirstFrame - got.Started)
			t.Logf("first frame after %s, limit %v", ms(took), w.limit())
			if took > w.limit() {
				t.Errorf("the first frame took %v, want at most %v", took, w.limit())
			}
			r.checkPath(t, w.transport, w.ports, publisher.Report().Session, got.Session)
			harness.CheckNoPageErrors(t, publisher, viewer)
		})
	}
}

// testUDPBlockedMidSession blocks UDP while media flows. Clients that restart ICE must
// continue over TCP.
func testUDPBlockedMidSession(t *testing.T) {
	t.Helper()
	w := topology{
		families: gatewaytest.IPv4, routers: []gatewaytest.Router{{NAT: gatewaytest.PortRestricted}},
		behaviour: gatewaytest.Behaviour{UDP: true, Translated: true, TCP443: true, TCP8080: true, Long: true},
	}
	r := w.build(t)
	far := gatewaytest.StartFar(t, r.site.Client, gatewaytest.FarOptions{URL: r.node.URL, Room: "far", Publishes: true, Plays: true}, "")
	r.checkPath(t, "udp", ports("udp", 8189), far.Report(harness.JoinLimit).Sessions...)
	r.site.Block(gatewaytest.NoUDP)
	far.Restart()
	got := far.Report(harness.JoinLimit)
	limit := tcpConnectLimit
	t.Logf("media by TCP %s after the restart, limit %v; %v", ms(got.Played), limit, got.Pairs)
	if got.Played > limit {
		t.Errorf("media came %v after the restart, want at most %v", got.Played, limit)
	}
	r.checkPath(t, "tcp", ports("tcp", 8189), got.Sessions...)
}

// TestE2ELongPackets sends packets above the viewer's path MTU, as in a tunnel. They
// must arrive fragmented, over IPv4 even without ICMP feedback.
func TestE2ELongPackets(t *testing.T) {
	const v4, v6 = gatewaytest.IPv4, gatewaytest.IPv6
	for _, tt := range []struct {
		name string
		over gatewaytest.Families
		mute bool
	}{{"IPv4", v4, false}, {"IPv4, mute", v4, true}, {"IPv6", v6, false}} {
		t.Run(tt.name, func(t *testing.T) {
			w := topology{families: tt.over, routers: []gatewaytest.Router{{}, {MTU: 1280, Mute: tt.mute}}}
			w.behaviour = gatewaytest.Behaviour{UDP: true, TCP443: true, TCP8080: true, TooBig: !tt.mute}
			r := w.build(t)
			o := gatewaytest.FarOptions{URL: r.node.URL, Room: "long", Publishes: true, Size: 1388}
			gatewaytest.StartFar(t, r.site.Server, o, "").Report(harness.JoinLimit)
			o.Publishes, o.Plays = false, true
			got := gatewaytest.StartFar(t, r.site.Client, o, "").Report(harness.JoinLimit)
			t.Logf("first packet of 1400 bytes and more after %s", ms(got.Played))
			r.checkPath(t, "udp", ports("udp", 8189), got.Sessions...)
		})
	}
}
