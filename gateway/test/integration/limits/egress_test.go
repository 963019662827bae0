//go:build e2e

package limits_test

import (
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// streamRate is the bit/s of publishStream, with headers. fiveStreams has room for five.
const (
	streamRate  = 331_000
	fiveStreams = "1.8Mbit"
)

func withMaxEgress(rate string) func(*gateway.Config) {
	return func(c *gateway.Config) { c.MaxEgress = rate }
}

// publishStream publishes video, and waits until its rate is measured.
func publishStream(t *testing.T, n fixture.Node, room string) *gatewaytest.ClipPublisher {
	t.Helper()
	p := gatewaytest.PublishClips(t, n.LocalURL()+"/whip/"+room, gatewaytest.Way{}, &gatewaytest.FakeEncoder("", 0, 300).Sender)
	fixture.WaitLive(t, n.LocalURL(), room)
	time.Sleep(5 * time.Second)
	return p
}

// offerTogether posts concurrent offers that never connect, and returns the admitted sessions.
func offerTogether(t *testing.T, n fixture.Node, path string, count int) (sessions []string) {
	t.Helper()
	offer, responses := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly), make([]fixture.Response, count)
	var posts sync.WaitGroup
	for i := range responses {
		posts.Go(func() { responses[i] = n.Do(t, "POST", path, []string{"Content-Type", "application/sdp"}, offer) })
	}
	posts.Wait()
	for _, r := range responses {
		if r.StatusCode == http.StatusCreated {
			sessions = append(sessions, r.Header.Get("Location"))
		} else if fixture.ProblemName(t, r) != "overloaded" || r.Header.Get("Retry-After") == "" || !strings.Contains(r.Body, "egress") {
			t.Errorf("got %d %s, want 503 for egress with Retry-After", r.StatusCode, r.Body)
		}
	}
	return sessions
}

func wantAdmitted(t *testing.T, n fixture.Node, path string, offers, want int) {
	t.Helper()
	if got := len(offerTogether(t, n, path, offers)); got != want {
		t.Errorf("%s: got %d of %d offers admitted, want %d", path, got, offers, want)
	}
}

func wantEgress(t *testing.T, n fixture.Node, want float64) {
	t.Helper()
	if got := 8 * fixture.HLSMetric(n.Metrics(t), "sluice_egress_expected_bytes_per_second"); got < 0.9*want || got > 1.1*want {
		t.Errorf("got %.0f bit/s expected, want about %.0f", got, want)
	}
}

func TestEgressLimitsBurst(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n, vp8 := fixture.Start(t, withMaxEgress(fiveStreams)), fixture.CodecNamed(t, "VP8")
		publishStream(t, n, "demo")
		for range 3 {
			fixture.NextFrame(t, gatewaytest.View(t, n.LocalURL(), "demo", vp8))
		}
		wantAdmitted(t, n, "/whep/demo", 5, 2)
		wantEgress(t, n, 5*streamRate)
		n.WantMetrics(t, `sluice_admission_refused_total{reason="egress",role="viewer"} 3`, "sluice_viewers_left 0",
			`sluice_admission_open{role="viewer"} 0`, `sluice_admission_open{role="publisher"} 1`)
		if got := n.ProbeOffer(t, "/whep/absent", ""); got == "overloaded" {
			t.Error("got overloaded for a room that is not live")
		}
		publishStream(t, n, "other")

		// The two offers have not connected, and give way.
		first, second := gatewaytest.View(t, n.LocalURL(), "demo", vp8), gatewaytest.View(t, n.LocalURL(), "other", vp8)
		fixture.NextFrame(t, first)
		fixture.NextFrame(t, second)
		time.Sleep(5 * time.Second)
		wantAdmitted(t, n, "/whep/demo", 1, 0)
		first.Close(t)
		n.WaitMetric(t, `sluice_admission_open{role="viewer"} 1`)
		wantAdmitted(t, n, "/whep/demo", 2, 1)
	})
}

func TestEgressCountsWaitingViewers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, withMaxEgress("6Mbit"))
		fixture.RequestOK(t, n.Node, "POST", "/v1/rooms", `{"name":"demo","wait":true}`)
		for range 2 {
			gatewaytest.View(t, n.LocalURL(), "demo", fixture.CodecNamed(t, "VP8"))
		}
		time.Sleep(10 * time.Second)
		wantAdmitted(t, n, "/whep/demo", 1, 0)
		p := publishStream(t, n, "demo")
		wantEgress(t, n, 2*streamRate)
		p.Close()
		time.Sleep(10 * time.Second)
		wantEgress(t, n, 2*streamRate) // the publisher may return
	})
}

func TestEgressCountsWhatViewersReceive(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, withMaxEgress("1Mbit"))
		layers := gatewaytest.FakeSimulcast()[:2] // 150 and 500 kbit/s
		gatewaytest.PublishClips(t, n.LocalURL()+"/whip/demo", gatewaytest.Way{}, gatewaytest.Senders(layers, fixture.HLSAudio().Clip)...)
		fixture.WaitLive(t, n.LocalURL(), "demo")
		time.Sleep(5 * time.Second)
		fixture.NextFrame(t, gatewaytest.View(t, n.LocalURL(), "demo", fixture.CodecNamed(t, "opus")))
		time.Sleep(time.Second)
		wantAdmitted(t, n, "/whep/demo", 2, 1)
		wantAdmitted(t, n, "/whep/demo?maxHeight=90", 2, 1)
		wantAdmitted(t, n, "/whep/demo?video=false", 1, 1)
	})
}

