//go:build e2e && long && bench && linux

package adapt_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

func TestE2ELayerChangeFigures(t *testing.T) {
	l := newAdaptLab(t)
	before := l.page.Report().In("video")
	skews := l.changeLayers(30)
	after := l.page.Report().In("video")
	if len(skews) == 0 {
		t.Fatal("the browser reported no playout timestamps")
	}
	realtime.AtMost(t, "the largest skew of audio and video", slices.Max(skews), 40*time.Millisecond)
	realtime.AtMost(t, "per cent of the frames dropped", 100*float64(after.FramesDropped-before.FramesDropped)/float64(after.FramesDecoded-before.FramesDecoded), 1)
}

func TestE2EBurstLossFigures(t *testing.T) {
	l := newAdaptLab(t)
	l.link.Downlink(gatewaytest.Impairment{Delay: wideLink.Delay, BurstEnter: 0.0006, BurstLeave: 0.03})
	before := l.page.Report()
	harness.Pause(t, time.Minute)
	realtime.AtMost(t, "freezes in a minute", harness.WindowBetween(before, l.page.Report()).Freezes, 4)
}

func TestE2EREMBFigures(t *testing.T) {
	took := newREMBLab(t).followLink("feedback")
	realtime.AtMost(t, "increase to 900 kbit/s", took.increase, 8*time.Second)
	realtime.AtMost(t, "decrease to 150 kbit/s", took.decrease, 5*time.Second)
	realtime.AtMost(t, "from then until the queue is below a second", took.drain, 15*time.Second)
	realtime.AtMost(t, "recovery to 300 kbit/s", took.recovery, time.Minute)
}
