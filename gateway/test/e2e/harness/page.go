//go:build e2e && linux

package harness

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// Inbound returns an expression for the sum of a statistic over the open connections of a page.
func Inbound(kind, statistic string) string {
	return fmt.Sprintf(`(await Promise.all(window.__probe.connections.filter((pc) => pc.signalingState !== 'closed').map((pc) => pc.getStats())))
		.flatMap((report) => [...report.values()]).filter((s) => s.type === 'inbound-rtp' && s.kind === %q).reduce((sum, s) => sum + (s.%s ?? 0), 0)`, kind, statistic)
}

// Number evaluates a numeric expression.
func (p Page) Number(expression string) (n float64) {
	p.Run(expression, &n)
	return n
}

// WaitDecoding waits until the page has decoded more video, and more audio that is not silence.
func (p Page) WaitDecoding() {
	frames, energy := Inbound("video", "framesDecoded"), Inbound("audio", "totalAudioEnergy")
	p.Until(fmt.Sprintf("%s > %v + 15 && %s > %v + 0.0001", frames, p.Number(frames), energy, p.Number(energy)))
}

// CheckDecodesNothing checks a page after it has received some seconds of media.
func (p Page) CheckDecodesNothing(t *testing.T) {
	t.Helper()
	p.Until(Inbound("video", "packetsReceived") + " > 50 && " + Inbound("audio", "packetsReceived") + " > 150")
	if frames, energy := p.Number(Inbound("video", "framesDecoded")), p.Number(Inbound("audio", "totalAudioEnergy")); frames != 0 || energy > 1e-6 {
		t.Errorf("%s: got %v decoded frames and the audio energy %v, want none", p.URL, frames, energy)
	}
}

// KeyCode returns the code that an encrypted call shows for its key.
func (p Page) KeyCode() (code string) {
	p.Until(`q('#encrypted').checkVisibility()`)
	p.Run(`q('#encrypted .key-code').textContent`, &code)
	return code
}

// Say sends a chat message.
func (p Page) Say(text string) {
	p.Fill("#text", text)
	p.Run(`q('#write').requestSubmit()`, nil)
}

// WaitMessage waits until the chat shows a message.
func (p Page) WaitMessage(text string) {
	p.Until(fmt.Sprintf(`[...document.querySelectorAll('.message-text')].some((one) => one.textContent === %q)`, text))
}

// HearTone waits until the decoded audio is the publisher's 440 Hz.
func (p Page) HearTone() { p.Hear(440) }

// Hear waits until the decoded audio is a tone, or silence if hertz is 0.
func (p Page) Hear(hertz int) {
	p.Run(`void (window.analyser ??= ((context) => {
		const analyser = new AnalyserNode(context, {fftSize: 8192});
		context.createMediaElementSource(q('video')).connect(analyser).connect(context.destination);
		return analyser;
	})(new AudioContext()))`, nil)
	p.Until(fmt.Sprintf(`((levels) => {
		analyser.getFloatFrequencyData(levels);
		const peak = Math.max(...levels);
		const heard = peak > -60 ? levels.indexOf(peak) * analyser.context.sampleRate / analyser.fftSize : 0;
		return Math.abs(heard - %d) < 20;
	})(new Float32Array(analyser.frequencyBinCount))`, hertz))
}

// Choose presses an item of the More menu, and leaves the menu closed.
func (p Page) Choose(selector string) {
	p.Click("#open-more")
	p.Click(selector)
	p.Run(`q('#menu').hidePopover()`, nil)
}

// WaitPeople waits for the first names in the list of people, separated by spaces.
func (p Page) WaitPeople(want string) {
	p.Until(fmt.Sprintf(`[...document.querySelectorAll('#people-list .person-name')].map((e) => e.textContent.split(' ')[0]).join(' ') === %q`, want))
}

// CheckPhoneWidth requires that every visible control has a name, and fits a narrow screen.
func (p Page) CheckPhoneWidth(t *testing.T) {
	t.Helper()
	p.Resize(360, 640)
	// The tiles are laid out in the next frame, and then slide into place.
	p.Run(`await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))`, nil)
	p.Until(`[...document.querySelectorAll('.tile')].every((e) => e.getAnimations().length === 0)`)
	var faults []string
	p.Run(`[...document.querySelectorAll('button, a, input')].filter((e) => e.checkVisibility()).filter((e) => {
		const { left, right, width } = e.getBoundingClientRect();
		return left < 0 || right > innerWidth || width < 18 || !(e.ariaLabel || (e.labels?.[0] ?? e).textContent.trim());
	}).map((e) => e.cloneNode().outerHTML)`, &faults)
	if len(faults) > 0 {
		t.Errorf("got the controls %q outside the screen or without a name", faults)
	}
	p.Resize(480, 400)
}

