//go:build e2e && long && bench && linux

package calls_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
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

// reportGaps reports the longest time without a new picture that each of two guests has seen of
// the other during an action.
func reportGaps(t *testing.T, guests []*harness.Guest, limit time.Duration, action func()) {
	t.Helper()
	for i, g := range guests {
		g.WatchFrames(guests[1-i].Name)
	}
	action()
	for i, g := range guests {
		realtime.AtMost(t, g.Name+"'s longest gap", g.LongestGap(guests[1-i].Name), limit)
	}
}

func TestE2EDirectCallFigures(t *testing.T) {
	t.Run("recording", func(t *testing.T) {
		l := startDirectLab(t, `"direct":"auto"`)
		guests := l.joinBoth(directCamera, directCamera)
		reportBitRates(l)
		parts, recorded := recordCall(l.DirectCall, guests)
		for _, part := range parts {
			missing := recorded - time.Duration(part.Duration)*time.Millisecond
			realtime.AtMost(t, "error in the recorded length of "+part.Publication, missing.Abs(), time.Second)
		}
	})
	for _, b := range blockages {
		t.Run("blocked "+b.name, func(t *testing.T) {
			l := startDirectLab(t, `"direct":"auto"`)
			guests := l.joinBoth(directCamera, directCamera)
			reportGaps(t, guests, 3*time.Second, func() { l.fallBack(b, guests) })
		})
	}
	t.Run("drain", func(t *testing.T) {
		c, guests := startCallOnTwoNodes(t, harness.PeerCamera)
		reportGaps(t, guests, maxMoveGap, func() { drainOwner(c, guests) })
	})
	t.Run("moderation", func(t *testing.T) {
		c, _, guests := harness.StartLocalDirectCall(t)
		for _, mute := range []string{muteAudio, muteBoth} {
			realtime.AtMost(t, "silence after "+mute, muteAnn(c, guests, mute), 200*time.Millisecond)
		}
		realtime.AtMost(t, "a kicked peer is gone after", kickBob(c, guests), 2*time.Second)
	})
}

// reportBitRates measures a direct call on the wire, and compares that with Ann's own report.
func reportBitRates(l *directLab) {
	t := l.T
	t.Helper()
	const settle, window = 10 * time.Second, 8 * time.Second
	harness.Pause(t, settle)
	start, node, direct := time.Now(), l.bytes("node"), l.bytes("direct")
	harness.Pause(t, window)
	seconds := time.Since(start).Seconds()
	node, direct = 8*(l.bytes("node")-node)/seconds, 8*(l.bytes("direct")-direct)/seconds
	state, reported := l.AwaitStandby(2), 0.0
	for _, p := range state.Peers {
		if p.Identity == "ann" {
			reported = float64(p.MeshBitrate)
		}
	}
	realtime.AtMost(t, "bit/s through the node", math.Round(node), 10_000) // connectivity checks and RTCP remain
	realtime.AtLeast(t, "bit/s from Ann to Bob", math.Round(direct), 100_000)
	realtime.AtMost(t, "relative error of mesh_bitrate", math.Abs(reported-direct)/direct, 0.05)
	realtime.AtLeast(t, "participants that the measured uplinks allow", state.Limit, 3)
	l.AwaitSessions(0)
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
	awaitMovingPictures(c.Guest, tiles)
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
