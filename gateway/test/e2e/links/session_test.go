//go:build e2e && linux

package links_test

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const (
	serverAddress, viewerAddress = "10.9.0.1", "10.9.0.2"
	uplinkAddress                = "10.8.0.1" // also the server's
	publisherAddress             = "10.8.0.2"
	joinAfter                    = 5500 * ms
	cleanRoundTrip               = 20 * ms
)

// server starts a program in a namespace, and returns the WHIP and WHEP URLs of a stream.
type server func(t *testing.T, in *gatewaytest.Namespace) (whip, whep string)

func sluice(program string, flags ...string) server {
	return func(t *testing.T, in *gatewaytest.Namespace) (whip, whep string) {
		t.Helper()
		node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
			Host: serverAddress, Namespace: in, Command: []string{program}, Flags: append([]string{"--open", "--turn", "off"}, flags...),
		})
		return node.URL + "/whip/show", node.URL + "/whep/show"
	}
}

// session is a publisher, a server and a viewer, each in its own namespace.
type session struct {
	server           *gatewaytest.Namespace
	uplink, downlink *gatewaytest.Link
	clock            frameClock
	whep             string
	url              string // of the viewer's session
	page             *gatewaytest.Page
	joined           time.Time
}

// startSession opens the player, and starts the server and the stream.
func startSession(t *testing.T, serve server, publish publisher, firefox bool, seed uint64) *session {
	t.Helper()
	lab := gatewaytest.NewLab(t)
	s, encoder, viewer := &session{server: lab.Namespace("srv")}, lab.Namespace("pub"), lab.Namespace("cli")
	prefix := func(address string) netip.Prefix { return netip.MustParsePrefix(address + "/24") }
	s.uplink = lab.Link(encoder, prefix(publisherAddress), s.server, prefix(uplinkAddress), 4*seed, s.clock.observe, nil)
	s.downlink = lab.Link(viewer, prefix(viewerAddress), s.server, prefix(serverAddress), 4*seed+2, nil, nil)
	for ns, gateway := range map[*gatewaytest.Namespace]string{encoder: uplinkAddress, viewer: serverAddress} {
		if out, err := ns.Command(t.Context(), gatewaytest.Tool(t, "ip"), "route", "add", "default", "via", gateway).CombinedOutput(); err != nil {
			t.Fatalf("add the default route: %v: %s", err, out)
		}
	}
	s.uplink.Set(gatewaytest.Impairment{Delay: cleanRoundTrip / 2})
	url := (&harness.Desktop{NS: viewer}).ServeTestdata(t) + "/plain-player.html"
	if firefox {
		s.page = gatewaytest.StartFirefox(t, viewer).Open(url, gatewaytest.PageOptions{Barcode: true})
	} else {
		s.page = gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: viewer}).Open(url, gatewaytest.PageOptions{Barcode: true})
	}
	var whip string
	whip, s.whep = serve(t, s.server)
	publish(t, encoder, whip)
	return s
}

var tcpCandidate = regexp.MustCompile(`(?i)a=candidate:\S+ \d tcp .*\r\n`)

// join starts the player when the stream has run for joinAfter. Only its media crosses the link.
func (s *session) join(t *testing.T, impair func()) {
	t.Helper()
	gatewaytest.Eventually(t, "the stream has begun", func() bool { return s.clock.sent() > time.Second })
	harness.Pause(t, time.Until(s.clock.due(0).Add(joinAfter)))
	impair()
	var offer string
	s.page.Eval("offer()", &offer)
	s.joined = time.Now()
	client := s.server.Client()
	defer client.CloseIdleConnections()
	response, err := client.Post(s.whep, "application/sdp", strings.NewReader(offer))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusCreated {
		t.Fatalf("got %s, %q and %v, want an answer", response.Status, answer, err)
	}
	location, err := response.Location()
	if err != nil {
		t.Fatal(err)
	}
	s.url = location.String()
	s.page.Eval(fmt.Sprintf("play(%q)", tcpCandidate.ReplaceAll(answer, nil)), nil)
}

// decode waits until the viewer has decoded that many frames in all.
func (s *session) decode(frames int) gatewaytest.Report {
	return s.page.Wait("frames", 2*harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("video").FramesDecoded >= frames })
}

// repairs holds the browser's counters for redundancy.
type repairs struct{ PacketsReceived, PacketsDiscarded, FECPacketsReceived int }

func (s *session) repairs(kind string) (r repairs) {
	s.page.Eval(fmt.Sprintf("window.__probe.report().then((r) => r.inbound.find((s) => s.kind === %q))", kind), &r)
	return r
}