// CreateInvite submits the open invite dialog and returns its link to a page.
func (p Page) CreateInvite(page string) (link string) {
	p.Click(".invites .primary")
	p.WaitText(".invite-list", "Revoke")
	p.Run(fmt.Sprintf(`q('.invites [name=%s]').value`, page), &link)
	return link
}

// WaitWidth waits until the player shows video of a width.
func (p Page) WaitWidth(width int) {
	p.Until(fmt.Sprintf(`%s && q('#video').videoWidth === %d`, IsPlaying, width))
}

// SelectPublication chooses a publication in the player's menu.
func (p Page) SelectPublication(name string) {
	p.Until(fmt.Sprintf(`q('#publications').checkVisibility() && q('#publications [value=%q]')`, name))
	p.Change("#publications", name)
}

// Press sends a key to the focused element.
func (p Page) Press(key string) {
	p.Run(fmt.Sprintf(`document.activeElement.dispatchEvent(new KeyboardEvent('keydown', {key: %q, bubbles: true, cancelable: true}))`, key), nil)
}

// Chat sends a message from the player's open chat panel.
func (p Page) Chat(text string) {
	p.Fill("#text", text)
	p.Click("#write button")
	p.WaitText("#messages", text)
}

// NoAPIRequest holds in a page that has received no response from the control API.
// Reports of its HLS playback and successful requests for the room's title do not count.
const NoAPIRequest = `!performance.getEntriesByType('resource').some((entry) => entry.name.includes('/v1/') && !entry.name.endsWith('/hls/stats') &&
	!(new URL(entry.name).pathname.endsWith('/info') && entry.responseStatus === 200))`

// SubmitToken enters a token into the page's form.
func (p Page) SubmitToken(token string) {
	p.Fill("#token", token)
	p.Click("#token-form button")
}

// UIHangGuard limits each wait of a Page.
const UIHangGuard = time.Minute

// Page operates a page as a user does. In its expressions, q(selector) finds an element.
type Page struct{ *gatewaytest.Page }

func withQuery(expression string) string {
	return "await (async (q) => (" + expression + "))((selector) => document.querySelector(selector))"
}

// Run evaluates an expression in which q is document.querySelector.
func (p Page) Run(expression string, out any) { p.Eval(withQuery(expression), out) }

// Until waits until an expression, as for Run, is true.
func (p Page) Until(expression string) { p.WaitFor(withQuery(expression), UIHangGuard) }

// WaitText waits until an element is visible and contains a text.
func (p Page) WaitText(selector, text string) {
	p.Until(fmt.Sprintf(`q(%[1]q)?.checkVisibility() && q(%[1]q).innerText.includes(%q)`, selector, text))
}

// Click clicks an element once it is visible and enabled.
func (p Page) Click(selector string) {
	p.Until(fmt.Sprintf(`q(%[1]q)?.checkVisibility() && !q(%[1]q).ariaDisabled && !q(%[1]q).disabled`, selector))
	p.Run(fmt.Sprintf(`q(%[1]q).focus(), q(%[1]q).click()`, selector), nil)
}

// Fill sets the value of an element.
func (p Page) Fill(selector, text string) {
	p.Run(fmt.Sprintf(`q(%q).value = %q`, selector, text), nil)
}

// Change sets the value of an element and sends its events. As with a user's input, the page
// cannot redraw the element in between.
func (p Page) Change(selector, value string) {
	p.Run(fmt.Sprintf(`q(%[1]q).value = %[2]q,
		['input', 'change'].map((type) => q(%[1]q).dispatchEvent(new Event(type, {bubbles: true})))`, selector, value), nil)
}

// NavigateBy evaluates an expression that leaves the page, and waits for the next one.
func (p Page) NavigateBy(expression string) { p.Navigate(withQuery(expression)) }

// Visit loads another URL.
func (p Page) Visit(url string) { p.NavigateBy(fmt.Sprintf(`location.assign(%q)`, url)) }

// SaveScreenshot saves screenshots at phone and desktop size when SLUICE_SHOTS names a directory.
func (p Page) SaveScreenshot(name string) {
	if os.Getenv("SLUICE_SHOTS") == "" {
		return
	}
	const settled = "Promise.allSettled(document.getAnimations().filter((a) => a instanceof CSSTransition).map((a) => a.finished))"
	var size [2]int64
	p.Eval("[innerWidth, innerHeight]", &size)
	p.Resize(390, 844)
	p.Eval(settled, nil)
	p.Screenshot(name + "-phone")
	p.Resize(1280, 800)
	p.Eval(settled, nil)
	p.Screenshot(name)
	p.Resize(size[0], size[1])
}
