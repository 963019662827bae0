//go:build e2e && long && linux

package calls_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// In a call of two browsers and three talkers, with adaptation, a participant who comes or goes
// does not disturb the video of the others.
func TestE2EMeetOfFive(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	c := newLargeCall(t, node.URL, encodeTalks(t, slowTalk), 0)
	c.enter(b)
	ann := c.Guest
	ann.WaitFor(`window.sluice.call?.camera?.state === 'connected'`, harness.JoinLimit)
	for talkers := 1; talkers <= 3; talkers++ {
		joined := time.Now()
		c.addTalkers(talkers)
		checkNewcomer(t, ann, talkers, joined)
	}

	eve := openLobby(t, b, node.URL+"/meet/"+c.room+"?"+harness.TinyCamera, "Eve")
	eve.Resize(640, 480)
	joined := time.Now()
	eve.Click("join")
	checkNewcomer(t, ann, 4, joined)
	harness.AwaitMovingPictures(eve, 4)
	harness.CheckNoPageErrors(t, eve.Page)

	eve.CloseTab()
	c.waitForTiles(3)
	c.waitForMoving(3)
	harness.CheckNoPageErrors(t, ann.Page)
}

// checkNewcomer waits for the video of all others, and checks that only one started after the join.
func checkNewcomer(t *testing.T, g *harness.Guest, others int, joined time.Time) {
	t.Helper()
	harness.AwaitMovingPictures(g, others)
	started := 0
	for _, picture := range g.Pictures() {
		if picture.Moving > float64(joined.UnixMicro())/1000 {
			started++
		}
	}
	if started != 1 {
		t.Errorf("%d of %d video streams started with the newcomer, want 1", started, others)
	}
}
