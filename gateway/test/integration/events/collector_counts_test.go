//go:build e2e

package events_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/gateway/test/inspect"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whip"
)

func TestCollectorCountsMovedGoClientsOnce(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes, tap := fixture.StartTappedNodes(t, 2)
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.PublishStaying(t, "demo", 30, vp8, nodes[0].URL())
		testwait.Eventually(t, "the room is live", func() bool { return nodes[0].IsLive("demo") })
		gatewaytest.ViewStaying(t, nodes[0].URL(), "demo", vp8)
		time.Sleep(time.Second) // for their event streams
		<-nodes[0].Drain(time.Minute)
		tap.WantOneMove(t, 2, false)
	})
}

func TestPlayerReportsThroughAnyNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := gatewaytest.StartNodes(t, 3)
		fixture.RequestOK(t, nodes[0], "POST", "/v1/rooms", `{"name":"show","hls":true}`)
		time.Sleep(time.Second)
		const players = 10
		for i, n := range nodes {
			for player := range players {
				report := fmt.Sprintf(`{"player":"%016d","played_ms":%d,"freezes":%d,"final":%t}`, player, 600*i, i, i == 2)
				fixture.RequestOK(t, n, "POST", "/v1/rooms/show/hls/stats", report)
			}
		}
		time.Sleep(10 * time.Second) // until every ended session shows
		s := fixture.AsNode(nodes[1]).Summarize(t, "", "?by=protocol")
		if f := s.Totals; len(s.Items) != 1 || s.Items[0].Key != "hls" || f.ViewerSessions != players || f.Freezes != 2*players || f.MinutesWatched != 0.2 {
			t.Errorf("got %+v, want %d HLS sessions of 1.2 s with two freezes each", s, players)
		}
	})
}

// TestCollectorBytesAndCountries publishes known packets before and after the country
// database is replaced.
func TestCollectorBytesAndCountries(t *testing.T) {
	t.Parallel()
	sim.Run(t, testCollectorBytesAndCountries)
}

func testCollectorBytesAndCountries(t *testing.T) {
	t.Helper()
	cfg, tap, log := fixture.LoopbackConfig(t), &fixture.AnalyticsTap{}, &testlog.Buffer{}
	cfg.AnalyticsCountries = filepath.Join(t.TempDir(), "countries.mmdb")
	fixture.WriteFile(t, cfg.AnalyticsCountries, fixture.LoopbackCountry(t, "SE"))
	n := gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(log, nil)), func(g *gateway.Gateway) {
		inspect.Of(g).TapAnalytics(tap.Receive)
		g.ReloadOn(func() (gateway.Config, error) { return cfg, nil }, nil)
	})
	n.WaitReady(t)
	for i, step := range []struct{ file, logged, country string }{
		{"an error page", "countries cannot be read", "SE"},
		{fixture.LoopbackCountry(t, "NO"), "configuration reloaded", "NO"},
	} {
		before := log.Count(step.logged)
		fixture.WriteFile(t, cfg.AnalyticsCountries, step.file)
		testwait.Eventually(t, step.logged, func() bool { return log.Count(step.logged) > before })
		time.Sleep(500 * time.Millisecond) // the countries follow the configuration
		sent := publishKnownBytes(t, n.URL()+"/whip/demo")
		if e := tap.Await(t, schema.SessionSummary, i+1)[i]; e.Country != step.country || e.Bytes != sent {
			t.Errorf("got %+v, want %d bytes from %s", e, sent, step.country)
		}
	}
}

// publishKnownBytes runs a publisher's session and returns the size of its RTP payloads.
func publishKnownBytes(t *testing.T, url string) (sent int64) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	pc, err := sim.NewPeerConnection(t, webrtc.Configuration{})
	must(err)
	defer func() { _ = pc.Close() }()
	track, err := webrtc.NewTrackLocalStaticRTP(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus}, "audio", "stream")
	must(err)
	_, err = pc.AddTransceiverFromTrack(track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	must(err)
	s, err := (&whip.Client{URL: url, HTTP: sim.Client(t)}).Publish(t.Context(), pc)
	must(err)
	testwait.Eventually(t, "the publisher is connected", func() bool { return pc.ConnectionState() == webrtc.PeerConnectionStateConnected })
	time.Sleep(500 * time.Millisecond)
	for i := range 50 {
		must(track.WriteRTP(&rtp.Packet{Version: 2, SequenceNumber: uint16(i), Timestamp: uint32(960 * i), Payload: make([]byte, 20+i)}))
		sent += int64(20 + i)
	}
	time.Sleep(500 * time.Millisecond)
	must(s.Close(t.Context()))
	return sent
}
