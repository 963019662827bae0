//go:build e2e && long && linux

package gateway_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// TestE2ERecordingsPage records a room from its page, plays and seeks in the file,
// downloads it with its manifest and deletes it. The admin page must show the
// recording.
func TestE2ERecordingsPage(t *testing.T) {
	keys := writeFileIn(t, t.TempDir(), "keys.txt", []byte("publish-key demo publish\nrecord-key demo record\nadmin-key * admin\n"))
	program := gatewaytest.Build(t)
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Command: []string{program}, Flags: []string{"--auth-token-file", keys, "--record-min-free", "1MiB"}})
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	p := uiPage{browser.Open(node.URL+"/recordings/demo", gatewaytest.PageOptions{Light: true})}
	p.waitText("#ask-title", "needs a token")
	p.submitToken("admin-key")
	p.waitText("#ask-title", "does not allow access")
	p.submitToken("record-key")
	p.waitText("#empty", "no recordings")
	p.click("#start")
	p.waitText("#notice", "The room is not live")

	gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", FPS: 15, GOP: 15, Bitrate: "200k", Token: "publish-key"})
	p.until(`(await (await fetch('/v1/rooms/demo', {headers: {Authorization: 'Bearer admin-key'}})).json()).live`)
	p.click("#start")
	p.waitText(".recording .pill", "Recording")
	admin := uiPage{browser.Open(node.URL+"/admin#token=admin-key", gatewaytest.PageOptions{Light: true})}
	admin.waitText(".recorded", "Recording")
	admin.until(fmt.Sprintf(`q('a.recordings').href === %q`, p.URL))
	p.until(`q('.recording').item.bytes > 80000`) // two seconds of media, however long they take
	p.Screenshot("recordings-running")
	p.click(".recording .act")
	p.waitText(".recording .pill", "Ready")

	playOnPage(p)
	verifyDownloads(t, p, program)
	p.Resize(390, 844)
	p.until(`document.documentElement.scrollWidth <= 390`)
	p.Screenshot("recordings-phone")

	p.click(".recording .act")
	p.click("#sure-yes")
	p.waitText("#empty", "no recordings")
	p.until(`!q('video').src && document.activeElement.id === 'title'`)
	admin.until(`q('.recorded').hidden`)
}

// playOnPage plays the recording and seeks by clicking a gap. Loopback loses nothing
// and URL keys change only hourly, so it injects a gap and a new URL into the list that
// the page fetches.
func playOnPage(p uiPage) {
	p.eval(`(Object.assign(q('video'), {muted: true, loop: true, onemptied: () => { window.disturbed = true; }}).play())`, nil)
	p.until(`q('video').videoWidth === 320 && q('video').getVideoPlaybackQuality().totalVideoFrames > 5`)
	p.eval(`(() => {
		const json = Response.prototype.json;
		Response.prototype.json = async function () {
			const body = await json.call(this);
			for (const part of body.items?.[0]?.parts ?? []) {
				part.url += '&later';
				part.missing = [{kind: 'video', at_ms: 500, ms: 200, reason: 'flood'}];
			}
			return body;
		};
		q('.choose').focus();
	})()`, nil)
	p.waitText(".gap", "flood")
	p.until(`!window.disturbed && !q('video').paused && document.activeElement === q('.choose')`)
	p.eval(`q('video').pause()`, nil)
	p.click(".gap")
	p.until(`q('video').currentTime === 0.5 && !q('video').seeking && q('video').readyState >= 2`)
	p.Screenshot("recordings-ready")
}

// verifyDownloads verifies the downloaded file against the downloaded manifest.
func verifyDownloads(t *testing.T, p uiPage, program string) {
	t.Helper()
	p.eval(`(URL.createObjectURL = (blob) => { window.saved = blob; return ''; }, HTMLAnchorElement.prototype.click = function () { window.savedAs = this.download; }, null)`, nil)
	p.click("#manifest")
	p.until(`window.savedAs === 'recording.json'`)
	var manifest string
	var file struct {
		Name    string
		Content []byte
	}
	p.eval(`window.saved.text()`, &manifest)
	p.eval(`fetch(q('#download').href).then(async (r) => ({
		name: r.headers.get('Content-Disposition').match(/^attachment; filename="?([^"]+)/)[1], content: [...new Uint8Array(await r.arrayBuffer())],
	}))`, &file)
	if strings.Contains(manifest, "key=") {
		t.Errorf("the manifest holds a key: %s", manifest)
	}
	dir := t.TempDir()
	writeFileIn(t, dir, "recording.json", []byte(manifest))
	verify := exec.CommandContext(t.Context(), program, "recording", "verify", writeFileIn(t, dir, file.Name, file.Content))
	if out, err := verify.CombinedOutput(); err != nil {
		t.Errorf("verify %s: %v: %s", file.Name, err, out)
	}
}

func (p uiPage) submitToken(token string) {
	p.fill("#token", token)
	p.click("#token-form button")
}
