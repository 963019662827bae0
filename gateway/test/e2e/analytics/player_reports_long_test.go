//go:build e2e && long && linux

package analytics_test

import (
	"encoding/json"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// recordReports makes a page keep its later reports in window.reports.
const recordReports = `void ((real) => {
	window.reports = [];
	window.fetch = (url, init) => (/\/stats(\?|$)/.test(url) && reports.push(JSON.parse(init.body)), real(url, init));
})(window.fetch)`

// nextReport waits for a page's next report, and returns one of its fields.
func nextReport(p *gatewaytest.Page, field string) (value float64) {
	p.Eval(`void (window.reported = reports.length)`, nil)
	p.WaitFor(`reports.length > reported`, harness.UIHangGuard)
	p.Eval(`reports.at(-1).`+field, &value)
	return value
}

// intendedGap is how long the tests interrupt video on purpose.
const intendedGap = 4 * time.Second

// frozenDuring returns the time of the freezes that a page reports while interrupt stops its
// video for intendedGap. They must not include that gap.
func frozenDuring(t *testing.T, machine *realtime.Machine, p *gatewaytest.Page, what string, interrupt func()) time.Duration {
	t.Helper()
	var before float64
	p.WaitFor(`reports.length > 0`, harness.UIHangGuard)
	p.Eval(`reports.at(-1).freeze_ms`, &before)
	interrupt()
	// The page samples its video once a second, and a gap counts when it has ended.
	p.Eval(`await new Promise((resolve) => setTimeout(resolve, 2000))`, nil)
	frozen := time.Duration(nextReport(p, "freeze_ms")-before) * time.Millisecond
	if frozen >= intendedGap-time.Second { // one sample less
		machine.Errorf("got %v of freezes during %s of %v, want it not to count", frozen, what, intendedGap)
	}
	return frozen
}

// startReportingViewer starts a show, and returns when a page has reported its first frame.
func startReportingViewer(t *testing.T) (harness.HLSShow, *gatewaytest.FFmpeg, *gatewaytest.UDPRelay, harness.Page) {
	t.Helper()
	s := harness.StartHLSShow(t, `"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	publisher := s.Publish("main", gatewaytest.FFmpegOptions{})
	link := gatewaytest.NewUDPRelay(t, s.Node.Media, 1, nil, nil)
	p := s.Watch("/embed/show", gatewaytest.PageOptions{Via: link})
	p.Until(harness.IsPlaying)
	p.Eval(recordReports, nil)
	s.Summary().Await(t, "webrtc", "the first frame", func(f harness.ReportedFigures) bool { return f.Start.Count == 1 && f.Start.P50 > 0 })
	return s, publisher, link, p
}

// interruptShow mutes the publisher and then replaces it. It returns the larger result of frozenDuring.
func interruptShow(t *testing.T, s harness.HLSShow, publisher *gatewaytest.FFmpeg, p harness.Page) time.Duration {
	t.Helper()
	machine := realtime.Watch(t)
	muted := frozenDuring(t, machine, p.Page, "a mute", func() {
		s.Call("PATCH", "/v1/rooms/show/publications/main", `{"muted":{"video":true}}`)
		harness.Pause(t, intendedGap+2*time.Second) // browsers count over 5 s as a pause, not as a freeze
		s.Call("PATCH", "/v1/rooms/show/publications/main", `{"muted":{"video":false}}`)
	})
	waiting := frozenDuring(t, machine, p.Page, "a wait for the publisher", func() {
		_ = publisher.Stop() // ffmpeg reports the signal
		harness.Pause(t, intendedGap)
		s.Publish("main", gatewaytest.FFmpegOptions{})
		p.Until(harness.IsPlaying)
	})
	return max(muted, waiting)
}

func TestE2EPlayerReportsWHEP(t *testing.T) {
	t.Parallel()
	s, publisher, link, p := startReportingViewer(t)
	interruptShow(t, s, publisher, p)

	var before int
	p.Eval(`reports.at(-1).freezes`, &before)
	link.Down.Set(gatewaytest.Impairment{Down: true})
	harness.Pause(t, 1500*time.Millisecond)
	link.Down.Set(gatewaytest.Impairment{})
	s.Summary().Await(t, "webrtc", "the freeze", func(f harness.ReportedFigures) bool { return f.Freezes > before && f.FreezeRatio > 0 })
	harness.CheckNoPageErrors(t, p.Page)

	// Only the final report can carry this freeze.
	before = int(nextReport(p.Page, "freezes"))
	link.Down.Set(gatewaytest.Impairment{Down: true})
	p.Eval(`await new Promise((resolve) => setTimeout(resolve, 3500))`, nil)
	p.CloseTab()
	s.Summary().Await(t, "webrtc", "the final report", func(f harness.ReportedFigures) bool { return f.Freezes > before })
}

// hlsPlayers has the expression that makes a page choose each player.
var hlsPlayers = map[string]string{"hls.js": "", "native": "delete window.MediaSource, delete window.ManagedMediaSource,"}

func TestE2EPlayerReportsHLS(t *testing.T) {
	t.Parallel()
	for name := range hlsPlayers {
		t.Run(name, func(t *testing.T) { reportHLS(t, name) })
	}
}

// reportHLS plays HLS with a freeze. It returns by how much the time in the summary exceeds the
// time that the test has watched.
func reportHLS(t *testing.T, player string) (excess time.Duration) {
	t.Helper()
	s := harness.StartHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{})
	gatewaytest.Eventually(t, "the stream has its first part", func() bool { // a request for it gets 503 after three target durations
		return fixture.Fetch(t, "GET", s.URL+"/hls/show/index.m3u8", "Authorization", "Bearer watch-key").StatusCode == http.StatusOK
	})
	s.AwaitSegments()
	p := s.Watch("/embed/show?mode=hls&autoplay=0&stats=1#token=watch-key", gatewaytest.PageOptions{})
	p.Until(`Boolean(window.sluice)`)
	p.Run(hlsPlayers[player]+recordReports, nil)
	clicked := time.Now()
	p.Click("#resume")
	p.Until(harness.PlaysHLS)
	playing := time.Now()
	p.WaitText("#stats", "HLS ("+player+")")
	s.Summary().Await(t, "hls", "the start", func(f harness.ReportedFigures) bool { return f.ViewerSessions == 1 && f.Start.Count == 1 })

	if err := s.Node.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	p.Until(`q('#video').readyState < 3`)
	harness.Pause(t, 2500*time.Millisecond)
	if err := s.Node.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	s.Summary().Await(t, "hls", "the freeze", func(f harness.ReportedFigures) bool { return f.Freezes > 0 && f.FreezeRatio > 0 })
	harness.CheckNoPageErrors(t, p.Page)

	// Only the final report can carry the time after this one.
	reported := time.Duration(nextReport(p.Page, "played_ms")) * time.Millisecond
	harness.Pause(t, 3*time.Second)
	watched := time.Since(playing)
	p.CloseTab()
	f := s.Summary().Await(t, "hls", "the final report", func(f harness.ReportedFigures) bool { return f.Minutes > (reported + time.Second).Minutes() })
	if open := time.Since(clicked); f.ViewerSessions != 1 || f.Minutes > open.Minutes() {
		t.Errorf("got %+v, want one session of at most %v", f, open)
	}
	return time.Duration(f.Minutes*float64(time.Minute)) - watched
}

func TestE2EPlayerReportsDirectCall(t *testing.T) {
	t.Parallel()
	reportDirectCall(t)
}

// reportDirectCall runs a direct call that ends on the gateway. It returns the result of
// frozenDuring for a pause of a camera, and the share of the test's time that counts as direct.
func reportDirectCall(t *testing.T) (frozen time.Duration, directShare float64) {
	t.Helper()
	start := time.Now()
	c, _, guests := harness.StartLocalDirectCall(t)
	machine := realtime.Watch(t)
	ann, bob := guests[0], guests[1]
	for _, g := range guests {
		g.Eval(recordReports, nil)
	}
	c.Summary().Await(t, "direct", "both sessions", func(f harness.ReportedFigures) bool { return f.ViewerSessions == 2 && f.Minutes > 0 })
	frozen = frozenDuring(t, machine, bob.Page, "a pause of the camera", func() {
		ann.Click("switch-camera")
		harness.Pause(t, intendedGap)
		ann.Click("switch-camera")
	})

	c.Request("PATCH", "/v1/rooms/duo", `{"direct":"off"}`, nil)
	c.AwaitGateway("off", guests...)
	bob.WaitFor(`reports.some((r) => r.final && r.publication === 'ann' && r.width > 0)`, harness.JoinLimit)
	var played time.Duration
	for _, g := range guests {
		var ms int
		g.WaitFor(`reports.some((r) => r.final)`, harness.JoinLimit)
		g.Eval(`reports.find((r) => r.final).played_ms`, &ms)
		played += time.Duration(ms) * time.Millisecond
		harness.CheckNoPageErrors(t, g.Page)
		g.CloseTab()
	}
	watched := 2 * time.Since(start).Minutes()
	harness.Pause(t, 10*time.Second) // until every ended session shows, so that none is missing from the sum
	// A node does not count all of the time before a session's first report.
	direct := c.Summary().Await(t, "direct", "the final reports", func(f harness.ReportedFigures) bool { return f.Minutes > played.Minutes()/2 })
	gateway := c.Summary().Await(t, "webrtc", "gateway", func(harness.ReportedFigures) bool { return true })
	if direct.ViewerSessions != 2 || direct.Minutes+gateway.Minutes > watched {
		t.Errorf("got %+v and %+v, want two direct sessions, and at most %.2f minutes together", direct, gateway, watched)
	}
	return frozen, direct.Minutes / watched
}

func TestE2EPlayerReportsInFirefox(t *testing.T) {
	t.Parallel()
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	d.PublishLongGOP(t, "demo")
	p := d.Firefox.Open(d.Node.URL+"/play/demo?muted=1", gatewaytest.PageOptions{})
	get := harness.SummaryReader(func(path string) string {
		var body json.RawMessage
		d.Get(t, d.Node.URL+path, &body)
		return string(body)
	})
	get.Await(t, "webrtc", "the first frame", func(f harness.ReportedFigures) bool { return f.Start.Count == 1 })
	p.Eval(recordReports, nil)
	if err := d.Node.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	harness.Pause(t, 600*time.Millisecond)
	if err := d.Node.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	p.WaitFor(`reports.some((r) => r.freeze_ms > 400 && r.width === 320 && r.device === 'desktop')`, harness.UIHangGuard)
	get.Await(t, "webrtc", "the freeze", func(f harness.ReportedFigures) bool { return f.Freezes > 0 })
}
