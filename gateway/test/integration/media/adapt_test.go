package media_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/whep"
)

// TestAdaptationIsReported checks the events, metrics and status that adaptation
// produces. Package adapt tests the decisions themselves.
func TestAdaptationIsReported(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.AsNode(fixture.StartTracingNode(t))
		layers := gatewaytest.FakeSimulcast()[:2]
		gatewaytest.PublishClips(t, n.LocalURL()+"/whip/demo", gatewaytest.Way{}, gatewaytest.Senders(layers, recordingtest.FakeAudio())...)
		fixture.WaitLive(t, n.LocalURL(), "demo")
		room := fixture.OpenStream(t, sim.Client(t), n.URL()+"/v1/rooms/demo/events")
		health := fixture.OpenStream(t, sim.Client(t), n.URL()+"/v1/rooms/demo/events") // the two kinds come in any order
		link := gatewaytest.NewUDPRelay(t, n.MediaAddr(), 1, nil, nil)
		p := gatewaytest.Play(t, n.LocalURL()+"/whep/demo", link.Way())
		session := strings.TrimPrefix(p.Session.Location(), n.URL())
		own := fixture.OpenStream(t, sim.Client(t), n.URL()+n.Subscribe(t, session+"/events", `["layer"]`))
		own.WaitContaining(t, "layer", `"rid":"m"`, `"auto":true`)
		testwait.Eventually(t, "frames are rendered", func() bool { return len(p.Seen(time.Time{}, time.Now()).Frames) > 30 })

		link.Downlink(gatewaytest.Narrow(90))
		own.WaitContaining(t, "layer", `"paused":true`, `"cause":"congestion"`)
		room.WaitContaining(t, "layer.changed", `"before":{"rid":`, `"paused":true`, `"cause":"congestion"`)
		health.WaitContaining(t, "quality.changed", `"cause":"poor-link"`)
		n.WantMetrics(t, "sluice_viewers_paused 1")
		var status struct{ Layer whep.Layer }
		n.Get(t, session+"/status", &status)
		if !status.Layer.Paused || status.Layer.Estimate == 0 || status.Layer.Feedback != "transport-cc" {
			t.Errorf("got %+v", status)
		}

		link.Downlink(gatewaytest.Narrow(0))
		own.WaitContaining(t, "layer", `"paused":false`, `"cause":"recovered"`)
	})
}

func TestPublisherReceivesDemand(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		p := gatewaytest.PublishLayers(t, n.LocalURL(), "sim", fixture.Layers()...)
		fixture.WaitLive(t, n.LocalURL(), "sim")
		demand := fixture.OpenStream(t, sim.Client(t), n.URL()+n.Subscribe(t, strings.TrimPrefix(p.Session.Location(), n.URL())+"/events", `["demand"]`))
		demand.WaitContaining(t, "demand", `{"rid":null}`)
		v := fixture.ViewLayers(t, n, "sim")
		demand.WaitContaining(t, "demand", `{"rid":"b"}`)
		v.SelectLayer(n, `{"rid":"c"}`)
		demand.WaitContaining(t, "demand", `{"rid":"c"}`)
	})
}
