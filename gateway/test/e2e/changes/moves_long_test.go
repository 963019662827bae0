//go:build e2e && long && linux

package changes_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// TestE2EPublisherMoves checks that a publishing page opens its next session before it
// closes the current one, so that a viewer's video continues.
func TestE2EPublisherMoves(t *testing.T) { movePublisher(t) }

// movePublisher returns the viewer's longest pause.
func movePublisher(t *testing.T) (pause time.Duration) {
	t.Helper()
	n := fixture.Start(t)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := b.Open(n.URL()+"/publish/demo?auto=1&codec=vp8", gatewaytest.PageOptions{})
	publisher.Resize(480, 400)
	publisher.WaitFor("window.sluice.session.state === 'connected'", harness.JoinLimit)
	p := openPlayer(t, b, n)
	for i := range 3 {
		if _, err := n.Reconnect(n.SessionOf(t, "publisher"), ""); err != nil {
			t.Fatal(err)
		}
		publisher.WaitFor(fmt.Sprintf("window.sluice.session.moves.length > %d", i), harness.JoinLimit)
		p.awaitFrames(20)
	}
	var attempts int
	p.Eval("window.sluice.session.attempts", &attempts)
	if attempts != 1 {
		t.Errorf("the viewer had %d sessions, want 1", attempts)
	}
	list := p.framesSince(0)
	for i := 1; i < len(list); i++ {
		pause = max(pause, time.Duration(list[i].At-list[i-1].At)*time.Millisecond)
	}
	return pause
}
