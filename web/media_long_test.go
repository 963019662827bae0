//go:build e2e && long

package web_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Audio plays while there is no video, and video appears as soon as it arrives.
func TestPlayAudioOnly(t *testing.T) {
	f := newFakeGateway(t)
	publisher := startPublisher(t, f)
	f.setDropVideo(true)
	viewer := openTab(t, publisher.ctx, f.url+"/play/garden")
	viewer.until(isAudible)
	f.setDropVideo(false)
	viewer.until(isPlaying)
	viewer.until(isAudible)
}

func TestPlayEndsItsSessionWithThePage(t *testing.T) {
	f := newFakeGateway(t)
	publisher := startPublisher(t, f)
	viewer := openTab(t, publisher.ctx, f.url+"/play/garden")
	viewer.until(isPlaying)
	viewer.run(chromedp.Navigate("about:blank"))
	testwait.Eventually(t, "DELETE of the viewer", func() bool { return f.countRequests("DELETE /s/2") == 1 })
}

func TestPlayWaitsForThePublisher(t *testing.T) {
	f := newFakeGateway(t)
	viewer := openTab(t, newBrowser(t), f.url+"/play/garden", "409")
	viewer.until(`document.querySelector('#notice-title').textContent === 'This stream is offline.'`)
	testwait.Eventually(t, "a second attempt", func() bool { return f.countRequests("POST /whep/garden") >= 2 })
	startPublisher(t, f)
	viewer.until(isPlaying)
	if hidden := eval[bool](viewer, "document.querySelector('#notice').hidden"); !hidden {
		t.Error("the notice still covers the video")
	}
}

func TestPlayReconnectsAfterGatewayClose(t *testing.T) {
	f := newFakeGateway(t)
	publisher := startPublisher(t, f)
	viewer := openTab(t, publisher.ctx, f.url+"/play/garden", "409") // until the publisher is back
	viewer.until(isPlaying)
	f.closeAll()
	viewer.until(`window.sluice.session.attempts >= 2 && ` + isPlaying)
	// The DTLS transport closes immediately; connectionState alone would take 7 s and
	// report "disconnected".
	cause := eval[string](viewer, `window.sluice.session.history.find((entry) => entry.state === 'lost').detail`)
	if cause != "ended" {
		t.Errorf("got cause %q, want ended", cause)
	}
	publisher.until(`window.sluice.session.attempts >= 2 && ` + isPublishing)
}

// Both pages show the gateway's diagnosis and advice until the problem is resolved.
func TestPagesShowDiagnosis(t *testing.T) {
	const title, next = "The video has B-frames.", "Switch them off."
	f := newFakeGateway(t)
	publisher := startPublisher(t, f)
	viewer := openTab(t, publisher.ctx, f.url+"/play/garden", "409")
	viewer.until(isPlaying)
	shows := func(prefix string) string {
		return `document.querySelector('#` + prefix + `-title').textContent === ` + jsString(title) +
			` && document.querySelector('#` + prefix + `-next').textContent === ` + jsString(next)
	}
	f.advise(title, next)
	publisher.until(shows("trouble") + ` && !document.querySelector('#trouble').hidden`)
	if state := eval[string](viewer, "window.sluice.session.state"); state != "playing" {
		t.Errorf("viewer with video: got state %s, want playing", state)
	}
	f.setDropVideo(true)
	viewer.until(shows("notice") + ` && window.sluice.session.state === 'stalled'`)
	late := openTab(t, publisher.ctx, f.url+"/play/garden", "409")
	late.until(shows("notice"))

	f.setDropVideo(false)
	f.advise("", "")
	publisher.until(`document.querySelector('#trouble').hidden`)
	viewer.until(isPlaying)
	late.until(isPlaying)

	f.advise("A moderator ended the session.", next)
	f.closeAll()
	viewer.until(`window.sluice.session.history.some((entry) => entry.state === 'retrying' && entry.detail === 'A moderator ended the session.')`)
}

