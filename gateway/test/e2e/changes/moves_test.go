//go:build e2e && linux

package changes_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// presentedFrame is a frame that a page displayed.
type presentedFrame struct {
	At        int // milliseconds
	Presented int // frames presented by its video element so far
}

// playerPage is a player that is the only viewer on its node.
type playerPage struct {
	*gatewaytest.Page
	t     *testing.T
	node  fixture.Node
	moves int
}

func encodeFilm(t *testing.T) gatewaytest.Film {
	t.Helper()
	video, audio := harness.EncodeMedia(t)
	return gatewaytest.Film{Video: video, Audio: audio}
}

// playFilm publishes a film on a new node, and plays it.
func playFilm(t *testing.T, b *gatewaytest.Browser, film gatewaytest.Film) *playerPage {
	t.Helper()
	n := fixture.Start(t)
	gatewaytest.PublishFilm(t, n.URL()+"/whip/demo", film)
	return openPlayer(t, b, n)
}

func openPlayer(t *testing.T, b *gatewaytest.Browser, n fixture.Node) *playerPage {
	t.Helper()
	p := &playerPage{Page: b.Open(n.URL()+"/play/demo", gatewaytest.PageOptions{}), t: t, node: n}
	p.Resize(480, 400) // pages are drawn in software
	p.WaitFrames(60, harness.JoinLimit)
	return p
}

// move sends the page a reconnect event, and waits until it shows its new session.
func (p *playerPage) move() {
	p.t.Helper()
	if _, err := p.node.Reconnect(p.node.SessionOf(p.t, "viewer"), ""); err != nil {
		p.t.Fatal(err)
	}
	p.moves++
	p.WaitFor(fmt.Sprintf("window.sluice.session.moves.length >= %d && document.querySelectorAll('.cover').length === 0", p.moves), harness.JoinLimit)
	p.awaitFrames(5)
}

// now returns the time of the page's newest frame, on the page's clock.
func (p *playerPage) now() (ms int) {
	p.Eval("window.sluice.session.frames.at(-1).at", &ms)
	return ms
}

// awaitFrames waits until the page has shown n more frames.
func (p *playerPage) awaitFrames(n int) {
	p.WaitFor(fmt.Sprintf("window.sluice.session.frames.filter(({at}) => at > %d).length >= %d", p.now(), n), harness.JoinLimit)
}

// framesSince returns the frames shown since a result of now.
func (p *playerPage) framesSince(ms int) (list []presentedFrame) {
	p.Eval(fmt.Sprintf("window.sluice.session.frames.filter(({at}) => at >= %d)", ms), &list)
	return list
}

// TestE2EPageMoves sends a page reconnect events. It must open each new session while the old
// one still plays.
func TestE2EPageMoves(t *testing.T) {
	film := encodeFilm(t)
	p := playFilm(t, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), film)
	for range 3 {
		p.move()
	}
	p.Screenshot("moved")
	var facts struct {
		Attempts int
		Moves    []struct{ Lost bool }
	}
	p.Eval("window.sluice.session", &facts)
	if facts.Attempts != 1+p.moves || slices.Contains(facts.Moves, struct{ Lost bool }{true}) {
		t.Errorf("got %+v, want %d moves and no lost session", facts, p.moves)
	}
	harness.CheckNoPageErrors(t, p.Page)
}
