//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

const (
	tilesPerPage = 11 // of other participants, in a desktop window
	// maxConnections counts the tiles, the speaker sessions and the user's camera.
	maxConnections = tilesPerPage + 4 + 1
)

// TestE2ECallOfHundred needs an idle machine: it measures how soon a browser shows
// video in a call of 100, and compares its bit rate with that in a call of 10.
func TestE2ECallOfHundred(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	talks := encodeTalks(t)
	var ofTen float64
	t.Run("10", func(t *testing.T) {
		c := newLargeCall(t, node.URL, talks, 9)
		checkFirstVideo(c, c.enter(b), 9)
		ofTen = measureTurns(c, 1, 3, 5, 7, 8)
		c.Close()
	})
	t.Run("100", func(t *testing.T) {
		c := newLargeCall(t, node.URL, talks, 99)
		checkFirstVideo(c, c.enter(b), tilesPerPage)
		ofHundred := measureTurns(c, 98, 20, 3, 57, 76)
		if ofTen > 0 {
			t.Logf("the call of 100 takes %.2f times the bit rate of the call of 10", ofHundred/ofTen)
			if ofHundred > 1.3*ofTen {
				t.Errorf("got %.0f kbit/s, want at most 1.3 times %.0f", ofHundred, ofTen)
			}
		}
		checkPaging(c, 9)
		if r := c.received(); r.Created > maxConnections {
			t.Errorf("%d connections were created, want at most %d", r.Created, maxConnections)
		}
		harness.CheckNoPageErrors(t, c.Page)
		harness.Screenshot(c.Guest, "meet-100")
	})
}

// checkFirstVideo checks how long after joining the first video moves.
func checkFirstVideo(c *largeCall, pressed float64, tiles int) {
	c.t.Helper()
	c.WaitFor(fmt.Sprintf(`(all => all.length === %d && all.every((one) => one.moving > 0))(window.__probe.pictures())`, tiles), harness.JoinLimit)
	c.waitForTiles(tiles)
	var took []time.Duration
	for _, picture := range c.Pictures() {
		took = append(took, harness.Milliseconds(picture.Moving-pressed))
	}
	c.t.Logf("after joining, the first video moves in %v and all %d in %v", slices.Min(took), tiles, slices.Max(took))
	if first := slices.Min(took); first > 2*time.Second {
		c.t.Errorf("the first video took %v, want at most 2s", first)
	}
}

// measureTurns lets talkers speak in turn, checks that each is heard and shown, and
// returns the received bit rate in kbit/s.
func measureTurns(c *largeCall, turns ...int) float64 {
	c.t.Helper()
	c.waitForMoving(len(c.positions()))
	before := c.received()
	for _, i := range turns {
		positions := c.positions()
		var shown time.Duration
		heard := c.speak(i, func() {
			start := time.Now()
			c.waitForSpeaker(i)
			shown = time.Since(start)
		})
		c.t.Logf("%s: shown as the speaker after %v, %.0f %% of the speech received", talkerName(i), shown.Round(time.Millisecond), 100*heard)
		if heard < 0.95 || heard > 1.05 {
			c.t.Errorf("received %.0f %% of the speech of %s, want 95 to 105 %%", 100*heard, talkerName(i))
		}
		now := c.positions()
		maps.DeleteFunc(now, func(name, position string) bool { return positions[name] == position })
		delete(now, talkerName(i))
		if len(now) > 0 {
			c.t.Errorf("these tiles moved when %s spoke: %v", talkerName(i), now)
		}
	}
	after := c.received()
	rate := 8 * (after.Total - before.Total) / (after.At - before.At)
	c.t.Logf("received %.0f kbit/s on %d connections", rate, after.Open)
	return rate
}

// checkPaging visits every page, checks that each talker is on exactly one, and returns
// to the first.
func checkPaging(c *largeCall, pages int) {
	c.t.Helper()
	c.Eval(fmt.Sprintf(`(window.wrongPictures = new Set(), window.sampler = setInterval(() => {
		for (const tile of %s) if (%s(tile) === false) window.wrongPictures.add(tile.querySelector('.tile-name').textContent);
	}, 50))`, remoteTiles, showsOwnPicture), nil)
	seen := map[string]bool{}
	var took []time.Duration
	for page := 1; page <= pages; page++ {
		start := time.Now()
		c.WaitFor(fmt.Sprintf(`document.querySelector('#page-number').textContent === 'Page %d of %d'`, page, pages), harness.JoinLimit)
		c.waitForTiles(min(tilesPerPage, len(c.talkers)-len(seen)))
		took = append(took, time.Since(start).Round(time.Millisecond))
		for name := range c.positions() {
			if seen[name] {
				c.t.Errorf("%s is on page %d and on an earlier one", name, page)
			}
			seen[name] = true
		}
		c.Click("page-next")
	}
	var wrong []string
	c.Eval(`(clearInterval(window.sampler), [...window.wrongPictures])`, &wrong)
	if len(wrong) > 0 {
		c.t.Errorf("these tiles showed another talker's picture: %v", wrong)
	}
	c.t.Logf("after a page turn, all video is shown in %v", took[1:])
	c.waitForMoving(len(c.positions()))

	// A speaker on another page is heard and named, and the page stays as it is.
	positions := c.positions()
	c.speak(0, func() {
		c.WaitFor(`document.querySelector('#page-speaker').textContent === 'Talker 0 is speaking'`, harness.JoinLimit)
		harness.Screenshot(c.Guest, fmt.Sprint("meet-last-page-of-", pages))
	})
	if now := c.positions(); !maps.Equal(now, positions) {
		c.t.Errorf("the last page changed from %v to %v", positions, now)
	}
	c.Click("page-first")
	c.waitForTiles(tilesPerPage)
}

