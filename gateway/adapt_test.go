package gateway_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/egress/adapt"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/whep"
)

// startTracingNode starts a node with --adapt trace and replays its log when the test
// ends.
func startTracingNode(t *testing.T) *gatewaytest.Node {
	t.Helper()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	const free = "127.0.0.1:0"
	cfg.HTTP, cfg.Media, cfg.Admin, cfg.TURN, cfg.Data, cfg.Adapt = free, free, free, "off", t.TempDir(), "trace"
	cfg.Open, cfg.OpenAPI = true, gatewaytest.OpenAPI(t)
	var log bytes.Buffer
	t.Cleanup(func() {
		if err := os.WriteFile(filepath.Join(t.ArtifactDir(), "log.jsonl"), log.Bytes(), 0o600); err != nil {
			t.Error(err)
		}
		replayDecisions(t, &log)
	})
	return gatewaytest.Run(t, cfg, slog.New(slog.NewJSONHandler(&log, nil)))
}

// replayDecisions feeds the logged inputs to new controllers and requires the logged
// decisions.
func replayDecisions(t *testing.T, log *bytes.Buffer) {
	t.Helper()
	controllers, steps := map[string]adapt.Controller{}, 0
	for lines := bufio.NewScanner(log); lines.Scan(); {
		var step struct {
			Session  string
			Input    *adapt.Input
			Decision adapt.Decision
		}
		if err := json.Unmarshal(lines.Bytes(), &step); err != nil {
			t.Fatal(err)
		}
		if c := controllers[step.Session]; step.Input != nil {
			if got := c.Step(step.Input); got != step.Decision {
				t.Fatalf("got %+v on replay of %s", got, lines.Bytes())
			}
			controllers[step.Session], steps = c, steps+1
		}
	}
	if t.Logf("%d decisions replayed", steps); steps == 0 {
		t.Fail()
	}
}

// waitContaining waits for an event of the given kind whose data contains all parts.
func (s *sseStream) waitContaining(t *testing.T, kind string, parts ...string) {
	t.Helper()
	for found := false; !found; {
		e := s.next(t)
		found = e.kind == kind
		for _, part := range parts {
			found = found && strings.Contains(e.data, part)
		}
	}
}

// TestAdaptationIsReported checks the events, metrics and status that adaptation
// produces. Package adapt tests the decisions themselves.
func TestAdaptationIsReported(t *testing.T) {
	t.Parallel()
	n := asNode(startTracingNode(t))
	layers := gatewaytest.FakeSimulcast()[:2]
	gatewaytest.PublishClips(t, n.LocalURL()+"/whip/demo", gatewaytest.Way{}, gatewaytest.Senders(layers, recordingtest.FakeAudio())...)
	waitLive(t, n.LocalURL(), "demo")
	room := openStream(t, sim.Client(t), n.URL()+"/v1/rooms/demo/events")
	health := openStream(t, sim.Client(t), n.URL()+"/v1/rooms/demo/events") // the two kinds come in any order
	link := gatewaytest.NewUDPRelay(t, n.MediaAddr(), 1, nil, nil)
	p := gatewaytest.Play(t, n.LocalURL()+"/whep/demo", link.Way())
	session := strings.TrimPrefix(p.Session.Location(), n.URL())
	own := openStream(t, sim.Client(t), n.URL()+n.subscribe(t, session+"/events", `["layer"]`))
	own.waitContaining(t, "layer", `"rid":"m"`, `"auto":true`)
	testwait.Eventually(t, "frames are rendered", func() bool { return len(p.Seen(time.Time{}, time.Now()).Frames) > 30 })

	link.Downlink(gatewaytest.Narrow(90))
	own.waitContaining(t, "layer", `"paused":true`, `"cause":"congestion"`)
	room.waitContaining(t, "layer.changed", `"before":{"rid":`, `"paused":true`, `"cause":"congestion"`)
	health.waitContaining(t, "quality.changed", `"cause":"poor-link"`)
	n.wantMetrics(t, "sluice_viewers_paused 1")
	var status struct{ Layer whep.Layer }
	if n.get(t, session+"/status", &status); !status.Layer.Paused || status.Layer.Estimate == 0 || status.Layer.Feedback != "transport-cc" {
		t.Errorf("got %+v", status)
	}

	link.Downlink(gatewaytest.Narrow(0))
	own.waitContaining(t, "layer", `"paused":false`, `"cause":"recovered"`)
}

func TestPublisherReceivesDemand(t *testing.T) {
	t.Parallel()
	n := start(t)
	p := gatewaytest.PublishLayers(t, n.LocalURL(), "sim", testLayers()...)
	waitLive(t, n.LocalURL(), "sim")
	demand := openStream(t, sim.Client(t), n.URL()+n.subscribe(t, strings.TrimPrefix(p.Session.Location(), n.URL())+"/events", `["demand"]`))
	demand.waitContaining(t, "demand", `{"rid":null}`)
	v := viewLayers(t, n, "sim")
	demand.waitContaining(t, "demand", `{"rid":"b"}`)
	v.selectLayer(n, `{"rid":"c"}`)
	demand.waitContaining(t, "demand", `{"rid":"c"}`)
}
