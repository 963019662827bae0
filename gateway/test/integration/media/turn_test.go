package media_test

import (
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// turnLinkPattern matches a TURN Link header that every client can parse. OBS splits at
// commas and semicolons.
var turnLinkPattern = regexp.MustCompile(`^<(turns?:[0-9a-zA-Z.:\[\]-]+:\d+\?transport=(?:udp|tcp))>; rel="ice-server"; ` +
	`username="(\d+):[0-9A-Z]+:([^",;\\]+)"; credential="[^",;\\]+"; credential-type="password"$`)

func turnServers(t *testing.T, h http.Header) (uris []string, user string) {
	t.Helper()
	for _, line := range h.Values("Link") {
		if !strings.Contains(line, `rel="ice-server"`) {
			continue
		}
		m := turnLinkPattern.FindStringSubmatch(line)
		if m == nil {
			t.Fatalf("got %q, which some clients cannot parse", line)
		}
		uris, user = append(uris, m[1]), m[3]
	}
	return uris, user
}

// TestTURNLinks checks that UDP is listed before TCP, with credentials for the session.
func TestTURNLinks(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
		t.Fatal(err)
	}
	for path, direction := range map[string]webrtc.RTPTransceiverDirection{
		"/whip/demo": webrtc.RTPTransceiverDirectionSendonly, "/whep/demo": webrtc.RTPTransceiverDirectionRecvonly,
	} {
		url, resp := n.Post(t, path, "", fixture.Offer(t, direction))
		uris, user := turnServers(t, resp.Header)
		if len(uris) != 2 || !strings.HasSuffix(uris[0], "?transport=udp") || !strings.HasSuffix(uris[1], "?transport=tcp") {
			t.Errorf("%s: got %q, want UDP and TCP", path, uris)
		}
		if want := session.PublicID(strings.TrimPrefix(url, "/s/")); user != want {
			t.Errorf("%s: the credentials are those of %q, want %q", path, user, want)
		}
		uris, user = turnServers(t, n.Do(t, "OPTIONS", path, nil, "").Header)
		if len(uris) != 2 || strings.Contains(user, ".") {
			t.Errorf("OPTIONS %s: got %q for %q, want two servers not tied to a session", path, uris, user)
		}
	}
	if got := n.Join(t, "demo", "", `{"identity":"bob"}`).ICEServers; len(got) != 2 || got[0].Username == "" || got[0].Credential == "" {
		t.Errorf("join: got the ICE servers %+v", got)
	}
}

// TestMediaByTURN connects a publisher and viewers through TURN only, and checks that a
// kick releases the allocation.
func TestMediaByTURN(t *testing.T) { //nolint:paralleltest // real sockets; see the package comment
	n := fixture.Start(t)
	if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
		t.Fatal(err)
	}
	codec := fixture.CodecNamed(t, "VP8")
	gatewaytest.PublishRelayed(t, n.URL(), "demo", "transport=udp", 30, codec)
	for _, transport := range []string{"udp", "tcp"} {
		v := gatewaytest.ViewRelayed(t, n.URL(), "demo", "transport="+transport, codec)
		select {
		case <-v.Frames:
		case <-time.After(fixture.WaitTimeout):
			t.Fatalf("no frame through TURN over %s", transport)
		}
		n.WaitMetric(t, "sluice_turn_allocations 2")
		for _, s := range fixture.Decode[struct{ Items []struct{ Transport string } }](t, n.Do(t, "GET", "/v1/rooms/demo/sessions", nil, "")).Items {
			if s.Transport != "relay" {
				t.Errorf("a session is listed with the transport %q, want relay", s.Transport)
			}
		}
		id := session.PublicID(strings.TrimPrefix(n.SessionOf(t, "viewer"), "/s/"))
		if resp := n.Do(t, "DELETE", "/v1/rooms/demo/sessions/"+id, nil, ""); resp.StatusCode != http.StatusNoContent {
			t.Fatalf("kick: got %d %s", resp.StatusCode, resp.Body)
		}
		n.WaitMetric(t, "sluice_turn_allocations 1")
	}
}

