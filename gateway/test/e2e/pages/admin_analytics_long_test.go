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
	"github.com/sluicemedia/sluice/gateway/internal/analytics/analyticstest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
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

// chartTotal returns the sum of a bar chart's values.
func (p adminPage) chartTotal(title string) (sum int64) {
	for _, value := range p.chartValues(title, title) {
		sum += int64(value)
	}
	return sum
}

// checkChartTotal compares the sum of a bar chart's values with want.
func (p adminPage) checkChartTotal(title string, want int64) {
	p.t.Helper()
	if got := p.chartTotal(title); got != want {
		p.t.Errorf("the chart %q adds up to %d, want %d", title, got, want)
	}
}

// disturbViewer breaks, narrows and restores the link of a viewer of the room "demo". It returns
// the freezes that the browser counted at the break, once the page has reported them.
func disturbViewer(t *testing.T, node string, viewer harness.Page, link *gatewaytest.UDPRelay) int64 {
	t.Helper()
	viewer.Run(`((send) => {
		window.fetch = (url, init) => {
			if (String(init?.body).includes('"freezes"')) window.freezes = JSON.parse(init.body).freezes;
			return send(url, init);
		};
	})(window.fetch)`, nil)
	viewer.Until(`window.freezes >= 0`)
	count := harness.Inbound("video", "freezeCount") + " + " + harness.Inbound("video", "pauseCount")
	before := viewer.Number(count)
	link.Downlink(gatewaytest.Impairment{Down: true})
	harness.Pause(t, 2*time.Second) // the length of the break
	link.Downlink(gatewaytest.Narrow(500))
	viewer.Until(fmt.Sprintf(`%s > %v && q('#video').videoWidth < %d`, count, before, harness.HighLayer))
	frozen := int64(viewer.Number(count))

	link.Downlink(gatewaytest.Impairment{Loss: 0.15, Rate: 500_000})
	testwait.Within(t, harness.UIHangGuard, "a session has a poor link", func() bool {
		return strings.Contains(harness.FetchText(t, node+"/v1/rooms/demo/sessions"), `"poor-link"`)
	})
	link.Downlink(gatewaytest.Narrow(0))
	viewer.WaitWidth(harness.HighLayer)
	viewer.Until(fmt.Sprintf(`window.freezes >= %d`, frozen))
	return frozen
}

// TestE2EAnalyticsCharts is a real run: two browsers watch a simulcast publication, one of
// them over a link that breaks and narrows. Its layer changes and freezes must reach the
// charts.
func TestE2EAnalyticsCharts(t *testing.T) {
	const phone = "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Mobile Safari/537.36"
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}})
	var encoders []*gatewaytest.Encoder
	for width, kbps := range map[int]int{harness.LowLayer: 100, harness.HighLayer: 900} {
		encoders = append(encoders, gatewaytest.NewEncoder(fmt.Sprint(width), harness.SteadyVideo(t, width, kbps)))
	}
	publisher := gatewaytest.PublishClips(t, node.URL+"/whip/demo", gatewaytest.Way{}, gatewaytest.Senders(encoders, recordingtest.Tone(t))...)
	harness.AwaitRoom(t, node, "demo")
	link := gatewaytest.NewUDPRelay(t, node.Media, 1, nil, nil)
	watch := func(b *gatewaytest.Browser, o gatewaytest.PageOptions) harness.Page {
		p := harness.Page{Page: b.Open(node.URL+"/play/demo?fit=0", o)}
		p.Resize(400, 300) // pages are drawn in software
		return p
	}
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	good := watch(browser, gatewaytest.PageOptions{Light: true})
	good.Until(harness.IsPlaying)
	// The bad link's viewer is a phone, so that the summary by device tells the two apart.
	bad := watch(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{UserAgent: phone}), gatewaytest.PageOptions{Light: true, Via: link})
	bad.WaitWidth(harness.HighLayer)
	bad.Until(harness.Inbound("video", "framesDecoded") + " > 60")
	harness.Pause(t, 2*time.Second) // those frames may be the cache in fast motion, and the audience is counted at whole seconds
	good.Visit("about:blank")       // before a busy machine can make it change its layer
	frozen := disturbViewer(t, node.URL, bad, link)
	bad.Visit("about:blank")
	publisher.Close()

	p := adminPage{harness.Page{Page: browser.Open(node.URL+"/admin?view=analytics&room=demo&by=device", gatewaytest.PageOptions{})}, t}
	p.waitFigure("Viewer sessions", "2")
	var summary rollup.Summary
	devices := make(map[string]rollup.Metrics)
	defer func() { t.Logf("the browser counted %d freezes; by device: %+v", frozen, devices) }()
	testwait.Within(t, harness.UIHangGuard, "the phone's freezes, 2 layer changes and poor link are in the summary and the charts", func() bool {
		harness.CallAPI(t, "GET", node.URL+"/v1/analytics/summary?room=demo&by=device", nil, http.StatusOK, &summary)
		for _, item := range summary.Items {
			devices[item.Key] = item.Metrics
		}
		weak := devices["phone"]
		return weak.Freezes >= frozen && weak.LayerChanges >= 2 && weak.TroubleCauses["poor-link"] > 0 &&
			p.chartTotal("Freezes") == summary.Totals.Freezes && p.chartTotal("Layer changes") == summary.Totals.LayerChanges
	})
	if total := summary.Totals; total.PublisherSessions != 1 || total.ViewerSessions != 2 || total.PeakViewers != 2 || total.StartMS.Count != 2 {
		t.Errorf("got the totals %+v, want 1 publisher and 2 simultaneous viewers with start times", total)
	}
	if desktop := devices["desktop"]; desktop.ViewerSessions != 1 || desktop.LayerChanges >= devices["phone"].LayerChanges {
		t.Error("want one session on the desktop, with fewer layer changes than the phone")
	}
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
	p.WaitText("#ask-title", "This token does not administer the room “other”.")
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
