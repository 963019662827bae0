//go:build e2e && long && linux

package calls_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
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

func startDirectLab(t *testing.T, settings string) *directLab {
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
	l.DirectCall = harness.StartDirectCall(t, gatewaytest.BinaryOptions{Host: "203.0.113.1", Namespace: l.internet, Flags: []string{"--open"}}, settings)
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

// joinBoth lets Ann and Bob join, and waits until all their media is direct.
func (l *directLab) joinBoth() []*harness.Guest {
	guests := []*harness.Guest{l.Join(l.browsers[0], "ann", directCamera), l.Join(l.browsers[1], "bob", directCamera)}
	l.AwaitStandby(2)
	checkAllVideo(l.T, guests)
	return guests
}

// directCamera is the smallest camera that the page sends with simulcast.
const directCamera = "width=640&height=360&fps=15"

func watchEachOther(guests []*harness.Guest) {
	guests[0].WatchFrames(guests[1].Name)
	guests[1].WatchFrames(guests[0].Name)
}

func checkGaps(t *testing.T, guests []*harness.Guest, limit time.Duration) {
	t.Helper()
	guests[0].CheckGap(t, guests[1].Name, limit)
	guests[1].CheckGap(t, guests[0].Name, limit)
	for _, g := range guests {
		harness.CheckNoPageErrors(t, g.Page)
	}
}

func TestE2EDirectCallAndRecording(t *testing.T) {
	l := startDirectLab(t, `"direct":"auto"`)
	guests := l.joinBoth()

	// Longer than the timeouts after which a silent publisher is diagnosed.
	const settle, window = 10 * time.Second, 8 * time.Second
	time.Sleep(settle)
	start, node, direct := time.Now(), l.bytes("node"), l.bytes("direct")
	time.Sleep(window)
	seconds := time.Since(start).Seconds()
	node, direct = 8*(l.bytes("node")-node)/seconds, 8*(l.bytes("direct")-direct)/seconds
	state := l.AwaitStandby(2)
	reported := 0.0
	for _, p := range state.Peers {
		if p.Identity == "ann" {
			reported = float64(p.MeshBitrate)
		}
	}
	t.Logf("through the node: %.0f bit/s; from ann to bob: %.0f bit/s, reported as %.0f; %+v", node, direct, reported, state)
	if node > 10_000 || direct < 100_000 { // connectivity checks and RTCP remain
		t.Errorf("got %.0f bit/s through the node and %.0f directly, want all media direct", node, direct)
	}
	if math.Abs(reported-direct) > 0.05*direct {
		t.Errorf("got a mesh_bitrate of %.0f, want %.0f within 5%%", reported, direct)
	}
	l.CheckSessions(0)

	watchEachOther(guests)
	var recording struct {
		ID, State string
		Parts     []struct {
			Publication string
			Duration    int `json:"duration_ms"`
			Tracks      []struct{ Kind string }
		}
	}
	l.Request("POST", "/v1/rooms/duo/recordings", `{}`, &recording)
	start = time.Now()
	l.AwaitGateway("recording", guests...)
	checkGaps(t, guests, 500*time.Millisecond)
	l.CheckSessions(2)
	recorded := time.Since(start)
	l.Request("POST", "/v1/recordings/"+recording.ID+"/stop", "", nil)
	l.Await("the recording", harness.JoinLimit, func(harness.DirectState) bool {
		l.Request("GET", "/v1/recordings/"+recording.ID, "", &recording)
		return recording.State == "ready"
	})
	t.Logf("recorded for %v: %+v", recorded, recording.Parts)
	if len(recording.Parts) != 2 {
		t.Fatalf("got the parts %+v, want one for each participant", recording.Parts)
	}
	for _, part := range recording.Parts {
		if missing := recorded - time.Duration(part.Duration)*time.Millisecond; missing.Abs() > time.Second || len(part.Tracks) != 2 {
			t.Errorf("got the part %+v, want audio and video of %v", part, recorded)
		}
	}

	l.AwaitGateway("hold", guests...)
	watchEachOther(guests)
	l.Await("the return to direct", time.Minute+harness.JoinLimit, func(s harness.DirectState) bool { return len(s.Standby) == 2 })
	if since := time.Since(start); since < 59*time.Second {
		t.Errorf("the call was direct again after %v, want a minute", since)
	}
	checkGaps(t, guests, 500*time.Millisecond)
}

func TestE2EDirectCallWithABlockedDirection(t *testing.T) {
	for _, tc := range []struct {
		name, match string
		standby     []string
	}{
		{"everything", "ip saddr " + annsHome, nil}, // Bob's connectivity checks get no response either
		{"video", "ip saddr " + annsHome + " udp length > 400", []string{"bob"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := startDirectLab(t, `"direct":"auto"`)
			guests := l.joinBoth()
			watchEachOther(guests)
			l.block(tc.match)
			state := l.Await("the fallback", harness.JoinLimit, func(s harness.DirectState) bool { return slices.Equal(s.Standby, tc.standby) })
			t.Logf("%+v", state)
			for _, g := range guests {
				g.WaitFor(fmt.Sprintf(`window.sluice.call.receiver.sources.has('bob') === %v && !window.sluice.call.receiver.sources.has('ann')`,
					g.Name == "ann" && len(tc.standby) > 0), harness.JoinLimit)
			}
			checkGaps(t, guests, 3*time.Second)
			l.CheckSessions(2 - len(tc.standby))
			harness.Screenshot(guests[0], "direct-blocked-"+tc.name)
		})
	}
}

// All participants share two cores, and two with sound already take more than one. These have no
// microphones, so that the gaps are the move's and not the scheduler's.
func TestE2EDirectCallGrows(t *testing.T) {
	const silent = "&audio=0"
	l := startDirectLab(t, `"direct":"auto"`)
	guests := []*harness.Guest{l.Join(l.browsers[0], "ann", directCamera+silent), l.Join(l.browsers[1], "bob", directCamera+silent)}
	l.AwaitStandby(2)
	checkAllVideo(t, guests)
	l.Await("a limit of 3", harness.JoinLimit, func(s harness.DirectState) bool { return s.Limit == 3 })

	// During the move every camera is encoded four times. Cat's, whose gaps are not measured, is small.
	guests = append(guests, l.Join(l.browsers[0], "cat", harness.PeerCamera+silent))
	t.Logf("%+v", l.AwaitStandby(3))
	checkAllVideo(t, guests)
	guests[0].WaitFor(`document.querySelector('#direct-uplink').textContent.startsWith('2 × ')`, harness.JoinLimit)
	harness.Screenshot(guests[0], "direct-three")

	watchEachOther(guests)
	// The fourth participant has no page, whose loading would take the others' CPU.
	stream, err := l.Client.Get(l.Node.URL + "/v1/rooms/duo/events?participant_key=" + strings.Repeat("d", 32))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stream.Body.Close() }()
	l.AwaitGateway("size", guests...)
	checkGaps(t, guests, 500*time.Millisecond)
	checkAllVideo(t, append(guests, l.Join(l.browsers[1], "dan", harness.PeerCamera+silent)))
}

