//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/analytics/analyticstest"
	"github.com/sluicemedia/sluice/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
)

// screenshotWhole checks that the page fits a phone and a desktop, and takes screenshots of
// its whole height.
func (p adminPage) screenshotWhole(name string) {
	for _, width := range []int64{360, 1100} {
		p.Resize(width, 600)
		p.Until(fmt.Sprintf(`innerWidth === %d && document.documentElement.scrollWidth <= innerWidth`, width))
		var height int64
		p.Run(`document.documentElement.scrollHeight`, &height)
		p.Resize(width, height)
		p.Run(`new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))`, nil)
		p.Screenshot(fmt.Sprint(name, "-", width))
	}
}

// chartValues steps through a chart with the keyboard, and returns a series' values as
// the page shows them.
func (p adminPage) chartValues(title, series string) (values []float64) {
	p.Run(fmt.Sprintf(`(() => {
		const plot = [...document.querySelectorAll('.plot')].find((plot) => plot.ariaLabel.startsWith(%q + ' over time'));
		const press = (key) => plot.dispatchEvent(new KeyboardEvent('keydown', {key}));
		const values = Array.from({length: Number(plot.ariaValueMax) + 1}, (_, i) => {
			press(i ? 'ArrowRight' : 'Home');
			return parseFloat(plot.ariaValueText.split(%q + ': ')[1].replaceAll(',', '')) || 0;
		});
		press('Escape');
		return values;
	})()`, title, series), &values)
	return values
}

// checkChartTotal compares the sum of a bar chart's values with want.
func (p adminPage) checkChartTotal(title string, want int64) {
	p.t.Helper()
	var got int64
	for _, value := range p.chartValues(title, title) {
		got += int64(value)
	}
	if got != want {
		p.t.Errorf("the chart %q adds up to %d, want %d", title, got, want)
	}
}

