//go:build e2e && long && bench && linux

package adapt_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// viewerGroup is a node with one simulcast publisher and many viewers.
type viewerGroup struct {
	t       *testing.T
	node    *gatewaytest.Binary
	top     *gatewaytest.Encoder
	sent    sync.Map // send time of each top-layer frame, by number
	healthy []*gatewaytest.WHEPPlayer
}

func newViewerGroup(t *testing.T, healthy int, flags ...string) *viewerGroup {
	t.Helper()
	encoders := gatewaytest.FakeSimulcast()
	g := &viewerGroup{t: t, node: gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: flags}), top: encoders[2]}
	encode := g.top.Edit
	g.top.Edit = func(at time.Duration, f *recordingtest.Frame) {
		encode(at, f)
		g.sent.Store(g.top.Sent(), time.Now())
	}
	gatewaytest.PublishClips(t, g.node.URL+"/whip/demo", gatewaytest.Way{}, gatewaytest.Senders(encoders, recordingtest.FakeAudio())...)
	fixture.WaitLive(t, g.node.URL, "demo")
	for range healthy {
		g.healthy = append(g.healthy, g.join(gatewaytest.Way{}))
	}
	return g
}

func (g *viewerGroup) join(opts gatewaytest.Way) *gatewaytest.WHEPPlayer {
	p := gatewaytest.Play(g.t, g.node.URL+"/whep/demo", opts)
	testwait.Eventually(g.t, "the best layer plays", func() bool { return slices.Contains(p.Seen(time.Time{}, time.Now()).Layers(), 2) })
	return p
}

// measureDelay observes the healthy viewers for d and returns the 99th percentile of
// their frame delay.
func (g *viewerGroup) measureDelay(what string, d time.Duration) time.Duration {
	from, first, requests := time.Now(), g.top.Sent(), g.top.Requests.Load()
	harness.Pause(g.t, d)
	to, frames := time.Now(), (g.top.Sent()-first)*len(g.healthy)
	var delays []time.Duration
	var freeze time.Duration
	for _, p := range g.healthy {
		v := p.Seen(from, to)
		for _, f := range v.Frames {
			if sent, ok := g.sent.Load(f.Number); ok && f.Layer == 2 {
				delays = append(delays, f.At.Sub(sent.(time.Time)))
			}
		}
		freeze = max(freeze, v.Freeze())
	}
	if len(delays) == 0 {
		g.t.Fatalf("%s: got none of %d frames of the best layer", what, frames)
	}
	realtime.AtLeast(g.t, what+": per cent of the best layer's frames", 100*len(delays)/frames, 98)
	slices.Sort(delays)
	p99 := delays[len(delays)*99/100]
	g.t.Logf("%s: the healthy viewers got %d of %d frames, p99 %v, longest freeze %v, %d more keyframes", what, len(delays), frames, p99, freeze, g.top.Requests.Load()-requests)
	return p99
}

// TestE2EIsolationFigures puts a fifth of the viewers on bad links, and measures the delay that
// their share of the node's CPU adds for the others.
func TestE2EIsolationFigures(t *testing.T) {
	bad := 10
	g := newViewerGroup(t, 4*bad)
	var links []*gatewaytest.UDPRelay
	for i := range bad {
		links = append(links, gatewaytest.NewUDPRelay(t, g.node.Media, uint64(i), nil, nil))
		g.join(links[i].Way())
	}
	harness.Pause(t, time.Second)
	without := g.measureDelay("no bad links", 5*time.Second)
	var with []time.Duration
	for round := range 3 {
		for i, link := range links {
			link.Downlink(gatewaytest.BadLink(uint64(round*bad + i))[0].Impairment)
		}
		with = append(with, g.measureDelay("bad links", 5*time.Second))
	}
	slices.Sort(with)
	realtime.AtMost(t, "the median increase of p99", with[len(with)/2]-without, 5*time.Millisecond)
}
