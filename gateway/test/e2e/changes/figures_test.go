//go:build e2e && long && bench && linux

package changes_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// cutFreeze is the longest freeze allowed during a cut.
const cutFreeze = 200 * time.Millisecond

func TestE2ECutsFigures(t *testing.T) {
	const cuts = 40
	got := cutBetweenFilms(t, cuts)
	realtime.AtMost(t, "longest freeze in a cut", got.freeze, cutFreeze)
	realtime.AtMost(t, "freezes that the browser counts", got.freezes, 0)
	// Dropped frames arrived too late, which a busy machine causes occasionally and a bad cut every time.
	realtime.AtMost(t, "dropped frames", got.dropped, cuts/10)
}

func TestE2ECutsBetweenBrowsersFigures(t *testing.T) {
	realtime.AtMost(t, "freeze in the median cut between browsers", cutBetweenBrowsers(t, 11), cutFreeze)
}

func TestE2EPageMovesFigures(t *testing.T) {
	film := encodeFilm(t)
	p := playFilm(t, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), film)
	for range 10 {
		p.move()
	}
	var missed int
	p.Eval("window.sluice.session.moves.reduce((sum, move) => sum + move.missed, 0)", &missed)
	realtime.AtMost(t, "frames that a page skips in ten moves", missed, 0)
}

func TestE2EPublisherMovesFigures(t *testing.T) {
	realtime.AtMost(t, "longest pause of a viewer while a publishing page moves", movePublisher(t), time.Second)
}

func TestE2ECodecSwitchFigures(t *testing.T) {
	const frames = 36 // 80 % of those sent in 1.5 s
	realtime.AtLeast(t, "lowest share of the frames that is decoded in a change of codec", switchCodecs(t, frames), 0.8)
}
