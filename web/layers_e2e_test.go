//go:build e2e && long

package web_test

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func hasStat(text string) string {
	return `document.querySelector('#stats-rows').textContent.includes(` + jsString(text) + `)`
}

// The pages share one browser and one publisher, whose startup dominates the test's
// duration.
func TestLayers(t *testing.T) {
	r := newFakeRoom(t)
	p := openTab(t, newBrowser(t), r.url+"/publish/garden?auto=1&codec=vp8&width=320&height=180&fps=15")
	testwait.Eventually(t, "both tracks", func() bool { r.fakeGateway.mu.Lock(); defer r.fakeGateway.mu.Unlock(); return len(r.tracks) == 2 })
	r.enableLayers()
	page := openTab(t, p.ctx, "about:blank")
	checkPlayerLayers(t, r.fakeGateway, page)
	checkCallLayers(t, r, page)
	// The camera keeps its resolution while any page has it open.
	eval[any](p, `document.querySelector("#video").srcObject.getTracks().forEach((track) => track.stop())`)
	page.run(chromedp.Navigate(r.url + "/publish/garden?auto=1&simulcast=1&width=640&height=360&fps=5"))
	page.until(hasStat("Viewers needup to"))
	page.until(`(await window.sluice.stats()).video?.layers.length === 2`)
}

func checkPlayerLayers(t *testing.T, f *fakeGateway, p *tab) {
	t.Helper()
	choose := func(rid string) {
		eval[any](p, `Object.assign(document.querySelector('#quality'), {value: `+jsString(rid)+`}).dispatchEvent(new Event('change'))`)
	}
	p.run(chromedp.EmulateViewport(300, 200, chromedp.EmulateScale(2)), chromedp.Navigate(f.url+"/play/garden?stats=1"))
	f.expectLayerRequest(t, `POST 2 {"maxWidth":640,"maxHeight":360}`)
	p.until(isPlaying + ` && document.querySelector('#quality').selectedOptions[0].text === 'Auto (360p)'`)
	choose("h")
	f.expectLayerRequest(t, `POST 2 {"rid":"h"}`)
	p.run(chromedp.EmulateViewport(300, 200)) // no hint follows

	// A move while video is paused keeps the audio and the manual choice.
	f.changeLayers(func(l *fakeLayers) { l.paused, l.leaving = true, "2" })
	f.expectLayerRequest(t, `POST 3 {"rid":"h"}`)
	p.until(`window.sluice.session.state === 'paused' && document.querySelector('#video').currentTime > 0 && ` + isAudible)
	p.until(hasStat("network congested") + " && " + hasStat("800 kbit/s"))
	choose("")
	f.expectLayerRequest(t, "DELETE 3")
	f.expectLayerRequest(t, `POST 3 {"maxWidth":320,"maxHeight":180}`)

	f.changeLayers(func(l *fakeLayers) { l.paused = false })
	f.mu.Lock()
	keyframe := f.requestKeyframe
	f.mu.Unlock()
	testwait.Eventually(t, "video", func() bool {
		keyframe()
		return eval[bool](p, isPlaying+` && document.querySelector('#video').videoWidth > 0`)
	})
	if offers, restarts := f.countRequests("POST /whep/"), f.countRequests("PATCH "); offers != 2 || restarts != 0 {
		t.Errorf("%d offers and %d ICE restarts, want 2 and 0", offers, restarts)
	}
}

func checkCallLayers(t *testing.T, r *fakeRoom, p *tab) {
	t.Helper()
	p.run(chromedp.Navigate(r.url + "/meet/garden?name=Ann&auto=1&video=none&audio=0"))
	p.until(inCall + ` && window.sluice.call.room.known`)
	r.changeLayers(func(l *fakeLayers) { l.paused = true })
	r.addPublisher("bob", "Bob")
	r.expectLayerRequest(t, `POST 4 {"maxWidth":320,"maxHeight":180}`)
	const tile = `document.querySelector('.tile[data-own=false]')`
	p.until(tile + `.innerText.includes('Sound only') && ` + tile + `.querySelector('video').currentTime > 0`)
	r.changeLayers(func(l *fakeLayers) { l.paused = false })
	p.until(tile + `.dataset.picture === 'true' && !` + tile + `.innerText.includes('Sound only')`)
}
