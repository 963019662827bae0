//go:build e2e

package rooms_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

type roomHealth struct {
	Verdict, Cause, Evidence, Remedy, Node string
	Viewers                                struct{ Connected, Struggling int }
	History                                struct{ Loss []float64 }
}

// wantVerdict waits for a time, after which each node must give the verdict.
func wantVerdict(t *testing.T, after time.Duration, want string, nodes ...fixture.Node) (got roomHealth) {
	t.Helper()
	time.Sleep(after)
	for _, n := range nodes {
		got = roomHealth{}
		n.Get(t, "/v1/rooms/demo/health", &got)
		if got.Verdict != want || got.Evidence == "" || (got.Remedy == "") != (want == "good") {
			t.Fatalf("%s: got %+v, want the verdict %s with its reasons", n.Name(), got, want)
		}
	}
	return got
}

// lossyLink loses a fifth of a client's RTP packets in both directions while isBad is set.
type lossyLink struct {
	net.PacketConn
	isBad              *atomic.Bool
	incoming, outgoing *rand.Rand // pion reads and writes RTP on one goroutine each
}

func (l lossyLink) loses(b []byte, random *rand.Rand) bool {
	isRTP := len(b) > 1 && b[0]>>6 == 2 && (b[1] < 192 || b[1] > 223)
	return isRTP && l.isBad.Load() && random.IntN(5) == 0
}

func (l lossyLink) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := l.PacketConn.ReadFrom(b)
		if err != nil || !l.loses(b[:n], l.incoming) {
			return n, from, err
		}
	}
}

func (l lossyLink) WriteTo(b []byte, to net.Addr) (int, error) {
	if l.loses(b, l.outgoing) {
		return len(b), nil
	}
	return l.PacketConn.WriteTo(b, to)
}

func overLossyLink(t *testing.T, isBad *atomic.Bool) func(*webrtc.SettingEngine) {
	t.Helper()
	socket, err := sim.ClientEnv(t).ListenUDP("udp4", netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	link := lossyLink{socket, isBad, rand.New(rand.NewPCG(1, 0)), rand.New(rand.NewPCG(2, 0))}
	mux := ice.NewUDPMuxDefault(ice.UDPMuxParams{UDPConn: link})
	t.Cleanup(func() { _ = mux.Close() })
	return func(s *webrtc.SettingEngine) { s.SetICEUDPMux(mux) }
}

func TestHealthOfViewersOnAllNodes(t *testing.T) {
	t.Parallel()
	for struggling, remedy := range map[int]string{1: "better connection", 3: "Lower the encoder's bitrate"} {
		t.Run(fmt.Sprint(struggling, " of 4"), func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				nodes, vp8 := fixture.StartNodes(t, 2, fixture.WithRelayAlways), fixture.CodecNamed(t, "VP8")
				gatewaytest.Publish(t, nodes[0].LocalURL(), "demo", 30, vp8)
				fixture.WaitLive(t, nodes[0].LocalURL(), "demo")
				var isBad atomic.Bool
				var viewers []*gatewaytest.Viewer
				for i := range 4 {
					link := new(atomic.Bool)
					if i < struggling {
						link = &isBad
					}
					viewers = append(viewers, gatewaytest.ViewWith(t, nodes[(i+1)%2].LocalURL(), "demo", overLossyLink(t, link), vp8))
				}
				wantVerdict(t, 5*time.Second, "good", nodes...)
				isBad.Store(true)
				got := wantVerdict(t, 15*time.Second, "viewers", nodes...)
				if got.Viewers.Connected != 4 || got.Viewers.Struggling != struggling || !strings.Contains(got.Remedy, remedy) {
					t.Errorf("got %+v, want %d of 4 viewers, and the remedy %q", got, struggling, remedy)
				}
				viewers[0].Close(t)
				isBad.Store(false)
				if got := wantVerdict(t, 30*time.Second, "good", nodes...); got.Viewers.Connected != 3 || got.Viewers.Struggling != 0 {
					t.Errorf("got %+v, want three viewers without a problem", got.Viewers)
				}
			})
		})
	}
}

func TestHealthOfALossyEncoder(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n, vp8 := fixture.Start(t), fixture.CodecNamed(t, "VP8")
		n.CreateRoom(t, "", `{"name":"demo"}`)
		wantVerdict(t, 0, "offline", n)
		var isBad atomic.Bool
		gatewaytest.PublishWith(t, n.LocalURL(), "demo", 30, overLossyLink(t, &isBad), vp8)
		fixture.WaitLive(t, n.LocalURL(), "demo")
		gatewaytest.View(t, n.LocalURL(), "demo", vp8)
		isBad.Store(true)
		got := wantVerdict(t, 15*time.Second, "encoder", n)
		if loss := got.History.Loss; got.Cause != "poor-link" || loss[len(loss)-1]+loss[len(loss)-2] == 0 {
			t.Errorf("got %+v, want the cause poor-link, and loss in the history", got)
		}
		isBad.Store(false)
		wantVerdict(t, 30*time.Second, "good", n)
		n.DoJSON(t, "PATCH", "/v1/rooms/demo/publications/main", "", `{"muted":{"video":true}}`)
		wantVerdict(t, 15*time.Second, "good", n)
	})
}

func TestHealthOfAnOverloadedNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		var log testlog.Buffer
		n, load := fixture.StartWithFakeLoad(t, slog.New(slog.NewTextHandler(&log, nil)))
		gatewaytest.Publish(t, n.LocalURL(), "demo", 30, fixture.CodecNamed(t, "VP8"))
		wantVerdict(t, 5*time.Second, "good", n)
		load.Percent.Store(100)
		if got := wantVerdict(t, 15*time.Second, "node", n); got.Node == "" || !log.HasLine("health changed", "verdict=node") {
			t.Errorf("got %+v, want the node's name and a line in the log:\n%s", got, log.String())
		}
		n.WantMetrics(t, `sluice_rooms_unhealthy{verdict="node"} 1`)
		wantText(t, n, "/v1/rooms/demo/sessions", `"cause":"node-overloaded"`)
		var self struct {
			History struct{ Load, Received []float64 }
		}
		n.Get(t, "/v1/nodes/self", &self)
		if h := self.History; len(h.Load) != 300 || h.Load[0] != 0 || h.Load[299] < 0.95 || h.Received[299] == 0 {
			t.Errorf("got %v, want five minutes that end with the load and the stream", h)
		}
		load.Percent.Store(10)
		wantVerdict(t, 45*time.Second, "good", n)
	})
}

func wantText(t *testing.T, n fixture.Node, path, want string) {
	t.Helper()
	if got := n.Do(t, "GET", path, nil, "").Body; !strings.Contains(got, want) {
		t.Errorf("%s on %s: got %s, want %s", path, n.Name(), got, want)
	}
}

// TestHealthIsTheSameEverywhere has a viewer on another node than the encoder, which pauses.
func TestHealthIsTheSameEverywhere(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		webhooks, vp8 := fixture.NewWebhookReceiver(t), fixture.CodecNamed(t, "VP8")
		nodes := fixture.StartNodes(t, 2, fixture.WithRelayAlways, fixture.WithWebhook(t, webhooks))
		link := gatewaytest.NewUDPRelay(t, netip.MustParseAddrPort(nodes[0].MediaAddr().String()), 1, nil, nil)
		gatewaytest.PublishBy(t, nodes[0].LocalURL(), "demo", 30, link.Way(), vp8)
		fixture.WaitLive(t, nodes[0].LocalURL(), "demo")
		gatewaytest.View(t, nodes[1].LocalURL(), "demo", vp8)
		wantVerdict(t, 5*time.Second, "good", nodes...)
		wantText(t, nodes[1], "/v1/rooms", `"health":"good"`)
		if webhooks.AcceptedID(events.HealthChanged) != "" {
			t.Error("got a webhook for a healthy stream")
		}
		for range 3 {
			link.Up.Set(gatewaytest.Impairment{Delay: time.Second})
			time.Sleep(2 * time.Second)
			link.Up.Set(gatewaytest.Impairment{})
			time.Sleep(3 * time.Second)
		}
		cause := wantVerdict(t, 0, "encoder", nodes...).Cause
		var sessions struct {
			Items []struct{ Role, Node, Cause string }
		}
		nodes[0].Get(t, "/v1/rooms/demo/sessions", &sessions)
		if s := sessions.Items; len(s) != 2 || s[0].Node == s[1].Node || s[0].Cause != cause || s[1].Cause != cause {
			t.Errorf("got %+v, want the cause %s on both nodes", s, cause)
		}
		for _, n := range nodes {
			wantText(t, n, "/v1/rooms", `"health":"encoder"`)
			wantText(t, n, "/v1/rooms/demo", `"health":"encoder"`)
		}
		if webhooks.AcceptedID(events.HealthChanged) == "" {
			t.Error("got no webhook")
		}
		time.Sleep(time.Minute)
		wantText(t, nodes[1], "/v1/analytics/summary?room=demo", `"trouble_causes":{"`+cause+`":`)
	})
}

func TestHealthDoesNotGrowWithTheAudience(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n, vp8 := fixture.Start(t), fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, n.LocalURL(), "demo", 5, vp8)
		fixture.WaitLive(t, n.LocalURL(), "demo")
		valuesWith := func(more int) int {
			for range more {
				gatewaytest.View(t, n.LocalURL(), "demo", vp8)
			}
			time.Sleep(5 * time.Minute)
			return strings.Count(n.Do(t, "GET", "/v1/rooms/demo/health", nil, "").Body, ",")
		}
		valuesWith(1)
		if few, many := valuesWith(0), valuesWith(11); few != many {
			t.Errorf("got %d values with one viewer and %d with 12, want as many", few, many)
		}
	})
}

func TestHealthOfAnotherTenant(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		ann, bob := fixture.Mint(t, fixture.ClaimsWith("ann", "a-*", auth.Admin)), fixture.Mint(t, fixture.ClaimsWith("bob", "b-*", auth.Admin))
		n.CreateRoom(t, ann, `{"name":"a-show"}`)
		for _, c := range []struct {
			path, token string
			status      int
		}{
			{"/v1/rooms/a-show/health", ann, 200},
			{"/v1/rooms/a-show/health", bob, 403},
			{"/v1/rooms/a-none/health", bob, 403},
			{"/v1/rooms/a-show/publications/main/thumbnail", bob, 403},
			{"/v1/nodes/self", ann, 403},
		} {
			if got := n.DoJSON(t, "GET", c.path, c.token, ""); got.StatusCode != c.status {
				t.Errorf("%s: got %d, want %d", c.path, got.StatusCode, c.status)
			}
		}
		if got := n.DoJSON(t, "GET", "/v1/rooms", bob, "").Body; strings.Contains(got, "a-show") {
			t.Errorf("got %s, want no room of another tenant", got)
		}
	})
}
