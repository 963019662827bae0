package media_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// askAs sends a request with a Host of its own, and does not follow a redirect.
func askAs(t *testing.T, n fixture.Node, host, method, path, kind, body string) fixture.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, n.LocalURL()+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Host = host
	r.Header.Set("Content-Type", kind)
	resp, err := sim.Client(t).Transport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode >= http.StatusBadRequest {
		t.Fatalf("%s %s: got %d %s, %v", method, path, resp.StatusCode, text, err)
	}
	return fixture.Response{StatusCode: resp.StatusCode, Header: resp.Header, Body: string(text)}
}

func offerAs(t *testing.T, n fixture.Node, host, path string) fixture.Response {
	t.Helper()
	return askAs(t, n, host, "POST", path, "application/sdp", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
}

func withoutNodeURL(c *gateway.Config) { c.URL, c.NodeURL = "", "" }

// The second node passes each request on to the room's owner.
func TestAddressesSuitTheClient(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, withoutNodeURL, func(c *gateway.Config) { c.Advertise = []string{"203.0.113.7:2002", "192.168.1.10:8189"} })
		for _, n := range nodes {
			for host, candidate := range map[string]string{"192.168.1.10:8080": "192.168.1.10 8189", "203.0.113.7:18080": "203.0.113.7 2002"} {
				resp := offerAs(t, n, host, "/whip/room")
				_, first, _ := strings.Cut(resp.Body, "a=candidate:")
				first, _, _ = strings.Cut(first, "\n")
				if !strings.Contains(first, candidate) {
					t.Errorf("%s at %s: got the first candidate %s, want %s", host, n.Name(), first, candidate)
				}
				session, links := "http://"+host+"/s/n1.", strings.Join(resp.Header.Values("Link"), " ")
				if got := resp.Header.Get("Location"); !strings.HasPrefix(got, session) || !strings.Contains(links, "<"+session) {
					t.Errorf("%s at %s: got %s and %s, want URLs below %s", host, n.Name(), got, links, session)
				}
				if got := askAs(t, n, host, "GET", "/v1/rooms/room", "", "").Body; !strings.Contains(got, `"http://`+host+`/whep/room"`) {
					t.Errorf("%s at %s: got %s, want the room's URLs at that host", host, n.Name(), got)
				}
			}
		}
	})
}

func TestApplicationServerGetsURLsToPassOn(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, withoutNodeURL, func(c *gateway.Config) { c.HTTP, c.Media, c.Advertise = ":8080", ":8189", []string{"203.0.113.7"} })
		n.Do(t, "POST", "/v1/rooms", []string{"Content-Type", "application/json"}, `{"name":"room"}`)
		for _, host := range []string{"172.18.0.2:8080", "sluice:8080", "localhost:8080"} {
			if got := askAs(t, n, host, "GET", "/v1/rooms/room", "", "").Body; !strings.Contains(got, `"http://203.0.113.7:8080/whep/room"`) {
				t.Errorf("%s: got %s, want the public address", host, got)
			}
		}
	})
}

func TestTURNIsAnnouncedAtThePublicAddress(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, func(c *gateway.Config) { c.TURN, c.Advertise = ":3478", []string{"192.168.1.10", "203.0.113.7"} })
		links := strings.Join(offerAs(t, n, "203.0.113.7", "/whip/room").Header.Values("Link"), " ")
		if !strings.Contains(links, "<turn:192.168.1.10:3478") || !strings.Contains(links, "<turn:203.0.113.7:3478") {
			t.Errorf("got %s, want TURN at both addresses", links)
		}
	})
}

func TestTURNIsAnnouncedWhereTheClientReachesIt(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, func(c *gateway.Config) { c.TURN, c.Advertise = ":3478", []string{"203.0.113.7", "192.168.1.10"} })
		for host, want := range map[string]bool{"192.168.1.10": true, "203.0.113.7": false} {
			links := strings.Join(offerAs(t, n, host, "/whip/room").Header.Values("Link"), " ")
			if strings.Contains(links, "<turn:192.168.1.10:3478") != want || !strings.Contains(links, "<turn:203.0.113.7:3478") {
				t.Errorf("%s: got %s, want TURN at the public address, and in the LAN: %t", host, links, want)
			}
		}
	})
}

func TestTrustedProxyMayReplaceHostWithoutAHeader(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, func(c *gateway.Config) {
			c.Advertise, c.TrustedProxies = []string{"203.0.113.7", "10.8.0.2"}, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		})
		answer := offerAs(t, n, "10.8.0.2:8080", "/whip/room").Body
		if _, first, _ := strings.Cut(answer, "a=candidate:"); strings.Index(first, "203.0.113.7") > strings.Index(first, "10.8.0.2") {
			t.Errorf("got %s, want the public address first", answer)
		}
	})
}

