//go:build e2e && long && linux

package analytics_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// recordReports makes a page keep its later reports in window.reports.
const recordReports = `void ((real) => {
	window.reports = [];
	window.fetch = (url, init) => (/\/stats(\?|$)/.test(url) && reports.push(JSON.parse(init.body)), real(url, init));
})(window.fetch)`

// checkNoLongFreeze waits for a page's next report. A busy machine may cause short freezes.
func checkNoLongFreeze(t *testing.T, p *gatewaytest.Page, during string, action func()) {
	t.Helper()
	frozen := func() (ms float64) {
		p.Eval(`void (reports.length = 0)`, nil)
		p.WaitFor(`reports.length > 0`, time.Minute)
		p.Eval(`reports.at(-1).freeze_ms`, &ms)
		return ms
	}
	before := frozen()
	action()
	harness.Pause(t, 3*time.Second)
	if ms := frozen() - before; ms >= 2000 {
		t.Errorf("got %v ms of freezes during %s, want none", ms, during)
	}
}

func TestE2EPlayerReportsWHEP(t *testing.T) {
	s := harness.StartHLSShow(t, `"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	publisher := s.Publish("main", gatewaytest.FFmpegOptions{})
	link := gatewaytest.NewUDPRelay(t, s.Node.Media, 1, nil, nil)
	p := s.Watch("/embed/show", gatewaytest.PageOptions{Via: link})
	p.Until(harness.IsPlaying)
	p.Eval(recordReports, nil)
	s.Summary().Await(t, "webrtc", "the first frame", func(f harness.ReportedFigures) bool { return f.Start.Count == 1 && f.Start.P50 > 0 })

	checkNoLongFreeze(t, p.Page, "a mute", func() {
		s.Call("PATCH", "/v1/rooms/show/publications/main", `{"muted":{"video":true}}`)
		harness.Pause(t, 6*time.Second)
		s.Call("PATCH", "/v1/rooms/show/publications/main", `{"muted":{"video":false}}`)
	})
	checkNoLongFreeze(t, p.Page, "a wait for the publisher", func() {
		_ = publisher.Stop() // ffmpeg reports the signal
		harness.Pause(t, 4*time.Second)
		s.Publish("main", gatewaytest.FFmpegOptions{})
		p.Until(harness.IsPlaying)
	})

	var before int
	p.Eval(`reports.at(-1).freezes`, &before)
	link.Down.Set(gatewaytest.Impairment{Down: true})
	start := time.Now()
	harness.Pause(t, 1500*time.Millisecond)
	link.Down.Set(gatewaytest.Impairment{})
	s.Summary().Await(t, "webrtc", "the freeze", func(f harness.ReportedFigures) bool { return f.Freezes > before && f.FreezeRatio > 0 })
	t.Logf("the freeze is in the summary %v after it began", time.Since(start).Round(100*time.Millisecond))
	harness.CheckNoPageErrors(t, p.Page)

	// Only the final report can carry this freeze.
	p.Eval(`void (reports.length = 0)`, nil)
	p.Until(`reports.length > 0`)
	p.Eval(`reports.at(-1).freezes`, &before)
	link.Down.Set(gatewaytest.Impairment{Down: true})
	harness.Pause(t, 3500*time.Millisecond)
	p.CloseTab()
	s.Summary().Await(t, "webrtc", "the final report", func(f harness.ReportedFigures) bool { return f.Freezes > before })
}

func TestE2EPlayerReportsHLS(t *testing.T) {
	for name, prelude := range map[string]string{"hls.js": "", "native": "delete window.MediaSource, delete window.ManagedMediaSource,"} {
		t.Run(name, func(t *testing.T) {
			s := harness.StartHLSShow(t, `"hls":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
			s.Publish("main", gatewaytest.FFmpegOptions{})
			s.AwaitSegments()
			p := s.Watch("/embed/show?mode=hls&autoplay=0&stats=1#token=watch-key", gatewaytest.PageOptions{})
			p.Until(`Boolean(window.sluice)`)
			p.Run(prelude+recordReports, nil)
			p.Click("#resume")
			p.Until(harness.PlaysHLS)
			start := time.Now()
			p.WaitText("#stats", "HLS ("+name+")")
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
			p.Eval(`void (reports.length = 0)`, nil)
			p.Until(`reports.length > 0`)
			harness.Pause(t, 3*time.Second)
			watched := time.Since(start)
			p.CloseTab()
			f := s.Summary().Await(t, "hls", "the final report", func(f harness.ReportedFigures) bool { return f.Minutes > (watched - 2*time.Second).Minutes() })
			if f.ViewerSessions != 1 || f.Minutes > (watched+3*time.Second).Minutes() {
				t.Errorf("got %+v, want one session of %v", f, watched)
			}
		})
	}
}

