//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"maps"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const (
	tilesPerPage = 11 // of other participants, in a desktop window
	// maxConnections counts the tiles, the speaker sessions and the user's camera.
	maxConnections = tilesPerPage + 4 + 1
)

// A call of three pages follows its speakers, and reuses its connections.
func TestE2ELargeCall(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--adapt", "off"}})
	c := newLargeCall(t, node.URL, encodeTalks(t, slowTalk), 2*tilesPerPage+2)
	c.enter(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}))
	c.waitForTiles(tilesPerPage)
	c.waitForMoving(tilesPerPage)
	for _, i := range []int{23, 3, 15} {
		takeTurn(c, i, 0)
	}
	checkPaging(c, 3)
	checkConnections(c)
}

// takeTurn lets a talker speak for at least the given time, and checks that it is heard and
// shown, and that no other tile moves. It returns the fraction of the speech that was received.
func takeTurn(c *largeCall, i int, length time.Duration) float64 {
	c.t.Helper()
	positions := c.positions()
	heard := c.speak(i, func() {
		end := time.Now().Add(length)
		c.waitForSpeaker(i)
		time.Sleep(time.Until(end))
	})
	now := c.positions()
	maps.DeleteFunc(now, func(name, position string) bool { return positions[name] == position })
	delete(now, talkerName(i))
	if len(now) > 0 {
		c.t.Errorf("these tiles moved when %s spoke: %v", talkerName(i), now)
	}
	return heard
}

// checkConnections checks that the page has needed no more connections than for one page of tiles.
func checkConnections(c *largeCall) {
	c.t.Helper()
	if r := c.received(); r.Created > maxConnections {
		c.t.Errorf("%d connections were created, want at most %d", r.Created, maxConnections)
	}
	harness.CheckNoPageErrors(c.t, c.Page)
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
	c := newLargeCall(t, node.URL, encodeTalks(t, slowTalk), 1)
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
	c := newLargeCall(t, cluster.Balancer.URL, encodeTalks(t, slowTalk), 14)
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
