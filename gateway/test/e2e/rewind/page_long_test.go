//go:build e2e && long && linux

package rewind_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestE2EJoinLateRewindAndReplay(t *testing.T) {
	s := startShow(t, `"public":true,"title":"Town hall"`)
	stop := s.publish(0)
	stored := s.awaitStored(1, 30*time.Second)
	p := s.watch("/play/show")
	p.Until(playsLive)
	p.WaitText("#go-live", "Live")
	p.SaveScreenshot("rewind-live")
	live := int(p.Number(lastFrame))

	p.Run(`q('#seek').focus()`, nil)
	p.Run(`q('#video').addEventListener('emptied', () => { window.keptPicture ??= q('#video').poster.startsWith('data:image/'); })`, nil)
	// Live video jumps too when the browser stalls, so only the frames of the next source count.
	p.Run(`q('#video').addEventListener('emptied', () => { window.before = __probe.frames.length; }, {once: true})`, nil)
	checkFrame(t, "Home", firstFrameAfter(p, func() {
		p.Type(kb.Home)
		p.Until(`'keptPicture' in window`)
	}), stored.first)
	p.WaitText("#state", "Replay")
	p.Until(`window.keptPicture && !q('#video').poster && q('#mode').hidden`)
	p.Until(`__probe.connections.every((pc) => pc.signalingState === 'closed')`)
	awaitMotion(p)
	p.HearTone()
	checkPauseKeepsThePosition(t, p)
	p.Change("#speed", "2")
	p.Until(`q('#speed').checkVisibility() && q('#video').playbackRate === 2`)
	p.SaveScreenshot("rewind-behind")
	p.CheckPhoneWidth(t)

	if got := firstFrameAfter(p, func() { p.Click("#go-live") }); got < live {
		t.Errorf("Live: got the frame %d, want one after %d", got, live)
	}
	p.Until(playsLive)
	p.WaitText("#state", "Live")
	p.Until(`q('#speed').hidden && q('#video').defaultPlaybackRate === 1`)

	// One step back from live leads to the nearest position, and steps forward lead to live again.
	firstFrameAfter(p, func() { p.Type("j") })
	p.WaitText("#state", "Replay")
	p.Type("ll")
	p.Until(playsLive)

	// The span stays open for the publisher to return, but the replay is offered, and ends, without waiting for that.
	stop()
	p.WaitText("#replay", "Watch replay")
	p.SaveScreenshot("rewind-offline")
	late := s.watch("/play/show")
	checkFrame(t, "Watch replay", firstFrameAfter(late, func() { late.Click("#replay") }), stored.first)
	late.Drag("#seek", 0.9, 0.95)
	late.WaitText("#replay", "Watch replay")
	harness.CheckNoPageErrors(t, p.Page, late.Page)
}

func TestE2EResumesAtThePause(t *testing.T) {
	s := startShow(t, `"public":true`)
	s.publish(0)
	stored := s.awaitStored(1, time.Second)
	p := s.watch("/play/show")
	p.WaitText("#go-live", "Live")
	awaitMotion(p)
	p.Click("#pause")
	paused := int(p.Number(lastFrame))
	s.awaitStored(1, time.Since(stored.From)+19*time.Second)
	checkFrame(t, "the clock during the pause", frameAt(stored, time.UnixMilli(int64(p.Number(readClock))+500)), paused)
	p.SaveScreenshot("rewind-paused")
	presented := len(p.Frames())
	p.Click("#resume")
	p.Until(fmt.Sprintf(`__probe.frames.length > %d`, presented+1))
	checkFrame(t, "after the pause", p.Frames()[presented+1].Number, paused)
	p.WaitText("#state", "Replay")

	p.Click("#go-live")
	p.Until(playsLive)
	p.Click("#pause")
	s.awaitStored(1, time.Since(stored.From)+5*time.Second)
	p.Click("#go-live")
	p.Until(playsLive)
	harness.CheckNoPageErrors(t, p.Page)
}

// A proxy holds back the code of the timeline.
func TestE2EFinishedShowOnASlowPage(t *testing.T) {
	s := startShow(t, `"public":true`)
	stop := s.publish(0)
	stored := s.awaitStored(1, time.Second)
	s.end(1, stop)
	node, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	var requested atomic.Bool
	held, release := context.WithCancel(t.Context())
	defer release()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/play/later-") {
			requested.Store(true)
			<-held.Done()
		}
		httputil.NewSingleHostReverseProxy(node).ServeHTTP(w, r)
	}))
	defer proxy.Config.Close() // the other Close would wait for the page's event stream

	p := harness.Page{Page: s.Browser.Open(proxy.URL+"/play/show?autoplay=0", gatewaytest.PageOptions{Barcode: true})}
	p.Resize(480, 400)
	p.Run(`window.titles = new Set(), new MutationObserver(() => titles.add(q('#notice-title').textContent)).observe(q('#notice'), {subtree: true, childList: true, characterData: true})`, nil)
	p.Click("#resume")
	p.WaitText("#state", "Offline")
	var others []string
	p.Run(`[...titles].filter((title) => title !== 'Connecting' && title !== q('#notice-title').textContent)`, &others)
	if len(others) > 0 {
		t.Errorf("got the notices %q before the offline state, want none", others)
	}
	testwait.Eventually(t, "the request for the timeline's code", requested.Load)
	if p.Number(`Number(q('#replay').checkVisibility())`) != 0 {
		t.Error("Watch replay is shown before its code has loaded")
	}
	release()
	checkFrame(t, "Watch replay", firstFrameAfter(p, func() { p.Click("#replay") }), stored.first)
}