func TestPlayRestartsICE(t *testing.T) {
	f := newFakeGateway(t)
	publisher := startPublisher(t, f)
	viewer := openTab(t, publisher.ctx, f.url+"/play/garden")
	viewer.until(isPlaying)
	f.dropping.Store(true)
	testwait.Eventually(t, "PATCH of the viewer", func() bool { return f.countRequests("PATCH /s/2") >= 1 })
	f.dropping.Store(false)
	viewer.until(`window.sluice.session.history.at(-1).state === 'connected' || ` + isPlaying + ` && window.sluice.session.history.some((e) => e.state === 'interrupted')`)
	frames := eval[int](viewer, "window.sluice.session.presentedFrames")
	viewer.until(`window.sluice.session.state === 'playing' && window.sluice.session.presentedFrames > ` + jsNumber(frames+5))
	if attempts := eval[int](viewer, "window.sluice.session.attempts"); attempts != 1 {
		t.Errorf("%d attempts, want 1", attempts)
	}
}

func TestPublishChangesSourceWhileLive(t *testing.T) {
	f := newFakeGateway(t)
	p := openTab(t, newBrowser(t), f.url+"/publish/garden?auto=1&codec=vp8&width=640&height=360")
	p.until(isPublishing)
	testwait.Eventually(t, "both tracks", func() bool { f.mu.Lock(); defer f.mu.Unlock(); return len(f.tracks) == 2 })
	p.run(chromedp.Click(chromedp.CSS(`#source input[value="none"] + span`)))
	p.until(`document.querySelector('#placeholder h2').textContent === 'Sound only' && !document.querySelector('#placeholder').hidden`)
	if n := f.countRequests("POST /whip/"); n != 1 {
		t.Errorf("%d offers, want 1", n)
	}
}

func TestPublishAddsVideoWhileLive(t *testing.T) {
	f := newFakeGateway(t)
	p := openTab(t, newBrowser(t), f.url+"/publish/garden?auto=1&video=none&codec=vp8")
	p.until(isPublishing)
	p.run(chromedp.Click(chromedp.CSS(`#source input[value="camera"] + span`)))
	testwait.Eventually(t, "both tracks", func() bool { f.mu.Lock(); defer f.mu.Unlock(); return len(f.tracks) == 2 })
	if n := f.countRequests("POST /whip/"); n != 1 {
		t.Errorf("%d offers, want 1", n)
	}
	viewer := openTab(t, p.ctx, f.url+"/play/garden")
	viewer.until(isPlaying)
}

func TestPublishAndPlay(t *testing.T) {
	f := newFakeGateway(t)
	publisher := startPublisher(t, f)
	viewer := openTab(t, publisher.ctx, f.url+"/play/garden?stats=1")
	viewer.until(isPlaying)

	first := eval[*float64](viewer, "window.sluice.session.firstFrameMs")
	if first == nil || *first <= 0 || *first > 10000 {
		t.Fatalf("first frame after %v ms, want a time", first)
	}
	t.Logf("first frame after %v ms", *first)
	// A second snapshot has rates.
	viewer.until(`document.querySelector('#stats-rows')?.innerText.includes('640 × 360')`)
	viewer.until(`/VP8, [\d.]+ [kM]bit/.test(document.querySelector('#stats-rows').innerText)`)
	publisher.until(`/VP8, [\d.]+ [kM]bit/.test(document.querySelector('#stats-rows').innerText)`)
	if rate := eval[float64](viewer, "window.sluice.stats().then(window.sluice.stats).then((flow) => flow.video.bitrate ?? 0)"); rate == 0 {
		t.Error("got no bit rate right after another measurement")
	}
	if codec := eval[string](viewer, "window.sluice.stats().then((flow) => flow.audio.codec)"); !strings.EqualFold(codec, "opus") {
		t.Errorf("got audio codec %q, want opus", codec)
	}

	publisher.run(chromedp.Click(chromedp.ID("stop")))
	testwait.Eventually(t, "DELETE of the publisher", func() bool { return f.countRequests("DELETE /s/") == 1 })
	publisher.until(`document.querySelector('#state').textContent === 'Off air'`)
	// The viewer's session continues, but a frozen frame must not be labelled "Live".
	viewer.until(`window.sluice.session.state === 'stalled' && !document.querySelector('#notice').hidden && document.querySelector('#state').textContent !== 'Live'`)
}

