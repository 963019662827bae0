//go:build e2e && long && bench && linux

package rewind_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// timeToPicture returns how long the page takes from an expression to a frame whose number satisfies a condition.
func timeToPicture(p harness.Page, expression, condition string) time.Duration {
	p.Run(`window.began = performance.now(), void (`+expression+`)`, nil)
	frame := fmt.Sprintf(`__probe.frames.find(([at, , number]) => at > began && %s)`, condition)
	p.Until(frame + ` !== undefined`)
	return harness.Milliseconds(p.Number(frame + `[0] - began`))
}

func TestE2ERewindFigures(t *testing.T) {
	s := startShow(t, `"public":true`)
	stop := s.publish(0)
	s.awaitStored(1, 24*time.Second)
	p := s.watch("/play/show")
	p.Until(playsLive + ` && q('#seek').checkVisibility()`)
	var seeks, returns []time.Duration
	for range 5 { // the first seek also loads hls.js
		awaitMotion(p)
		seeks = append(seeks, timeToPicture(p, `Object.assign(q('#seek'), {value: 3}).dispatchEvent(new Event('change'))`, fmt.Sprintf(`number < %d`, 10*fps)))
		awaitMotion(p)
		returns = append(returns, timeToPicture(p, `q('#go-live').click()`, fmt.Sprintf(`number > %d`, 20*fps)))
	}
	t.Logf("seeks: %v; returns to live: %v", seeks, returns)
	realtime.AtMost(t, "slowest seek", slices.Max(seeks), 1500*time.Millisecond)
	realtime.AtMost(t, "slowest return to live", slices.Max(returns), time.Second)

	stop()
	stopped := time.Now()
	p.WaitText("#replay", "Watch replay")
	realtime.AtMost(t, "from the publisher's end to the offer of a replay", time.Since(stopped), 5*time.Second)
}
