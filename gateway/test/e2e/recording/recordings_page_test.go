//go:build e2e && long && linux

package recording_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// TestE2ERecordingsPage records a room from its page, plays and seeks in the file,
// downloads it with its manifest and deletes it. The admin page must show the
// recording.
func TestE2ERecordingsPage(t *testing.T) {
	t.Parallel()
	keys := harness.WriteFileIn(t, t.TempDir(), "keys.txt", []byte("publish-key demo publish\nrecord-key demo record\nadmin-key * admin\n"))
	program := gatewaytest.Build(t)
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Command: []string{program}, Flags: []string{"--auth-token-file", keys, "--record-min-free", "1MiB"}})
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	p := harness.Page{Page: browser.Open(node.URL+"/recordings/demo", gatewaytest.PageOptions{Light: true})}
	p.WaitText("#ask-title", "needs a token")
	p.SubmitToken("admin-key")
	p.WaitText("#ask-title", "does not allow access")
	p.SubmitToken("record-key")
	p.WaitText("#empty", "no recordings")
	p.Click("#start")
	p.WaitText("#notice", "The room is not live")

	gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", FPS: 15, GOP: 15, Bitrate: "200k", Token: "publish-key"})
	p.Until(`(await (await fetch('/v1/rooms/demo', {headers: {Authorization: 'Bearer admin-key'}})).json()).live`)
	p.Click("#start")
	p.WaitText(".recording .pill", "Recording")
	admin := harness.Page{Page: browser.Open(node.URL+"/admin#token=admin-key", gatewaytest.PageOptions{Light: true})}
	admin.WaitText(".recorded", "Recording")
	admin.Until(fmt.Sprintf(`q('a.recordings').href === %q`, p.URL))
	p.Until(`q('.recording').item.bytes > 80000`) // two seconds of media, however long they take
	p.Screenshot("recordings-running")
	p.Click(".recording .act")
	p.WaitText(".recording .pill", "Ready")

	playOnPage(p)
	verifyDownloads(t, p, program)
	p.Resize(390, 844)
	p.Until(`document.documentElement.scrollWidth <= 390`)
	p.Screenshot("recordings-phone")

	p.Click(".recording .act")
	p.Until(`/length \d+:\d\d, [\d.]+ [KM]iB/.test(q('#sure-detail').textContent)`)
	p.SaveScreenshot("recordings-delete")
	p.Click("#sure-yes")
	p.WaitText("#empty", "no recordings")
	p.Until(`!q('video').src && document.activeElement.id === 'title'`)
	admin.Until(`q('.recorded').hidden`)
}

// playOnPage plays the recording and seeks by clicking a gap. Loopback loses nothing
// and URL keys change only hourly, so it injects a gap and a new URL into the list that
// the page fetches.
func playOnPage(p harness.Page) {
	p.Run(`(Object.assign(q('video'), {muted: true, loop: true, onemptied: () => { window.disturbed = true; }}).play())`, nil)
	p.Until(`q('video').videoWidth === 320 && q('video').getVideoPlaybackQuality().totalVideoFrames > 5`)
	p.Run(`(() => {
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
	p.WaitText(".gap", "flood")
	p.Until(`!window.disturbed && !q('video').paused && document.activeElement === q('.choose')`)
	p.Run(`q('video').pause()`, nil)
	p.Click(".gap")
	p.Until(`q('video').currentTime === 0.5 && !q('video').seeking && q('video').readyState >= 2`)
	p.Screenshot("recordings-ready")
}

// verifyDownloads verifies the downloaded file against the downloaded manifest.
func verifyDownloads(t *testing.T, p harness.Page, program string) {
	t.Helper()
	p.Run(`(URL.createObjectURL = (blob) => { window.saved = blob; return ''; }, HTMLAnchorElement.prototype.click = function () { window.savedAs = this.download; }, null)`, nil)
	p.Click("#manifest")
	p.Until(`window.savedAs === 'recording.json'`)
	var manifest string
	var file struct {
		Name    string
		Content []byte
	}
	p.Run(`window.saved.text()`, &manifest)
	p.Run(`fetch(q('#download').href).then(async (r) => ({
		name: r.headers.get('Content-Disposition').match(/^attachment; filename="?([^"]+)/)[1], content: [...new Uint8Array(await r.arrayBuffer())],
	}))`, &file)
	if strings.Contains(manifest, "key=") {
		t.Errorf("the manifest holds a key: %s", manifest)
	}
	dir := t.TempDir()
	harness.WriteFileIn(t, dir, "recording.json", []byte(manifest))
	verify := exec.CommandContext(t.Context(), program, "recording", "verify", harness.WriteFileIn(t, dir, file.Name, file.Content))
	if out, err := verify.CombinedOutput(); err != nil {
		t.Errorf("verify %s: %v: %s", file.Name, err, out)
	}
}
