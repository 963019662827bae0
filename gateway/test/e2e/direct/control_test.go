//go:build e2e && long && linux

package direct_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// maxMoveGap is the longest time without a new picture while a call changes its path.
const maxMoveGap = 500 * time.Millisecond

// A direct call outgrows its limit and becomes direct again, five times. The control is another
// direct call in the same browser, which nothing disturbs.
func TestE2EControlDirectCallMovesWithoutAGap(t *testing.T) {
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	start := func(camera string) (*harness.DirectCall, []*harness.Guest) {
		c := harness.StartDirectCall(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}}, `"direct":"auto"`)
		guests := []*harness.Guest{c.Join(b, "ann", camera), c.Join(b, "bob", harness.NoMedia)}
		c.Machine = realtime.Watch(t) // a page gives up on a peer that stalls, and stays on the gateway
		c.AwaitStandby(1)
		return c, guests
	}
	c, guests := start(directCamera + harness.NoMicrophone)
	_, undisturbed := start(harness.PeerCamera + harness.NoMicrophone)
	viewers := []*harness.Guest{guests[1], undisturbed[1]}
	for _, g := range viewers {
		g.WatchFrames("ann")
	}

	var leaving, returning [2][]time.Duration // by viewer
	measure := func(gaps *[2][]time.Duration) {
		for i, g := range viewers {
			gaps[i] = append(gaps[i], g.LongestGap("ann"))
		}
	}
	for range realtime.Pairs {
		leaves := []func(){addPageless(c, "c"), addPageless(c, "d"), addPageless(c, "e")} // five exceed any limit
		c.AwaitGateway("size", guests...)
		measure(&leaving)
		for _, leave := range leaves {
			leave()
		}
		c.AwaitGateway("hold")
		c.Reset()
		c.AwaitStandby(1)
		measure(&returning)
	}
	const margin = maxMoveGap - time.Second/15 // the control's gap is at least one frame
	realtime.Compare(t, "the gap on the way to the gateway", leaving[0], leaving[1], margin)
	realtime.Compare(t, "the gap on the way back", returning[0], returning[1], margin)
	harness.CheckNoPageErrors(t, guests[0].Page, guests[1].Page)
}
