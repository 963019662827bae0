//go:build e2e && linux

package pages_test

import (
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

// withHistory gives a node roll-ups of past events.
func withHistory(t *testing.T, events iter.Seq[schema.Event]) func(*gateway.Config) {
	t.Helper()
	dir := t.TempDir()
	store, err := rollup.Open(rollup.Config{Path: filepath.Join(dir, "analytics.db")})
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Load(events); err != nil {
		t.Fatal(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	return func(c *gateway.Config) { c.Data = dir }
}

// droppedViewers returns the events of n viewers that watch for one minute, freeze once
// and lose their connection.
func droppedViewers(room string, start time.Time, n int) (events []schema.Event) {
	for range n {
		started := schema.Event{Type: schema.SessionStarted, Time: start, Node: "a", Room: room, Role: schema.Viewer, Client: hostileText, Country: "DE"}
		usage, summary := started, started
		usage.Type, usage.Time, usage.DurationMS = schema.SessionUsage, start.Add(time.Minute), 60_000
		usage.PlayedMS, usage.Freezes, usage.FreezeMS = 60_000, 1, 3000
		summary.Type, summary.Time, summary.Dropped, summary.Cause = schema.SessionSummary, usage.Time, true, "consent-lost"
		events = append(events, started, usage, summary)
	}
	return events
}

// waitFigure waits until a headline figure of the Analytics view has a value.
func (p adminPage) waitFigure(name, want string) {
	p.Until(fmt.Sprintf(`!q('#report').ariaBusy && [...q('#analytics-figures').children].some((f) => f.checkVisibility() &&
		f.children[0].innerText === %q && f.children[1].innerText === %q)`, name, want))
}

// downloadText clicks a button and returns the file that the page offers.
func (p adminPage) downloadText(button string) (text string) {
	p.Run(fmt.Sprintf(`new Promise((resolve) => {
		URL.createObjectURL = (blob) => (resolve(blob.text()), '#');
		HTMLAnchorElement.prototype.click = () => delete HTMLAnchorElement.prototype.click; // saves no file
		q(%q).click();
	})`, button), &text)
	return text
}

// twoStreams returns the history of a room that no longer exists: 5 viewers 30 hours
// before last, and 3 at last. Another room has 1 viewer.
func twoStreams(last time.Time) iter.Seq[schema.Event] {
	return slices.Values(slices.Concat(droppedViewers("team1", last.Add(-30*time.Hour), 5), droppedViewers("team1", last, 3), droppedViewers("other", last, 1)))
}

// TestE2EAdminAnalytics reads the overview, and follows its link to the report of a room.
func TestE2EAdminAnalytics(t *testing.T) {
	now := time.Now().UTC()
	evening := now.Truncate(24 * time.Hour).Add(-28 * time.Hour)
	history := slices.Concat(droppedViewers("rare", evening.AddDate(0, 0, -12), 5), droppedViewers("rare", evening, 2))
	n := startAdminNode(t, withHistory(t, slices.Values(slices.AppendSeq(history, twoStreams(now.Truncate(time.Minute).Add(-3*time.Hour))))))
	p := openAdmin(t, n.URL()+"/admin?view=analytics#token=owner-key")
	p.waitFigure("Viewer sessions", "4")
	p.waitFigure("Freeze ratio", "5 %")
	p.WaitText("#analytics-range", "per minute") // the default range fits the data
	p.WaitText("[data-field=drop_causes]", "Nothing was received from the client for 30 seconds.")
	p.WaitText("[data-field=drop_causes]", "Viewers: Check the network")

	p.NavigateBy(`q('#breakdown-rows a').click()`)
	p.WaitText("#analytics-title", "Report of team1")
	p.waitFigure("Viewer sessions", "3")
	p.WaitText("#analytics-range", "per minute")
	p.WaitText("#breakdown-rows", hostileText)
	p.Until(`q('.plot').ariaValueMax === '3'`) // the minute watched, that of the drops, and one on each side
	p.Run(`q('.plot').dispatchEvent(new KeyboardEvent('keydown', {key: 'Home'})), q('.plot').dispatchEvent(new KeyboardEvent('keydown', {key: 'ArrowRight'}))`, nil)
	p.Until(`q('.plot').ariaValueText.includes('Peak viewers: 3') && q('.tip').checkVisibility()`)

	p.set("#range", "7d")
	p.waitFigure("Viewer sessions", "8")
	p.set("#range", "1h")
	p.WaitText("#analytics-message", "team1 had no sessions in this time range.")

	// The range begins where only days are kept, and ends where minutes are.
	p.Run(`history.pushState(null, '', '?view=analytics&room=rare&range=30d')`, nil)
	p.waitFigure("Viewer sessions", "7")
	p.checkClean()
}