// A call grows from two participants until it is large, and shrinks again. Whatever its
// size, the speaker is heard once, and only visible video is received.
func TestE2ECallGrowsAndShrinks(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--adapt", "off"}})
	c := newLargeCall(t, node.URL, encodeTalks(t), 1)
	c.enter(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}))
	for _, talkers := range []int{1, 4, 9} {
		c.addTalkers(talkers)
		c.waitForTiles(talkers)
		harness.Screenshot(c.Guest, fmt.Sprint("meet-", talkers+1))
	}

	// On a phone, a small call has pages too.
	c.Resize(390, 844)
	c.waitForTiles(5)
	c.waitForMoving(5)
	c.speak(8, func() { c.waitForSpeaker(8) })
	checkHiddenTab(c, 7, 5)
	c.Resize(1280, 800)

	c.addTalkers(14)
	c.waitForTiles(tilesPerPage)
	c.WaitFor(`window.sluice.call.receiver.large && window.sluice.call.players.size === 11`, harness.JoinLimit)
	c.waitForMoving(tilesPerPage)
	c.speak(13, func() { c.waitForSpeaker(13) })
	checkHiddenTab(c, 12, tilesPerPage)
	checkPaging(c, 2)

	// A pinned tile stays on every page.
	c.Eval(talkerTile(0)+`.querySelector('.pin').click()`, nil)
	c.Click("page-next")
	c.waitForTiles(6)
	c.WaitFor(talkerTile(0)+`.dataset.stage === 'true' && window.sluice.call.players.get('talker-0').steering.priority === 3`, harness.JoinLimit)
	c.waitForMoving(6)
	harness.Screenshot(c.Guest, "meet-pinned")
	c.Eval(talkerTile(0)+`.querySelector('.pin').click()`, nil)

	for _, talker := range c.talkers[3:] {
		talker.Close(t)
	}
	c.waitForTiles(3)
	c.waitForMoving(3)
	c.speak(2, func() { c.waitForSpeaker(2) })
	c.WaitFor(`window.sluice.call.receiver.connections.length === 3`, harness.JoinLimit)
	if r := c.received(); r.Open != 4 {
		t.Errorf("%d connections are open, want 4", r.Open)
	}
	harness.CheckNoPageErrors(t, c.Page)
}

// A participant on another node than the room's owner pages and hears the speakers, and
// goes on doing so after that node has drained.
func TestE2ELargeCallSurvivesDrain(t *testing.T) {
	cluster := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Proxied: true, Flags: []string{"--adapt", "off", "--relay", "always"}})
	c := newLargeCall(t, cluster.Balancer.URL, encodeTalks(t), 14)
	placement, err := cluster.Nodes[0].Placement(t.Context(), c.room)
	if err != nil {
		t.Fatal(err)
	}
	c.url = cluster.Node(placement.Owner).URL // not the public URL, which the page may not use
	// A participant's random budget key selects its node.
	b, serving := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), ""
	for {
		c.enter(b)
		c.WaitFor(`window.__probe.posts > 2 && window.sluice.call.camera.answer && [...window.sluice.call.players.values()].some((p) => p.answer)`, harness.JoinLimit)
		c.Eval(`window.__probe.session.match(/\/s\/([^.]+)/)[1]`, &serving)
		if serving != placement.Owner {
			break
		}
		c.Click("leave")
		c.Close()
	}
	c.waitForTiles(tilesPerPage)
	t.Logf("received %.0f %% of the speech", 100*c.speak(13, func() { c.waitForSpeaker(13) }))

	// The tiles and the spare sessions of the second page all have to move.
	c.Click("page-next")
	c.waitForTiles(3)
	harness.CallAPI(t, "POST", c.url+"/v1/nodes/"+serving+"/drain", map[string]any{"deadline": "300s"}, http.StatusAccepted, nil)
	c.WaitFor(`window.sluice.call.receiver.connections.every(({facts}) => facts.moves.length > 0)`, 2*harness.JoinLimit)
	gatewaytest.Eventually(t, "the drained node has no viewers", func() bool {
		count, err := cluster.Node(serving).Metric(t.Context(), "sluice_sessions", "viewer")
		return err == nil && count == 0
	})
	c.waitForTiles(3)
	c.waitForMoving(3)
	c.Click("page-first")
	c.waitForTiles(tilesPerPage)
	c.speak(12, func() { c.waitForSpeaker(12) })
	harness.CheckNoPageErrors(t, c.Page)
}

// checkHiddenTab checks that a hidden tab gets audio but no video, and that its video
// comes back.
func checkHiddenTab(c *largeCall, speaker, tiles int) {
	c.t.Helper()
	c.setHidden(true)
	c.waitForMoving(0)
	c.speak(speaker, func() {})
	c.setHidden(false)
	c.waitForMoving(tiles)
	c.waitForTiles(tiles)
}