// TestE2EAnalyticsCharts is a real run: ffmpeg publishes, and two browsers watch, one of
// them over a link that narrows and breaks. Its layer changes and freezes must reach the
// charts.
func TestE2EAnalyticsCharts(t *testing.T) {
	const phone = "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Mobile Safari/537.36"
	file := harness.LadderFile(t, "640x360", 1200)
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--ffmpeg", gatewaytest.Tool(t, "ffmpeg")}})
	room := fixture.NewLadderRoom(t, http.DefaultClient, node.URL, "demo", "")
	link := gatewaytest.NewUDPRelay(t, node.Media, 1, nil, nil)
	harness.LadderPublish(t, file, room)
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	good := browser.Open(node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{})
	good.Resize(400, 300) // painting in software would take the CPU from the transcoder
	harness.LadderAwaitWidth(t, good, 640)
	// The bad link's viewer is a phone, so that the summary by device tells the two apart.
	bad := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{UserAgent: phone}).
		Open(node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{Via: link})
	bad.Resize(400, 300)
	harness.LadderAwaitWidth(t, bad, 640)
	for range 3 {
		harness.Pause(t, 10*time.Second)
		link.Downlink(gatewaytest.Impairment{Down: true})
		harness.Pause(t, 2*time.Second)
		link.Downlink(gatewaytest.Narrow(500))
		harness.LadderAwaitWidth(t, bad, 320)
		link.Downlink(gatewaytest.Impairment{Loss: 0.15, Rate: 500_000})
		harness.Pause(t, 15*time.Second)
		link.Downlink(gatewaytest.Narrow(5000))
		bad.Wait("the full size", 2*time.Minute, func(r gatewaytest.Report) bool { return r.In("video").FrameWidth == 640 })
	}
	frozen := int64(bad.Report().In("video").FreezeCount)
	harness.Pause(t, 3*time.Second) // the page reads that counter once a second
	harness.Page{Page: bad}.Visit("about:blank")
	harness.Page{Page: good}.Visit("about:blank")
	room.Send("DELETE", "/v1/rooms/demo", "")
	harness.Pause(t, 10*time.Second) // an ended session is in the summary by then

	var summary rollup.Summary
	harness.CallAPI(t, "GET", node.URL+"/v1/analytics/summary?room=demo&by=device", nil, http.StatusOK, &summary)
	devices := make(map[string]rollup.Metrics)
	for _, item := range summary.Items {
		devices[item.Key] = item.Metrics
		t.Logf("device %q: %d freezes, layer changes %v, trouble %v", item.Key, item.Freezes, item.LayerCauses, item.TroubleCauses)
	}
	total, weak, strong := summary.Totals, devices["phone"], devices["desktop"]
	if weak.Freezes < frozen {
		t.Errorf("got %d freezes for the phone, want the %d that its browser counted", weak.Freezes, frozen)
	}
	if total.PublisherSessions != 1 || total.ViewerSessions != 2 || total.PeakViewers != 2 || total.StartMS.Count != 2 {
		t.Errorf("got the totals %+v, want 1 publisher and 2 simultaneous viewers with start times", total)
	}
	if weak.Freezes < 3 || weak.LayerChanges < 6 || weak.TroubleCauses["poor-link"] == 0 || strong.LayerChanges >= weak.LayerChanges {
		t.Error("want at least 3 freezes, 6 layer changes and a poor link for the phone, and fewer changes for the desktop")
	}

	p := adminPage{harness.Page{Page: browser.Open(node.URL+"/admin?view=analytics&room=demo&by=device", gatewaytest.PageOptions{})}, t}
	p.waitFigure("Viewer sessions", "2")
	p.checkChartTotal("Freezes", total.Freezes)
	p.checkChartTotal("Layer changes", total.LayerChanges)
	if audience := p.chartValues("Audience", "Peak viewers"); audience[0] != 0 || slices.Max(audience) != 2 {
		t.Errorf("got the audience %v, want it to rise from 0 to 2", audience)
	}
	if slices.Max(p.chartValues("Freeze ratio", "Time frozen")) == 0 {
		t.Error("the freeze ratio is zero in every minute, want the phone's freezes")
	}
	p.WaitText("[data-field=trouble_causes]", "Packet loss is high")
	p.WaitText("[data-field=layer_causes]", "Network recovered")
	p.WaitText("#breakdown-rows", "phone")
	p.screenshotWhole("analytics-run")
	p.Run(`q('.plot').focus()`, nil)
	p.Type(kb.ArrowLeft + kb.ArrowLeft)
	p.WaitText(".tip", "Peak viewers")
	p.screenshotWhole("analytics-run-selected")
	p.checkClean()
}

// TestE2EAnalyticsWeek compares the page with the API on a generated week.
func TestE2EAnalyticsWeek(t *testing.T) {
	const week = 7 * 24 * time.Hour
	start := time.Now().UTC().Truncate(time.Hour).Add(-week + 2*time.Hour)
	n := startAdminNode(t, withHistory(t, analyticstest.Events(analyticstest.Config{Seed: 1, Start: start, Duration: week - 2*time.Hour, Sessions: 20_000, Rooms: 12})))
	p := openAdmin(t, n.URL()+"/admin?view=analytics&range=7d#token=owner-key")
	p.WaitText("#analytics-range", "per hour")
	totals, _ := p.call("GET", "/v1/analytics/summary?from=-7d", "")["totals"].(map[string]any)
	for title, field := range map[string]string{"Freezes": "freezes", "Layer changes": "layer_changes", "Drops": "drops"} {
		want, _ := totals[field].(float64)
		p.checkChartTotal(title, int64(want))
	}
	p.screenshotWhole("analytics-week")

	p.PreferColorScheme("dark")
	p.set("#breakdown-by", "country")
	p.WaitText("#breakdown-rows", "Germany")
	p.Drag(".plot", 0.5, 0.53)
	p.WaitText("#analytics-range", "per minute")
	p.Until(`q('#range').value === 'custom' && location.search.includes('from=')`)
	p.screenshotWhole("analytics-zoomed-dark")
	p.Run(`history.back()`, nil)
	p.WaitText("#analytics-range", "per hour")
	p.set("#range", "30d")
	p.WaitText("#analytics-range", "per UTC day")
	p.Run(`q('.plot').focus()`, nil)
	p.Type(kb.ArrowLeft)
	p.WaitText(".tip", "(UTC)")
	p.screenshotWhole("analytics-month-dark")
	p.checkClean()
}