// TestTURNOnTheMediaPort checks that media and TURN can share one port, over UDP and
// TCP.
func TestTURNOnTheMediaPort(t *testing.T) { //nolint:paralleltest // real sockets; see the package comment
	testenv.Need(t, testenv.LoopbackRange)
	n := fixture.Start(t, fixture.WithOneAddress, func(c *gateway.Config) { c.HTTP = "127.0.0.1:0" })
	address := n.MediaAddr().String()
	codec := fixture.CodecNamed(t, "VP8")
	gatewaytest.Publish(t, n.URL(), "demo", 30, codec)
	for _, transport := range []string{"udp", "tcp"} {
		var v *gatewaytest.Viewer
		testwait.Eventually(t, "the publisher is live", func() bool { return n.IsLive("demo") })
		v = gatewaytest.ViewRelayed(t, n.URL(), "demo", address+"?transport="+transport, codec)
		select {
		case <-v.Frames:
		case <-time.After(fixture.WaitTimeout):
			t.Fatalf("no frame through TURN over %s on the media port", transport)
		}
	}
}

// TestTURNBetweenNodes checks that one node's credentials work on another, which relays
// to the first, and that a draining node refuses new allocations.
func TestTURNBetweenNodes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := gatewaytest.StartNodes(t, 2)
		codec := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, nodes[0].URL(), "demo", 30, codec)
		a, b := fixture.AsNode(nodes[0]), fixture.AsNode(nodes[1])
		testwait.Eventually(t, "the publisher is live", func() bool { return a.IsLive("demo") })
		iceConfig := gatewaytest.Relayed(t, b.URL()+"/whep/demo", "transport=udp")
		login := gatewaytest.Relayed(t, a.URL()+"/whep/demo", "transport=udp").ICEServers[0]
		iceConfig.ICEServers[0].Username, iceConfig.ICEServers[0].Credential = login.Username, login.Credential
		testwait.Eventually(t, "a frame arrives through the other node", func() bool { // nodes learn each other's media addresses within a second
			v := gatewaytest.ViewBy(t, a.URL(), "demo", gatewaytest.Way{ICE: iceConfig}, codec)
			select {
			case <-v.Frames:
				b.WaitMetric(t, "sluice_turn_allocations 1")
				return true
			case <-time.After(3 * time.Second):
				v.Close(t)
				return false
			}
		})
		if resp := b.Do(t, "POST", "/v1/nodes/n2/drain", []string{"Content-Type", "application/json"}, `{"deadline":"1m"}`); resp.StatusCode != http.StatusAccepted {
			t.Fatalf("drain: got %d %s", resp.StatusCode, resp.Body)
		}
		pc, err := sim.NewPeerConnection(t, iceConfig)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = pc.Close() }()
		if _, err := pc.CreateDataChannel("any", nil); err != nil {
			t.Fatal(err)
		}
		gathered := webrtc.GatheringCompletePromise(pc)
		offer, err := pc.CreateOffer(nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := pc.SetLocalDescription(offer); err != nil {
			t.Fatal(err)
		}
		<-gathered
		if sdp := pc.LocalDescription().SDP; strings.Contains(sdp, "typ relay") {
			t.Errorf("a draining node granted an allocation:\n%s", sdp)
		}
	})
}

// TestMediaBesideProxy checks that TURN listens on the media host rather than the HTTP
// host, and that media uses only UDP if a web server holds the TCP port.
func TestMediaBesideProxy(t *testing.T) {
	t.Parallel()
	testenv.Need(t, testenv.LoopbackRange)
	web, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = web.Close() }()
	n := fixture.Start(t, func(c *gateway.Config) { c.Media = web.Addr().String() })
	if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
		t.Fatal(err)
	}
	resp := n.Do(t, "POST", "/whep/demo", []string{"Content-Type", "application/sdp"}, fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
	if !strings.Contains(resp.Body, " udp ") || strings.Contains(resp.Body, " tcp ") {
		t.Errorf("want candidates of UDP alone in\n%s", resp.Body)
	}
	uris, _ := turnServers(t, resp.Header)
	if len(uris) != 2 || !strings.HasPrefix(uris[0], "turn:127.0.0.2:") {
		t.Errorf("TURN is at %q, media at %s", uris, n.MediaAddr())
	}
}