func TestPlayPromptsForToken(t *testing.T) {
	f := newFakeGateway(t)
	publisher := startPublisher(t, f)
	f.requireToken("secret")
	viewer := openTab(t, publisher.ctx, f.url+"/play/garden", "401", "403")
	viewer.until(`!document.querySelector('#token-form').hidden`)
	viewer.run(chromedp.SendKeys(chromedp.ID("token"), "wrong\r"))
	viewer.until(`document.querySelector('#notice-title').textContent.startsWith('This token does not allow')`)
	viewer.run(chromedp.SendKeys(chromedp.ID("token"), "secret\r"))
	viewer.until(isPlaying)

	other := openTab(t, publisher.ctx, f.url+"/play/garden#token=secret&x=1")
	other.until(isPlaying)
	if hash := eval[string](other, "location.hash"); hash != "#x=1" {
		t.Errorf("fragment after loading is %q, want the token gone and the rest kept", hash)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, line := range f.requests {
		if strings.Contains(line, "secret") {
			t.Errorf("the token went into a URL: %s", line)
		}
	}
}

func TestPublishIsRefused(t *testing.T) {
	f := newFakeGateway(t)
	f.refuse(&refusal{status: http.StatusConflict, body: map[string]string{"type": "/problems/publication-busy"}})
	p := openTab(t, newBrowser(t), f.url+"/publish/garden?auto=1", "409")
	p.until(`document.querySelector('#trouble-title').textContent === 'This publication name is already in use.'`)
	f.refuse(nil)
	p.run(chromedp.Click(chromedp.ID("start")))
	p.until(isPublishing)
}

func TestPublishNamesAndMutes(t *testing.T) {
	f := newFakeGateway(t)
	p := openTab(t, newBrowser(t), f.url+"/publish/garden?publication=cam-2&audio=1")
	p.until(`!document.querySelector('#start').disabled`)
	if link := eval[string](p, "document.querySelector('#play-link').textContent"); link != f.url+"/play/garden?publication=cam-2" {
		t.Errorf("play link is %q", link)
	}
	eval[bool](p, `((add) => (RTCPeerConnection.prototype.addTransceiver = function (track, init) {
		if (track.kind === 'audio') window.microphone = track;
		return add.call(this, track, init);
	}, true))(RTCPeerConnection.prototype.addTransceiver)`)
	p.run(chromedp.Click(chromedp.ID("mute-mic")), chromedp.Click(chromedp.ID("start")))
	p.until(isPublishing)
	if n := f.countRequests("POST /whip/garden/cam-2"); n != 1 {
		t.Errorf("%d offers to the named publication, want 1", n)
	}
	if text := eval[string](p, "document.querySelector('#mute-mic[aria-pressed=true] .label').textContent"); text != "Mute" {
		t.Errorf("got label %q, want Mute", text)
	}
	if enabled := eval[bool](p, "window.microphone.enabled"); enabled {
		t.Error("the audio track is enabled, want it disabled")
	}
}

func TestIndexListsRooms(t *testing.T) {
	f := newFakeGateway(t)
	browser := newBrowser(t)
	p := openTab(t, browser, f.url+"/", "401")
	p.until(`!document.querySelector('#empty').hidden`)
	startPublisher(t, f)
	p.until(`document.querySelectorAll('.room-row').length === 2`)
	text := eval[string](p, "document.querySelector('#rooms').innerText")
	for _, want := range []string{"garden", "1 viewer", "stage-2.main", "1208 viewers, 2 publications"} {
		if !strings.Contains(text, want) {
			t.Errorf("the list lacks %q:\n%s", want, text)
		}
	}
	f.requireToken("secret")
	p.until(`document.querySelector('#on-air').hidden && document.querySelector('#tools').hidden`)
	p = openTab(t, browser, f.url+"/#token=secret")
	p.until(`document.querySelectorAll('.room-row').length === 2`)
	p.run(chromedp.SendKeys(chromedp.ID("name"), "my-room"))
	if url := eval[string](p, "document.querySelector('#obs-url').textContent"); url != f.url+"/whip/my-room" {
		t.Errorf("wrong OBS server URL %q", url)
	}
}