func TestE2EPlayerReportsDirectCall(t *testing.T) {
	start := time.Now()
	c, _, guests := harness.StartLocalDirectCall(t)
	ann, bob := guests[0], guests[1]
	bob.Eval(recordReports, nil)
	c.Summary().Await(t, "direct", "both sessions", func(f harness.ReportedFigures) bool { return f.ViewerSessions == 2 && f.Minutes > 0 })
	checkNoLongFreeze(t, bob.Page, "a pause of the camera", func() {
		ann.Click("switch-camera")
		harness.Pause(t, 4*time.Second)
		ann.Click("switch-camera")
	})

	c.Request("PATCH", "/v1/rooms/duo", `{"direct":"off"}`, nil)
	c.AwaitGateway("off", guests...)
	bob.WaitFor(`reports.some((r) => r.final && r.publication === 'ann' && r.width > 0)`, harness.JoinLimit)
	for _, g := range guests {
		harness.CheckNoPageErrors(t, g.Page)
		g.CloseTab()
	}
	watched := 2 * time.Since(start).Minutes()
	harness.Pause(t, 10*time.Second) // until every ended session shows
	all := func(harness.ReportedFigures) bool { return true }
	direct, gateway := c.Summary().Await(t, "direct", "direct", all), c.Summary().Await(t, "webrtc", "gateway", all)
	if sum := direct.Minutes + gateway.Minutes; direct.ViewerSessions != 2 || sum > watched || direct.Minutes < watched/3 {
		t.Errorf("got %+v and %+v, want at most %.2f minutes together, most of them direct", direct, gateway, watched)
	}
}

func TestE2EPlayerReportsInFirefox(t *testing.T) {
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
	p.WaitFor(`reports.some((r) => r.freeze_ms > 400 && r.width === 320 && r.device === 'desktop')`, time.Minute)
	get.Await(t, "webrtc", "the freeze", func(f harness.ReportedFigures) bool { return f.Freezes > 0 })
}

func TestE2EPlayerReportsThroughAnyNode(t *testing.T) {
	var nodes []*harness.DirectCall
	for _, n := range gatewaytest.StartNodes(t, 3) {
		nodes = append(nodes, &harness.DirectCall{T: t, Node: &gatewaytest.Binary{URL: n.URL()}, Client: http.DefaultClient})
	}
	nodes[0].Request("POST", "/v1/rooms", `{"name":"show","hls":true}`, nil)
	harness.Pause(t, time.Second)
	const players = 10
	for i, n := range nodes {
		for player := range players {
			n.Request("POST", "/v1/rooms/show/hls/stats", fmt.Sprintf(`{"player":"%016d","played_ms":%d,"freezes":%d,"final":%t}`, player, 600*i, i, i == 2), nil)
		}
	}
	f := nodes[1].Summary().Await(t, "hls", "all reports", func(f harness.ReportedFigures) bool { return f.Freezes >= 2*players })
	if f.ViewerSessions != players || f.Freezes != 2*players || f.Minutes != 0.2 {
		t.Errorf("got %+v, want %d sessions of 1.2 s with two freezes each", f, players)
	}
}