func TestEgressLimitsFastStart(t *testing.T) {
	t.Parallel()
	for limit, fast := range map[string]bool{"10Mbit": true, "400kbit": false} {
		sim.Run(t, func(t *testing.T) {
			n, vp8 := fixture.Start(t, withMaxEgress(limit)), fixture.CodecNamed(t, "VP8")
			publishStream(t, n, "demo") // ends between two keyframes
			v := gatewaytest.View(t, n.LocalURL(), "demo", vp8)
			fixture.NextFrame(t, v)
			time.Sleep(300 * time.Millisecond)
			if got := len(v.Frames); (got > 12) != fast { // live video has nine
				t.Errorf("%s: got %d frames in 300 ms, want a backlog: %v", limit, got, fast)
			}
		})
	}
}

func TestEgressCountsDestinationsAndHLS(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		behindProxy := func(c *gateway.Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} }
		n, platform := fixture.Start(t, behindProxy, withMaxEgress("400kbit"), fixture.WithDialLoopback, fixture.HLSWithoutFFmpeg), fixture.Start(t)
		fixture.RequestOK(t, n.Node, "POST", "/v1/rooms", `{"name":"pushed"}`)
		fixture.RequestOK(t, n.Node, "POST", "/v1/rooms", `{"name":"demo","hls":true}`)
		fixture.RequestOK(t, n.Node, "PUT", "/v1/rooms/pushed/destinations/d", `{"url":"`+platform.LocalURL()+`/whip/live"}`)
		fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo())
		publishStream(t, n, "pushed")
		fixture.WaitLive(t, platform.LocalURL(), "live")
		time.Sleep(time.Second)
		wantEgress(t, n, streamRate)
		for range 100 {
			fixture.HLSOpen(t, n)
		}
		time.Sleep(time.Second)
		wantEgress(t, n, streamRate) // loopback does not count
		for range 500 {
			for _, client := range []string{"192.0.2.1", "192.0.2.2"} {
				fixture.HLSGet(t, n, "", fixture.HLSIndex, "X-Forwarded-For", client)
			}
			time.Sleep(20 * time.Millisecond)
		}
		wantEgress(t, n, streamRate+2*40_000)
		r := n.Do(t, "POST", "/whep/demo", []string{"Content-Type", "application/sdp"}, "x")
		if fixture.ProblemName(t, r) != "overloaded" || r.Header.Get("Sluice-Fallback") != "hls" {
			t.Errorf("got %d with %v, want 503 and the fallback to HLS", r.StatusCode, r.Header)
		}
		fixture.HLSOpen(t, n)
	})
}

func TestEgressOverflowsToOtherNodes(t *testing.T) {
	t.Parallel()
	for relay, want := range map[string]map[string]int{"auto": {"n1": 4, "edge": 5}, "never": {"n1": 5}} {
		sim.Run(t, func(t *testing.T) {
			nodes := fixture.StartNodes(t, 3, withMaxEgress(fiveStreams), func(c *gateway.Config) { c.Relay = relay })
			publishStream(t, nodes[0], "demo")
			got := map[string]int{}
			for i := range 12 { // the owner's link has room to feed only one edge
				for _, session := range offerTogether(t, nodes[i%3], "/whep/demo", 1) {
					got[strings.NewReplacer("n2", "edge", "n3", "edge").Replace(fixture.ServingNode(session))]++
				}
			}
			if !maps.Equal(got, want) {
				t.Errorf("--relay %s: got the viewers %v, want %v", relay, got, want)
			}
		})
	}
}

func TestEgressOnNewEdge(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, withMaxEgress(fiveStreams), fixture.WithRelayAlways, func(c *gateway.Config) {
			if c.Node == "n1" {
				c.MaxEgress = "100kbit"
			}
		})
		publishStream(t, nodes[0], "demo")
		wantAdmitted(t, nodes[1], "/whep/demo", 10, 5)
	})
}

func TestEgressKeepsBudgetOnOneNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, withMaxEgress(fiveStreams))
		publishStream(t, nodes[0], "demo")
		for i := range 5 {
			if got := offerTogether(t, nodes[i%2], "/whep/demo?budget=0123456789abcdef", 1); len(got) != 1 || fixture.ServingNode(got[0]) != "n1" {
				t.Errorf("offer %d: got %v, want a session on n1", i, got)
			}
		}
	})
}

func TestEgressLimitsResumedMedia(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, withMaxEgress(fiveStreams))
		publishStream(t, n, "demo")
		got := map[int]int{}
		for _, session := range offerTogether(t, n, "/whep/demo?audio=false&video=false", 8) {
			_, id, _ := strings.Cut(session, "/s/")
			got[n.Do(t, "POST", "/s/"+id+"/layer", []string{"Content-Type", "application/json"}, `{"audio":true,"video":true}`).StatusCode]++
			time.Sleep(200 * time.Millisecond)
		}
		if want := map[int]int{http.StatusOK: 5, http.StatusServiceUnavailable: 3}; !maps.Equal(got, want) {
			t.Errorf("got the statuses %v, want %v", got, want)
		}
		wantEgress(t, n, 5*streamRate)
	})
}
