//go:build e2e && long && bench && linux

package calls_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// offlineLimit is how long a client that is gone may count as online.
const offlineLimit = 20 * time.Second

func TestE2ERingFigures(t *testing.T) {
	took := ringAcrossNodes(t, 5, "width=320&height=180")
	slices.Sort(took.rings)
	slices.Sort(took.videos)
	realtime.AtMost(t, "median time to the ring", took.rings[2], 300*time.Millisecond)
	realtime.AtMost(t, "median time to video on both sides", took.videos[2], 1500*time.Millisecond)
	realtime.AtMost(t, "a closed page is offline after", took.offline, offlineLimit)
}

func TestE2EPresenceFigures(t *testing.T) {
	for identity, took := range loseClients(t) {
		realtime.AtMost(t, identity+" is offline after", took, offlineLimit)
	}
}

func TestE2EDataChannelFigures(t *testing.T) {
	realtime.AtMost(t, "delay of the last message", floodDataChannels(t), maxMessageLag)
}

// TestE2ECallOfHundredFigures measures how soon a browser shows video in a call of 100, and
// compares its bit rate with that in a call of 10.
func TestE2ECallOfHundredFigures(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	talks := encodeTalks(t, 15)
	var ofTen float64
	t.Run("10", func(t *testing.T) {
		c := newLargeCall(t, node.URL, talks, 9)
		reportFirstVideo(c, b)
		ofTen = measureTurns(c, 1, 3, 5, 7, 8)
		c.Close()
	})
	t.Run("100", func(t *testing.T) {
		c := newLargeCall(t, node.URL, talks, 99)
		reportFirstVideo(c, b)
		ofHundred := measureTurns(c, 98, 20, 3, 57, 76)
		if ofTen > 0 {
			realtime.AtMost(t, "bit rate relative to the call of 10", ofHundred/ofTen, 1.3)
		}
		checkPaging(c, 9)
		checkConnections(c)
		harness.Screenshot(c.Guest, "meet-100")
	})
}

// reportFirstVideo joins the call, and reports how long after that the first video moves.
func reportFirstVideo(c *largeCall, b *gatewaytest.Browser) {
	c.t.Helper()
	c.camera = harness.PeerCamera
	pressed, tiles := c.enter(b), min(len(c.talkers), tilesPerPage)
	harness.AwaitMovingPictures(c.Guest, tiles)
	c.waitForTiles(tiles)
	var took []time.Duration
	for _, picture := range c.Pictures() {
		took = append(took, harness.Milliseconds(picture.Moving-pressed))
	}
	realtime.AtMost(c.t, "the first video moves after", slices.Min(took), 2*time.Second)
	c.t.Logf("all %d move after %v", tiles, slices.Max(took))
}

// measureTurns lets talkers speak in turn, and returns the received bit rate in kbit/s.
func measureTurns(c *largeCall, turns ...int) float64 {
	c.t.Helper()
	c.waitForMoving(len(c.positions()))
	before := c.received()
	for _, i := range turns {
		heard := takeTurn(c, i, 2*time.Second)
		realtime.AtMost(c.t, fmt.Sprint("share of speech lost or repeated for ", talkerName(i)), math.Abs(heard-1), 0.05)
	}
	after := c.received()
	rate := 8 * (after.Total - before.Total) / (after.At - before.At)
	c.t.Logf("received %.0f kbit/s on %d connections", rate, after.Open)
	return rate
}
