//go:build e2e && long && linux

package network_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// checkPath checks which port and transport media uses, from the kernel's counters and
// the session status.
func (r *reachLab) checkPath(t *testing.T, transport string, ports []gatewaytest.Port, sessions ...string) {
	t.Helper()
	const enough = 30_000 // bytes; far more than signaling and connectivity checks take
	before := r.site.Traffic()
	var most gatewaytest.Port
	grown := map[gatewaytest.Port]uint64{}
	await(t, "a port carries media", func() bool {
		for p, c := range r.site.Traffic() {
			grown[p] = c.BytesIn - before[p].BytesIn + c.BytesOut - before[p].BytesOut
			if grown[p] > grown[most] {
				most = p
			}
		}
		return grown[most] >= enough
	})
	if !slices.Contains(ports, most) {
		t.Errorf("the ports carried %v bytes, want most by %v", grown, ports)
	}
	for _, url := range sessions {
		if got := r.transport(t, url); got != transport {
			t.Errorf("%s: the node reports %q, want %q", url, got, transport)
		}
	}
}

// connectPion publishes and plays with pion.
func (r *reachLab) connectPion(t *testing.T) gatewaytest.FarReport {
	t.Helper()
	options := gatewaytest.FarOptions{URL: r.node.URL, Room: "far", Publishes: true, Plays: true, Relay: r.relay}
	got := gatewaytest.StartFar(t, r.site.Client, options, r.roots).Report(harness.JoinLimit)
	t.Logf("media after %v published, %v played; %v", ms(got.Published), ms(got.Played), got.Pairs)
	return got
}

// TestE2EReach publishes and plays with pion through every network topology.
func TestE2EReach(t *testing.T) {
	t.Run("UDP is dropped", func(t *testing.T) {
		t.Parallel()
		t.Logf("media by TCP %s after the restart", ms(blockUDPMidSession(t)))
	})
	for _, w := range topologies() {
		t.Run(w.name, func(t *testing.T) {
			t.Parallel()
			r := w.build(t)
			r.checkPath(t, w.transport, w.ports, r.connectPion(t).Sessions...)
		})
	}
}

func ms(d time.Duration) string { return fmt.Sprintf("%d ms", d.Milliseconds()) }

// connectPages publishes and plays with Chromium and the node's pages, without client
// configuration. It returns the time to the viewer's first frame, and the sessions.
func (r *reachLab) connectPages(t *testing.T) (time.Duration, []string) {
	t.Helper()
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: r.site.Client, Trusted: []string{r.node.URL}, Certificates: r.pins})
	o := gatewaytest.PageOptions{Relay: r.relay}
	publisher := b.Open(r.node.URL+"/publish/page?auto=1&codec=vp8&width=320&height=180&fps=30&bitrate=300", o)
	publisher.Wait("frames sent", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.State == "connected" && r.Out("video").FramesEncoded > 15
	})
	viewer := b.Open(r.node.URL+"/play/page", o)
	got := viewer.WaitFrames(15, harness.JoinLimit)
	harness.CheckNoPageErrors(t, publisher, viewer)
	return harness.Milliseconds(got.FirstFrame - got.Started), []string{publisher.Report().Session, got.Session}
}

// TestE2EReachOfPages repeats TestE2EReach with Chromium.
func TestE2EReachOfPages(t *testing.T) {
	for _, w := range topologies() {
		if !w.browser {
			continue
		}
		t.Run(w.name, func(t *testing.T) {
			r := w.build(t)
			_, sessions := r.connectPages(t)
			r.checkPath(t, w.transport, w.ports, sessions...)
		})
	}
}

// blockUDPMidSession blocks UDP while media flows. Clients that restart ICE must
// continue over TCP. It returns the time from the restart to the viewer's next frame.
func blockUDPMidSession(t *testing.T) time.Duration {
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
	r.checkPath(t, "tcp", ports("tcp", 8189), got.Sessions...)
	return got.Played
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
			t.Parallel()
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
