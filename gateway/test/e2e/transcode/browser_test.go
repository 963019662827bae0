//go:build e2e && long && linux

package transcode_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// ladderFlags let a node transcode however slow its encoder measures.
func ladderFlags(program string, more ...string) []string {
	return append([]string{"--turn", "off", "--ffmpeg", program, "--transcode-slots", "2"}, more...)
}

// watchOverWeakLink publishes a file of some width. One page plays it over a link of 500 kbit/s,
// which carries only the rung of a quarter of that width. The other page gets the source.
func watchOverWeakLink(t *testing.T, file string, width int, flags []string) (node *gatewaytest.Binary, weak, strong *gatewaytest.Page) {
	t.Helper()
	node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: flags})
	room := fixture.NewLadderRoom(t, http.DefaultClient, node.URL, "demo", "")
	browser, link := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), gatewaytest.NewUDPRelay(t, node.Media, 1, nil, nil)
	harness.LadderPublish(t, file, room)
	link.Downlink(gatewaytest.Narrow(500))
	weak = browser.Open(node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{Via: link, Barcode: true, Cell: 6})
	weak.Resize(240, 160) // painting in software would take the CPU from the transcoder
	harness.LadderAwaitWidth(t, weak, width/4)
	strong = browser.Open(node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{Barcode: true})
	strong.Resize(240, 160)
	harness.LadderAwaitWidth(t, strong, width)
	return node, weak, strong
}

// watchInFirefox publishes a file of some width to Firefox, whose new profile has no H264.
func watchInFirefox(t *testing.T, program, file string, width int) *gatewaytest.Page {
	t.Helper()
	d := harness.StartDesktop(t, ladderFlags(program, harness.FirefoxFlags...)...)
	room := fixture.NewLadderRoom(t, d.NS.Client(), d.Node.URL, "demo", "")
	gatewaytest.StartProcess(t, "publisher", d.NS.Command(t.Context(), gatewaytest.Tool(t, "ffmpeg"), harness.LadderPublishArgs(file, room.WHIP())...), nil)
	room.Await("idle", "")
	page := d.Firefox.Open(d.Node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{Barcode: true})
	harness.LadderAwaitWidth(t, page, width)
	if got := page.Report().In("video").Codec; !strings.HasSuffix(got, "VP8") {
		t.Errorf("got the codec %q, want VP8", got)
	}
	return page
}

// watchBFrames plays a publisher that stamps its B-frames in decoding order. It returns once the
// page has the repaired video, whose size is that of the source.
func watchBFrames(t *testing.T, program, size, rate string) (*gatewaytest.Binary, *gatewaytest.Page) {
	t.Helper()
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: ladderFlags(program)})
	room := fixture.NewLadderRoom(t, http.DefaultClient, node.URL, "demo", "")
	sender, _ := harness.LadderSender(t, size, rate, "12", "-bf 2 -b_strategy 0 -g 60 -vf "+gatewaytest.BarcodeFilter(0))
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	gatewaytest.PublishClips(t, room.WHIP(), gatewaytest.Way{}, sender, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
	testwait.Eventually(t, "B-frames have been sent", func() bool { return sender.Sent() > 30 })
	page := browser.Open(node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{Barcode: true})
	page.Resize(240, 160)
	awaitJob(room)
	before := page.Report().In("video").KeyFramesDecoded
	page.Wait("a keyframe of the rung", harness.UIHangGuard, func(r gatewaytest.Report) bool {
		return r.In("video").KeyFramesDecoded > before+1 // the first may be the source's
	})
	return node, page
}

// checkPictures waits until a page has shown 30 more pictures of a width, with audio, and checks
// that they were in order.
func checkPictures(t *testing.T, page *gatewaytest.Page, width int) {
	t.Helper()
	before, from := page.Report(), len(page.Frames())
	// The number is -1 if the barcode was unreadable.
	numbers := fmt.Sprintf(`__probe.frames.slice(%d).filter(([, , n, width]) => n >= 0 && width === %d).map(([, , n]) => n)`, from, width)
	page.WaitFor(`new Set(`+numbers+`).size >= 30`, harness.UIHangGuard)
	var shown []int
	page.Eval(numbers, &shown)
	for i := 1; i < len(shown); i++ {
		if back := shown[i-1] - shown[i]; back > 0 && back <= 30 { // a larger step is the clip's loop
			t.Errorf("width %d: got the pictures %v, want them in order", width, shown)
			break
		}
	}
	page.Wait("audio", harness.JoinLimit, func(r gatewaytest.Report) bool { return harness.WindowBetween(before, r).Energy > 0 })
	harness.CheckNoPageErrors(t, page)
}

func TestE2ETranscodeWeakLink(t *testing.T) {
	file := harness.LadderFileAt(t, "640x360", 800, 10)
	ladderVersions(t, func(t *testing.T, program string) {
		_, weak, strong := watchOverWeakLink(t, file, 640, ladderFlags(program, "--transcode-ladder", "90:200k"))
		checkPictures(t, weak, 160)
		checkPictures(t, strong, 640)
	})
}

// One version of ffmpeg is enough, because TestE2ETranscodeKilledAndStopped gets VP8 from both.
func TestE2ETranscodeFirefox(t *testing.T) {
	checkPictures(t, watchInFirefox(t, gatewaytest.FFmpegs(t)[0], harness.LadderFileAt(t, "416x234", 200, 10), 416), 416)
}

func TestE2ETranscodeBFrames(t *testing.T) {
	ladderVersions(t, func(t *testing.T, program string) {
		_, page := watchBFrames(t, program, "384x96", "200k")
		checkPictures(t, page, 384)
	})
}
