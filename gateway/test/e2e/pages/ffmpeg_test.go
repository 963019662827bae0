//go:build e2e && linux

package pages_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// The start page's command publishes by RTMP. On a node without ffmpeg, every page that plays says what is missing.
func TestE2EPagesWithoutFFmpeg(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--ffmpeg", "off", "--adapt", "off"}})
	s := harness.KeyedShow{URL: node.URL, Browser: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
	p := s.Open(s.URL + "/admin?new=broadcast")
	p.WaitText("#task-ffmpeg", "no ffmpeg")
	p.SaveScreenshot("new-broadcast-without-ffmpeg")
	p.Fill("#task-name", "my-room")
	p.Click("#task-create")
	p.WaitText("#ready-title", "my-room is ready")

	p.Visit(s.URL + "/")
	p.WaitText("#obs-url", "rtmp://127.0.0.1:")
	p.WaitText("#tools-ffmpeg", "no ffmpeg")
	p.Run(`q('#tools').scrollIntoView()`, nil)
	p.SaveScreenshot("start")
	var command string
	p.Run(`q('#ffmpeg').textContent`, &command)
	publish := func(replacements ...string) {
		args := strings.Fields(strings.NewReplacer(append(replacements, `"`, "", "640x360:rate=30", "160x90:rate=10", "-g 60", "-g 10")...).Replace(command))
		gatewaytest.StartProcess(t, "ffmpeg", exec.Command(gatewaytest.FFmpegs(t)[0], args[1:]...), nil) // Debian's, which lacks WHIP
	}

	const noSound = "This stream has no sound"
	p.Visit(s.URL + "/play/my-room")
	p.Until(`window.sluice?.session.connectedMs > 0`) // the viewer is there before the stream
	publish()
	p.WaitText("#warning", noSound)
	p.WaitText("#warning", "no ffmpeg")
	p.Until(`!q('#volume').checkVisibility() && !q('#sound').checkVisibility()`)
	p.SaveScreenshot("player-without-sound")
	p.Visit(s.URL + "/embed/my-room?mode=hls")
	p.WaitText("#warning", noSound)

	p.Visit(s.URL + "/healthz")
	p.Run(`await import('/client/v1/player.js'), document.body.append(document.createElement('sluice-player')), q('sluice-player').setAttribute('room', 'my-room')`, nil)
	p.Until(fmt.Sprintf(`q('sluice-player').shadowRoot.querySelector('[part=warning]').textContent.includes(%q)`, noSound))

	publish("/my-room/", "/my-room/reordered/", "-profile:v baseline", "", "-bf 0", "-bf 2")
	p.Visit(s.URL + "/play/my-room?publication=reordered")
	p.WaitText("#notice-title", "This stream cannot be played")
	p.WaitText("#notice-detail", "no ffmpeg")
	p.SaveScreenshot("player-with-b-frames")

	p.Visit(s.URL + "/meet/my-room?name=Ann&auto=1&video=none&audio=0")
	p.Until(`['has no sound', 'cannot be played'].every((text) =>
		[...document.querySelectorAll('.tile-fault')].some((e) => e.innerText.includes(text) && e.innerText.includes('no ffmpeg')))`)
	p.SaveScreenshot("meet-without-ffmpeg")
}