func TestNodesWithOneAddressAreLogged(t *testing.T) {
	t.Parallel()
	for first, want := range map[string]int{"203.0.113.7:8189": 3, "203.0.113.7:200N": 0} {
		sim.Run(t, func(t *testing.T) {
			var log testlog.Buffer
			for _, number := range []string{"1", "2", "3"} {
				c := fixture.LoopbackConfig(t)
				c.Node, c.Cluster, c.Join, c.BootstrapExpect = "n"+number, "127.0.0.1:700"+number, []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}, 3
				c.Advertise = []string{strings.Replace(first, "N", number, 1), "172.17.0.1:8189"}
				gatewaytest.Run(t, c, slog.New(slog.NewTextHandler(&log, nil)))
			}
			time.Sleep(time.Minute)
			if got := log.Count("another node advertises the same media address"); got != want {
				t.Errorf("%s: got %d warnings, want %d", first, got, want)
			}
		})
	}
}

func TestForgedHostReachesNoOtherClient(t *testing.T) {
	t.Parallel()
	const forged = "forged.internal" // a public name is not followed at all
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, withoutNodeURL)
		askAs(t, n, forged, "POST", "/v1/rooms", "application/json", `{"name":"room"}`)
		stream := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+"/v1/rooms/room/events")
		way := gatewaytest.Way{HTTP: &http.Client{Transport: hostForger{sim.Client(t).Transport, forged}}}
		gatewaytest.PublishBy(t, n.LocalURL(), "room", 30, way, fixture.CodecNamed(t, "VP8"))
		for what, text := range map[string]string{
			"the event":  string(stream.RoomEvent(t, events.PublicationStarted).Data),
			"the room":   n.Do(t, "GET", "/v1/rooms/room", nil, "").Body,
			"an invite":  askAs(t, n, forged, "POST", "/v1/rooms/room/invites", "application/json", `{}`).Body,
			"the player": askAs(t, n, forged, "GET", "/play/room", "", "").Body,
		} {
			if strings.Contains(text, forged) {
				t.Errorf("%s has the forged host: %s", what, text)
			}
		}
	})
}

// hostForger changes the Host of requests, and sends all of them to the first one's address.
type hostForger struct {
	next http.RoundTripper
	host string
}

func (f hostForger) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Host = f.host
	resp, err := f.next.RoundTrip(r)
	if err == nil {
		resp.Header.Set("Location", strings.Replace(resp.Header.Get("Location"), f.host, r.URL.Host, 1))
	}
	return resp, err
}

func TestConfiguredURLIgnoresHost(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, func(c *gateway.Config) { c.URL = "http://media.example.org" })
		if got := offerAs(t, n, "forged.example", "/whip/room").Header.Get("Location"); !strings.HasPrefix(got, "http://media.example.org/s/") {
			t.Errorf("got %s, want a URL below --url", got)
		}
	})
}

func TestRelativeLocation(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) {
			c.RelativeLocation, c.URL = true, "http://media.example.org/live"
			c.HTTP = "127.0.0.1:800" + c.Node[1:]
			c.NodeURL = "http://" + c.HTTP
		})
		if got := offerAs(t, nodes[0], "media.example.org", "/whip/room").Header.Get("Location"); !strings.HasPrefix(got, "/live/s/n1.") {
			t.Errorf("got %s, want a path", got)
		}
		var redirect string
		testwait.Eventually(t, "the other node redirects", func() bool {
			resp := offerAs(t, nodes[1], "media.example.org", "/whip/room")
			redirect = resp.Header.Get("Location")
			return resp.StatusCode == http.StatusTemporaryRedirect
		})
		got := offerAs(t, nodes[0], "127.0.0.1:8001", strings.TrimPrefix(redirect, "http://127.0.0.1:8001")).Header.Get("Location")
		if !strings.HasPrefix(got, "http://media.example.org/live/s/n1.") {
			t.Errorf("after a redirect: got %s, want an absolute URL", got)
		}
	})
}

func TestLenientPatchReportsAMalformedFragment(t *testing.T) {
	t.Parallel()
	for isLenient, want := range map[bool]int{false: http.StatusPreconditionRequired, true: http.StatusBadRequest} {
		sim.Run(t, func(t *testing.T) {
			n := fixture.Start(t, func(c *gateway.Config) { c.PatchLenient = isLenient })
			session, _ := n.Post(t, "/whip/room", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
			resp := n.Do(t, "PATCH", session, []string{"Content-Type", "application/trickle-ice-sdpfrag"}, `{"candidate":"candidate:1 1 udp 1 192.0.2.5 9 typ host"}`)
			if resp.StatusCode != want {
				t.Errorf("lenient %t: got %d %s, want %d", isLenient, resp.StatusCode, resp.Body, want)
			}
		})
	}
}