// TestE2EAnalyticsControls covers a room's report, custom ranges, CSV files and a token
// for some rooms.
func TestE2EAnalyticsControls(t *testing.T) {
	last := time.Now().UTC().Truncate(time.Minute).Add(-3 * time.Hour)
	n := startAdminNode(t, withHistory(t, twoStreams(last)))
	p := openAdmin(t, n.URL()+"/admin#token=team-key")
	p.call("POST", "/v1/rooms", `{"name":"team1"}`)
	p.Click(".more-actions")
	p.WaitText(".admin-room .report", "Report")
	p.screenshotWhole("analytics-rooms")
	p.NavigateBy(`q('.admin-room .report').click()`)
	p.waitFigure("Viewer sessions", "3") // only the latest stream
	if csv := p.downloadText("#series-csv"); !strings.Contains(csv, "viewer_sessions") || !strings.Contains(csv, last.Format(time.RFC3339)) {
		t.Errorf("got the CSV file %q, want a row for %v", csv, last)
	}

	p.set("#range", "custom")
	p.set("#range-from", "2020-01-02T00:00")
	p.set("#range-to", "2020-01-01T00:00")
	p.Until(`q('#range-to').validationMessage === 'The end must be after the start.'`)
	p.set("#range-to", last.Local().Add(48*time.Hour).Format("2006-01-02T15:04"))
	p.Click("#range-form button")
	p.waitFigure("Viewer sessions", "8")
	p.NavigateBy(`q('#all-analytics').click()`)
	p.waitFigure("Viewer sessions", "8") // without the room that the token lacks
	if csv := p.downloadText("#breakdown-csv"); !strings.Contains(csv, "team1") || strings.Contains(csv, "other") {
		t.Errorf("got the CSV file %q, want only team1", csv)
	}

	p.Visit("?view=analytics&range=junk&by=junk&from=junk")
	p.waitFigure("Viewer sessions", "3")
	p.Visit("?view=analytics&room=team2")
	p.WaitText("#analytics-message", "No sessions of team2 are on record.")
	p.screenshotWhole("analytics-empty")
	p.Visit("?view=analytics&room=other")
	p.WaitText("#ask-title", "This token cannot list analytics.")
	p.set("#token", "owner-key")
	p.Click("#token-form button")
	p.waitFigure("Viewer sessions", "1")
	p.Visit("?view=analytics&room=" + hostileText)
	p.WaitText("#analytics-message", "This selection cannot be shown")
	p.checkClean()
}

// TestE2EAnalyticsStates covers a node without analytics, a new session that appears by
// itself, and a node that stops responding.
func TestE2EAnalyticsStates(t *testing.T) {
	off := startAdminNode(t, func(c *gateway.Config) { c.Analytics = "off" })
	p := openAdmin(t, off.URL()+"/admin?view=analytics#token=owner-key")
	p.WaitText("#analytics-message", "Analytics is off.")

	n := gatewaytest.Start(t)
	p.Visit(n.URL() + "/admin?view=analytics&range=1h")
	p.WaitText("#analytics-message", "There were no sessions in this time range.")
	gatewaytest.StartFFmpeg(t, n.URL()+"/whip/demo", gatewaytest.FFmpegOptions{})
	p.WaitText("#breakdown-rows", "demo")
	p.WaitText(".chart:nth-child(3)", "No player has reported this")
	p.screenshotWhole("analytics-no-viewers")

	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	p.WaitText("#outdated", "This view is not up to date.")
	p.WaitText("#breakdown-rows", "demo")
	p.set("#range", "7d")
	p.WaitText("#analytics-message", "The figures could not be loaded.")
	p.checkClean()
}

func TestE2EAnalyticsNamesUnreachableNodes(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})
	c.Nodes[2].Kill()
	p := openAdmin(t, c.Nodes[0].URL+"/admin?view=analytics")
	p.WaitText("#analytics-unreachable", "No response from "+c.Nodes[2].Name)
}
