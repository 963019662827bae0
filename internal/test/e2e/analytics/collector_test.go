//go:build e2e && long && linux

package analytics_test

import (
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/inspect"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whip"
)

// wantOneMove checks that there were the given number of sessions on n1, and their
// successors on n2. closed means that the drain had to close them.
func wantOneMove(t *testing.T, tap *fixture.AnalyticsTap, sessions int, closed bool) {
	t.Helper()
	starts, summaries := tap.Await(t, schema.SessionStarted, 2*sessions), tap.Await(t, schema.SessionSummary, sessions)
	if len(starts) != 2*sessions || len(summaries) != sessions {
		t.Errorf("got %d starts and %d summaries, want %d and %d", len(starts), len(summaries), 2*sessions, sessions)
	}
	for _, e := range starts {
		if e.Moved != (e.Node == "n2") {
			t.Errorf("got %+v, want only the starts on n2 to be moves", e)
		}
	}
	for _, e := range summaries {
		if e.Moved == closed || e.Dropped != closed {
			t.Errorf("got %+v, want moved = %v and dropped = %v", e, !closed, closed)
		}
	}
}

func awaitLiveRoom(t *testing.T, n fixture.Node) {
	t.Helper()
	testwait.Eventually(t, "the room is live", func() bool {
		info, err := n.Rooms().Info("demo")
		return err == nil && info.Live
	})
}

func TestE2ECollectorCountsMovedGoClientsOnce(t *testing.T) {
	nodes, tap := fixture.StartTappedNodes(t, 2)
	vp8 := fixture.CodecNamed(t, "VP8")
	gatewaytest.PublishStaying(t, "demo", 30, vp8, nodes[0].URL())
	awaitLiveRoom(t, nodes[0])
	gatewaytest.ViewStaying(t, nodes[0].URL(), "demo", vp8)
	harness.Pause(t, time.Second) // for their event streams
	<-nodes[0].Drain(time.Minute)
	wantOneMove(t, tap, 2, false)
}

func TestE2ECollectorCountsMovedPagesOnce(t *testing.T) {
	nodes, tap := fixture.StartTappedNodes(t, 2)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	b.Open(nodes[0].URL()+"/publish/demo?auto=1&codec=vp8", gatewaytest.PageOptions{})
	awaitLiveRoom(t, nodes[0])
	b.Open(nodes[0].URL()+"/play/demo", gatewaytest.PageOptions{}).WaitFrames(30, time.Minute)
	<-nodes[0].Drain(time.Minute)
	wantOneMove(t, tap, 2, false)
	if e := tap.Of(schema.SessionStarted)[0]; e.Client != "chrome" || e.Device != "desktop" {
		t.Errorf("got %+v, want Chrome on a desktop", e)
	}
}

func TestE2ECollectorCountsAClosedEncoderOnce(t *testing.T) {
	nodes, tap := fixture.StartTappedNodes(t, 2)
	obs, err := gatewaytest.StartOBS(t.Context(), gatewaytest.OBSOptions{URL: nodes[0].URL() + "/whip/demo", Video: gatewaytest.FakeH264(30, 2000)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = obs.Stop() }()
	awaitLiveRoom(t, nodes[0])
	<-nodes[0].Drain(6 * time.Second)
	wantOneMove(t, tap, 1, true)
}

// TestE2ECollectorReportsDirectPaths runs a call whose participants enter through two nodes.
func TestE2ECollectorReportsDirectPaths(t *testing.T) {
	nodes, tap := fixture.StartTappedNodes(t, 2, func(c *gateway.Config) { c.AnalyticsIdentities = "plain" })
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for i, name := range []string{"ann", "bob"} {
		c := &harness.DirectCall{T: t, Node: &gatewaytest.Binary{URL: nodes[i].URL()}, Client: nodes[i].Client}
		if i == 0 {
			c.Request("POST", "/v1/rooms", `{"name":"duo","direct":"auto"}`, nil)
		}
		c.Join(b, name, harness.PeerCamera)
	}
	var got []string
	for _, e := range tap.Await(t, schema.PathChanged, 2)[:2] {
		got = append(got, strings.Join([]string{e.Identity, e.Publication, e.Before, e.After, e.Cause}, " "))
	}
	want := []string{"ann bob gateway direct connected", "bob ann gateway direct connected"}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestE2ECollectorBytesAndCountries publishes known packets before and after the country
// database is replaced.
func TestE2ECollectorBytesAndCountries(t *testing.T) {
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
		harness.Pause(t, 500*time.Millisecond) // the countries follow the configuration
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
	var settings webrtc.SettingEngine
	settings.SetIncludeLoopbackCandidate(true)
	settings.SetIPFilter(net.IP.IsLoopback)
	pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(webrtc.Configuration{})
	must(err)
	defer func() { _ = pc.Close() }()
	track, err := webrtc.NewTrackLocalStaticRTP(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus}, "audio", "stream")
	must(err)
	_, err = pc.AddTransceiverFromTrack(track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	must(err)
	s, err := (&whip.Client{URL: url}).Publish(t.Context(), pc)
	must(err)
	testwait.Eventually(t, "the publisher is connected", func() bool { return pc.ConnectionState() == webrtc.PeerConnectionStateConnected })
	harness.Pause(t, 500*time.Millisecond)
	for i := range 50 {
		must(track.WriteRTP(&rtp.Packet{Header: rtp.Header{Version: 2, SequenceNumber: uint16(i), Timestamp: uint32(960 * i)}, Payload: make([]byte, 20+i)}))
		sent += int64(20 + i)
	}
	harness.Pause(t, 500*time.Millisecond)
	must(s.Close(t.Context()))
	return sent
}
