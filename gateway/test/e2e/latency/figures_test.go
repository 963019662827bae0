//go:build e2e && long && bench && linux

package latency_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2ESmoothFigures measures the first 30 s of a join.
func TestE2ESmoothFigures(t *testing.T) {
	links := jitteryLinks()
	for i, v := range viewThrough(t, startShow(t, "smooth"), gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), links, 0, 0, 30) {
		link := links[i]
		realtime.AtMost(t, link.name+", freezes", v.freezes, link.maxFreezes)
		realtime.AtMost(t, link.name+", percent of frames skipped", v.skipped, link.maxSkipped)
		realtime.AtMost(t, link.name+", sound late by", v.offset, maxLate)
		realtime.AtLeast(t, link.name+", sound late by", v.offset, -maxEarly)
	}
}

func TestE2EPlayerFigures(t *testing.T) {
	t.Run("Chromium", func(t *testing.T) { playInChromium(t, func(p player) { reportDelay(t, p) }) })
	t.Run("Firefox", func(t *testing.T) { playInFirefox(t, func(p player) { reportDelay(t, p) }) })
}

// reportDelay reports a player's own statistic, or else the time that its video spends in the jitter buffer.
func reportDelay(t *testing.T, p player) {
	t.Helper()
	harness.Pause(t, 4*time.Second)
	what := p.name + ", " + p.latency
	if p.displayDelay != "" {
		p.Until(p.displayDelay + " >= 0")
		delay := harness.Milliseconds(p.Number(p.displayDelay))
		what += ", receipt to display"
		if p.latency != "smooth" {
			realtime.AtMost(t, what, delay, 199*time.Millisecond)
			return
		}
		realtime.AtLeast(t, what, delay, 500*time.Millisecond)
		realtime.AtMost(t, what, delay, 699*time.Millisecond)
		return
	}
	before := p.Report()
	after := p.Wait("more frames", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Presented > before.Presented+fps })
	a, b := before.In("video"), after.In("video")
	buffer := harness.Milliseconds(1000 * (b.JitterBufferDelay - a.JitterBufferDelay) / (b.JitterBufferEmittedCount - a.JitterBufferEmittedCount))
	if p.latency == "smooth" {
		realtime.AtLeast(t, what+", jitter buffer", buffer, 400*time.Millisecond)
		return
	}
	realtime.AtMost(t, what+", jitter buffer", buffer, 10*time.Millisecond)
}
