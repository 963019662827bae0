//go:build e2e && long && linux

package rewind_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// setClipTime enters a time into a field of the clip panel.
func setClipTime(p harness.Page, field string, at time.Time) {
	p.Run(fmt.Sprintf(`Object.assign(q(%q), {value: new Date(%q).toTimeString().slice(0, 8)}).dispatchEvent(new Event('change'))`, field, rfc3339(at)), nil)
}

// checkClipFrames checks the first and the last frame of a page that has played a clip.
func checkClipFrames(t *testing.T, what string, p harness.Page, first, last int) {
	t.Helper()
	frames := p.Frames()
	checkFrame(t, "start of "+what, frames[0].Number, first)
	checkFrame(t, "end of "+what, frames[len(frames)-1].Number, last)
}

// checkClipHandles drags each end of the selection inwards, and then one past the other.
func checkClipHandles(t *testing.T, p harness.Page) {
	t.Helper()
	p.Until(`q('#selection').checkVisibility()`)
	for end, to := range map[string]float64{"from": 3, "to": -2} {
		p.Run(fmt.Sprintf(`void (window.entered = q('#clip-%s').value)`, end), nil)
		p.Drag("#selection-"+end, 0.5, to)
		p.Until(fmt.Sprintf(`q('#clip-%s').value !== entered && sluice.mode === 'webrtc'`, end))
	}
	p.Drag("#selection-from", 0.5, 18)
	p.WaitText("#clip-length", "0:01")
}

func TestE2ECutAClip(t *testing.T) {
	s := startShow(t, `"public":false`)
	s.publish(0)
	stored := s.awaitStored(1, 15*time.Second)
	from := stored.From.Add(8 * time.Second).Truncate(time.Second)
	to := from.Add(5 * time.Second)
	first, last := frameAt(stored, from), frameAt(stored, to)

	p := s.watch("/play/show#token=watch-key")
	p.Click("#open-clip")
	checkClipHandles(t, p)
	p.Run(`Object.assign(q('#clip-from'), {value: '25:00'}).dispatchEvent(new Event('change'))`, nil)
	p.WaitText("#clip-note", "Enter a time such as")
	setClipTime(p, "#clip-from", to)
	setClipTime(p, "#clip-to", from)
	p.WaitText("#clip-note", "The end must be after the start.")
	p.Run(`Object.assign(q('#clip-from'), {value: new Date(Date.now() - 36e5).toTimeString().slice(0, 8)}).dispatchEvent(new Event('input'))`, nil)
	p.Until(`!q('#clip-note').textContent.includes('must be after')`) // before the field loses the focus
	setClipTime(p, "#clip-from", to)
	setClipTime(p, "#clip-to", to.Add(11*time.Minute))
	p.WaitText("#clip-note", "limited to what is stored")
	// Too little is stored for a clip that is too long, so one request is made to ask for more.
	p.Run(`((real) => { window.fetch = (url, init) => {
		if (init?.method !== 'HEAD') return real(url, init);
		window.fetch = real;
		const longer = new URL(url);
		longer.searchParams.set('to', new Date(Date.now() + 11 * 60e3).toISOString());
		return real(longer, init);
	}; })(window.fetch)`, nil)
	p.Click("#clip-download")
	p.WaitText("#clip-note", "10 minutes")
	setClipTime(p, "#clip-from", from.Add(-16*time.Minute))
	setClipTime(p, "#clip-to", to)
	p.WaitText("#clip-note", "limited to what is stored")
	p.WaitText("#clip-length", fmt.Sprintf("0:%02d", to.Sub(stored.From).Round(time.Second)/time.Second))
	setClipTime(p, "#clip-from", from)
	p.WaitText("#clip-title", "0:05")
	p.Until(fmt.Sprintf(`q('#clip-note').textContent.includes('expires on ' + new Intl.DateTimeFormat(undefined, {dateStyle: 'medium', timeStyle: 'short'}).format(%d))`,
		from.Add(time.Hour).UnixMilli()))
	p.SaveScreenshot("rewind-clip")
	p.CheckPhoneWidth(t)

	var saved struct{ Link, Download string }
	p.Run(`void (window.saved = {}, navigator.clipboard.writeText = async (text) => { saved.link = text; }, HTMLAnchorElement.prototype.click = function () { saved.download = this.href; })`, nil)
	p.Click("#clip-copy")
	p.Click("#clip-download")
	p.Until(`saved.link && saved.download`)
	p.Run(`saved`, &saved)
	harness.CheckNoPageErrors(t, p.Page)
	p.Visit("/healthz") // its stream would take the processor

	file := s.playFile(harness.Request(t, http.StatusOK, "GET", saved.Download, ""))
	file.HearTone()
	file.Until(`q('video').ended`)
	checkClipFrames(t, "the file", file, first, last)

	// The link has no credential, so its recipient needs one.
	shared := s.watch(strings.TrimPrefix(saved.Link, s.URL))
	shared.Until(`q('#token').checkVisibility()`)
	shared.SubmitToken("watch-key")
	shared.WaitText("#state", "Paused")
	shared.Until(`q('#position').textContent === '0:05 / 0:05'`) // a player of this size hides it
	shared.SaveScreenshot("rewind-shared-clip")
	checkClipFrames(t, "the link", shared, first, last)
	checkFrame(t, "playing it again", firstFrameAfter(shared, func() { shared.Click("#resume") }), first)
	harness.CheckNoPageErrors(t, shared.Page)
}

// playFile plays an MP4 file from another server.
func (s show) playFile(content []byte) harness.Page {
	s.t.Helper()
	dir := s.t.TempDir()
	harness.WriteFileIn(s.t, dir, "clip.mp4", content)
	harness.WriteFileIn(s.t, dir, "index.html", []byte(`<!doctype html><video autoplay src="clip.mp4"></video>`))
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	s.t.Cleanup(server.Close)
	return harness.Page{Page: s.Browser.Open(server.URL, gatewaytest.PageOptions{Barcode: true})}
}