func TestE2EOfflineRoomWithAnInvalidLink(t *testing.T) {
	s := startShow(t, `"public":true`)
	p := s.watch("/play/show?from=bla")
	p.WaitText("#link-fault", "The start time in this link is invalid")
	p.WaitText("#state", "Offline")
	p.SaveScreenshot("rewind-invalid-link")
	p.Type("\t")
	p.Until(`q('#link-fault').hidden`)

	// The offline state must not wait for the timer that explains missing video.
	p.Click("#pause")
	p.WaitText("#state", "Paused")
	p.Run(`((set) => { window.setTimeout = (run, ms) => (ms === 3000 ? 0 : set(run, ms)); })(setTimeout)`, nil)
	p.Click("#pause")
	p.WaitText("#state", "Offline")

	p.Visit(s.URL + "/play/show?from=" + rfc3339(time.Now()) + "&to=bla")
	p.WaitText("#link-fault", "The end time in this link is invalid")
}

// checkPauseKeepsThePosition also seeks during the pause.
func checkPauseKeepsThePosition(t *testing.T, p harness.Page) {
	t.Helper()
	p.Type("k")
	p.WaitText("#state", "Paused")
	paused := int(p.Number(lastFrame))
	p.Run(`q('#seek').focus()`, nil)
	sought := firstFrameAfter(p, func() { p.Type(kb.ArrowRight) })
	if sought <= paused || sought > paused+12*fps {
		t.Errorf("a step from the frame %d: got %d, want at most 10 s more", paused, sought)
	}
	p.Until(`q('#video').paused && q('#state').textContent === 'Paused'`)
	presented := len(p.Frames())
	p.Type("k")
	p.Until(fmt.Sprintf(`__probe.frames.length > %d`, presented))
	checkFrame(t, "after the pause", p.Frames()[presented].Number, sought)
}

func TestE2EASpanLeadsIntoTheNext(t *testing.T) {
	s := startShow(t, `"public":false`)
	stop := s.publish(0)
	earlier := s.awaitStored(1, 5*time.Second)
	s.end(1, stop)
	stop = s.publish(2000)
	later := s.awaitStored(2, 5*time.Second)
	s.end(2, stop)

	p := s.watch("/play/show#token=watch-key")
	p.WaitText("#replay", "Watch replay")
	p.Until(`q('#spans').children.length === 2`)
	p.SaveScreenshot("rewind-gap")
	checkFrame(t, "Watch replay", firstFrameAfter(p, func() { p.Click("#replay") }), earlier.first)
	checkFrame(t, "the next span", firstFrameAfter(p, func() {}), later.first)
	p.WaitText("#replay", "Watch replay")

	// The seek races with the first frame of the playlist, so one pick proves little.
	at := earlier.From.Add(3 * time.Second).Truncate(time.Second)
	for range 5 {
		p.Click("#open-date")
		p.SaveScreenshot("rewind-date")
		p.Run(fmt.Sprintf(`void (q('#date-time').value = new Date(%q).toTimeString().slice(0, 8))`, rfc3339(at)), nil)
		checkFrame(t, "the date picker", firstFrameAfter(p, func() { p.Click("#date-go") }), frameAt(earlier, at))
		p.WaitText("#replay", "Watch replay")
	}

	// The recordings page passes its token on.
	p.Visit(s.URL + "/recordings/show#token=owner-key")
	s.Call("PATCH", "/v1/rooms/show", `{"dvr":{"keep":3600,"viewers":false}}`)
	p.WaitText("#rewind", "Rewind")
	p.NavigateBy(`q('#rewind').click()`)
	p.WaitText("#replay", "Watch replay")
	checkFrame(t, "with the grant record", firstFrameAfter(p, func() { p.Click("#replay") }), earlier.first)

	viewer := s.watch("/play/show?from=" + rfc3339(at) + "#token=watch-key")
	viewer.WaitText("#notice-title", "This part of the stream is not available.")
	viewer.Click("#go-live")
	viewer.WaitText("#notice-title", "offline")
	viewer.Until(`q('#replay').hidden && q('#past').hidden && location.search === ''`)
	harness.CheckNoPageErrors(t, p.Page, viewer.Page)
}

// The browser's own controls set the element's time, and know nothing of the playlist.
func TestE2EElementSeeksToItsStart(t *testing.T) {
	s := startShow(t, `"public":false`)
	stop := s.publish(0)
	stored := s.awaitStored(1, 20*time.Second)
	s.end(1, stop)
	p := s.watch("/play/show?from=" + rfc3339(stored.From.Add(5*time.Second)) + "#token=watch-key")
	awaitMotion(p)
	checkFrame(t, "a seek to 0", firstFrameAfter(p, func() { p.Run(`void (q('#video').currentTime = 0)`, nil) }), stored.first)
	awaitMotion(p)
	if attempts := p.Number(`sluice.session.attempts`); attempts != 1 {
		t.Errorf("got %v attempts, want the first one to play on", attempts)
	}
}