func TestE2EDirectCallReturnsAfterAStall(t *testing.T) {
	l := startDirectLab(t, `"direct":"auto"`)
	guests := l.joinBoth()
	l.block("ip saddr " + annsHome)
	l.AwaitStandby(0)
	runInNamespace(t, l.internet, "flush chain ip lab between", "nft", "-f", "-")
	l.Await("the return to direct", harness.JoinLimit, func(s harness.DirectState) bool { return len(s.Standby) == 2 })
	checkAllVideo(t, guests)
}

func TestE2EDirectCallIsModerated(t *testing.T) {
	const audible = `[...document.querySelectorAll('video')].some((v) => !v.muted && v.srcObject === window.sluice.call.receiver.sourceOf('ann') &&
		v.srcObject.getAudioTracks().some((track) => track.enabled))`
	for _, muted := range []string{`{"audio":true}`, `{"audio":true,"video":true}`} {
		t.Run(muted, func(t *testing.T) {
			c, _, guests := harness.StartLocalDirectCall(t)
			guests[1].WaitFor(audible, harness.JoinLimit)
			start := time.Now()
			c.Request("PATCH", "/v1/rooms/duo/publications/ann", `{"muted":`+muted+`}`, nil)
			guests[1].WaitFor("!"+audible, harness.JoinLimit)
			silent := time.Since(start)
			c.AwaitGateway("muted", guests...)
			t.Logf("silent after %v, moved after %v", silent, time.Since(start))
			if silent > 200*time.Millisecond {
				t.Errorf("the mute took %v, want at most 200ms", silent)
			}
			c.Request("PATCH", "/v1/rooms/duo/publications/ann", `{"muted":{"audio":false,"video":false}}`, nil)
			checkAllVideo(t, guests)
		})
	}
	t.Run("kick", func(t *testing.T) {
		c, _, guests := harness.StartLocalDirectCall(t)
		var session string
		guests[1].Eval("window.sluice.call.session", &session)
		// Bob's page keeps its connections, so that only Ann's can end them.
		guests[1].Eval("(RTCPeerConnection.prototype.close = () => {}, true)", nil)
		c.Request("DELETE", "/v1/rooms/duo/sessions/"+session, "", nil)
		guests[0].WaitFor(harness.PeerConnections+".length === 0 && document.querySelectorAll('.tile').length === 1", 2*time.Second)
		c.AwaitStandby(0)
	})
}

func TestE2EDirectCallWithOtherMedia(t *testing.T) {
	c, b, guests := harness.StartLocalDirectCall(t)
	ann, bob := guests[0], guests[1]
	plays := func(g *harness.Guest, name, kind string) {
		t.Helper()
		video := harness.Tile(name, kind) + "?.querySelector('video')"
		var frames int
		g.WaitFor(video+"?.videoWidth > 0", harness.JoinLimit)
		g.Eval(video+".getVideoPlaybackQuality().totalVideoFrames", &frames)
		g.WaitFor(fmt.Sprintf("Math.abs(%s.getVideoPlaybackQuality().totalVideoFrames - %d) > 5", video, frames), harness.JoinLimit)
	}

	ann.Click("share")
	c.AwaitStandby(3)
	plays(bob, "ann", "screen")
	ann.Click("share")
	c.AwaitStandby(2)
	bob.WaitFor(`document.querySelectorAll('.tile').length === 2 && `+harness.PeerConnections+`.length === 2`, harness.JoinLimit)

	// Switching the devices off is not a failure of the path.
	ann.Click("switch-camera")
	ann.Click("switch-microphone")
	time.Sleep(4 * time.Second)
	ann.Click("switch-camera")
	plays(bob, "ann", "camera")
	c.Await("the same paths", 0, func(s harness.DirectState) bool { return len(s.Standby) == 2 })

	// An encoder plays through the gateway, and the browsers stay direct.
	encoder := b.Open(c.Node.URL+"/publish/duo?publication=studio&auto=1&"+harness.PeerCamera, gatewaytest.PageOptions{Private: true, Light: true})
	plays(ann, "studio", "camera")
	c.Await("the same paths", 0, func(s harness.DirectState) bool { return len(s.Standby) == 2 })
	encoder.Close()

	viewer := b.Open(c.Node.URL+"/play/duo?publication=ann", gatewaytest.PageOptions{Private: true})
	viewer.WaitFrames(15, harness.JoinLimit)
	c.AwaitGateway("viewer", guests...)
	plays(bob, "ann", "camera")
}
