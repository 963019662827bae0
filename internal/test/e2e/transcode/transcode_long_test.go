//go:build e2e && long && linux

package transcode_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// ladderVersions runs a test with each version of ffmpeg.
func ladderVersions(t *testing.T, body func(t *testing.T, program string)) {
	t.Helper()
	for i, program := range gatewaytest.FFmpegs(t) {
		t.Run([]string{"old", "new"}[i], func(t *testing.T) { body(t, program) })
	}
}

// ladderCheckMoving observes pages for 10 s. Each must decode nearly all frames, and show
// changing pictures of its width, in order.
func ladderCheckMoving(t *testing.T, pages map[int]*gatewaytest.Page) {
	t.Helper()
	before, from := make(map[int]gatewaytest.Report), time.Now()
	for width, page := range pages {
		before[width] = page.Report()
	}
	harness.Pause(t, 10*time.Second)
	until := time.Now()
	for width, page := range pages {
		after := page.Report()
		var shown []gatewaytest.Shown
		var steps, back, last int
		for _, f := range page.Frames() {
			// The clip has 120 frames.
			if step := (f.Number - last + 120) % 120; f.At.After(from) && f.At.Before(until) && f.Number >= 0 && step > 0 {
				shown, steps = append(shown, gatewaytest.Shown{At: f.At, Layer: f.Width}), steps+1
				if step > 60 {
					back++
				}
			}
			if f.Number >= 0 { // otherwise the barcode was unreadable
				last = f.Number
			}
		}
		v, w := gatewaytest.NewViewing(shown, from, until), harness.WindowBetween(before[width], after)
		t.Logf("%s, widths %v: %.1f fps decoded, %d different pictures shown, %d out of order, longest freeze %v",
			after.In("video").Codec, v.Layers(), w.Rate(), steps, back, v.Freeze())
		if !slices.Equal(v.Layers(), []int{width}) || w.Rate() < 27 || steps < 100 || back > 0 || v.Freeze() > 700*time.Millisecond || w.Energy == 0 {
			t.Errorf("want the width %d, 27 fps, 100 pictures in order, no freeze above 700 ms, and audio", width)
		}
		harness.CheckNoPageErrors(t, page)
	}
}

func TestE2ETranscodeWeakLink(t *testing.T) {
	file := harness.LadderFile(t, "1280x720", 2500)
	ladderVersions(t, func(t *testing.T, program string) {
		node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--ffmpeg", program}})
		room := fixture.NewLadderRoom(t, http.DefaultClient, node.URL, "demo", "")
		browser, link := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), gatewaytest.NewUDPRelay(t, node.Media, 1, nil, nil)
		harness.LadderPublish(t, file, room)
		link.Downlink(gatewaytest.Narrow(500))
		weak := browser.Open(node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{Via: link, Barcode: true, Cell: 6})
		weak.Resize(400, 300) // painting in software would take the CPU from the transcoder
		harness.LadderAwaitWidth(t, weak, 320)
		strong := browser.Open(node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{Barcode: true})
		strong.Resize(400, 300)
		harness.LadderAwaitWidth(t, strong, 1280)
		harness.Pause(t, 3*time.Second)
		ladderCheckMoving(t, map[int]*gatewaytest.Page{320: weak, 1280: strong})
		room.Await("running", "")
	})
}

// A new profile of Firefox has no H264.
func TestE2ETranscodeFirefox(t *testing.T) {
	file := harness.LadderFile(t, "640x360", 800)
	ladderVersions(t, func(t *testing.T, program string) {
		d := harness.StartDesktop(t, append([]string{"--ffmpeg", program}, harness.FirefoxFlags...)...)
		room := fixture.NewLadderRoom(t, d.NS.Client(), d.Node.URL, "demo", "")
		gatewaytest.StartProcess(t, "publisher", d.NS.Command(t.Context(), gatewaytest.Tool(t, "ffmpeg"), harness.LadderPublishArgs(file, room.WHIP())...), nil)
		room.Await("idle", "")
		page := d.Firefox.Open(d.Node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{Barcode: true})
		harness.LadderAwaitWidth(t, page, 640)
		harness.Pause(t, 3*time.Second)
		ladderCheckMoving(t, map[int]*gatewaytest.Page{640: page})
		if got := page.Report().In("video").Codec; !strings.HasSuffix(got, "VP8") {
			t.Errorf("got the codec %q, want VP8", got)
		}
	})
}

// The publisher stamps its B-frames in decoding order.
func TestE2ETranscodeBFrames(t *testing.T) {
	ladderVersions(t, func(t *testing.T, program string) {
		node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--ffmpeg", program}})
		room := fixture.NewLadderRoom(t, http.DefaultClient, node.URL, "demo", "")
		sender, _ := harness.LadderSender(t, "640x360", "800k", "4", "-bf 2 -b_strategy 0 -g 60 -vf "+gatewaytest.BarcodeFilter(0))
		browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
		gatewaytest.PublishClips(t, room.WHIP(), gatewaytest.Way{}, sender, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
		testwait.Eventually(t, "B-frames have been sent", func() bool { return sender.Sent() > 30 })
		page := browser.Open(node.URL+"/play/demo?fit=0", gatewaytest.PageOptions{Barcode: true})
		harness.LadderAwaitWidth(t, page, 640)
		harness.Pause(t, 3*time.Second)
		ladderCheckMoving(t, map[int]*gatewaytest.Page{640: page})
		room.Await("running", "")
	})
}

// The rung returns from the keyframe cache, which is nearly 10 s long at the kill.
func TestE2ETranscodeKilledAndStopped(t *testing.T) {
	ladderVersions(t, func(t *testing.T, program string) {
		l := newLadderLab(t, program, "640x360", "800k")
		viewer := gatewaytest.ViewPackets(t, l.Base, "demo", fixture.CodecNamed(t, "VP8"))
		fixture.LadderAwaitFrames(t, viewer, 10)
		for isKeyframe := false; !isKeyframe; { // the source's
			select {
			case p := <-viewer.Packets:
				isKeyframe = len(p.Payload) > 4 && p.Payload[0]&0x10 != 0 && p.Payload[4]&1 == 0
			case <-time.After(testwait.HangGuard):
				t.Fatal("got no keyframe")
			}
		}
		fixture.LadderAwaitFrames(t, viewer, 7*30)
		killed := l.interrupt(viewer, syscall.SIGKILL)
		fixture.LadderAwaitFrames(t, viewer, 60)
		stopped := l.interrupt(viewer, syscall.SIGSTOP)
		t.Logf("the rung is back %v after SIGKILL, and %v after SIGSTOP", killed, stopped)
		if killed > 5*time.Second || stopped > 8*time.Second {
			t.Error("want 5 s at most, and 8 s with the stall timeout and the backoff")
		}
		l.finish()
	})
}

// The program passes the probe and the trial, but its jobs neither read nor write.
func TestE2ETranscodeUnreadPipe(t *testing.T) {
	program := filepath.Join(t.TempDir(), "ffmpeg")
	script := fmt.Sprintf("#!/bin/sh\ncase \"$*\" in *matroska*flv*) exec /bin/sleep 600;; esac\nexec %q \"$@\"\n", gatewaytest.FFmpegs(t)[0])
	if err := os.WriteFile(program, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	l := newLadderLab(t, program, "640x360", "2000k")
	l.Await("unavailable", "stalled")
	if n := strings.Count(strings.Join(l.node.Output(), "\n"), "transcoding failed"); n != 1 {
		t.Errorf("got %d log entries for two stalls, want 1", n)
	}
	l.finish()
}

func TestE2ETranscodeMissingProgram(t *testing.T) {
	program := filepath.Join(t.TempDir(), "ffmpeg")
	if err := os.WriteFile(program, []byte("#!/nonexistent\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	l := newLadderLab(t, program, "640x360", "800k")
	l.Await("unavailable", "ffmpeg-missing")
	harness.Pause(t, 3*time.Second)
	l.finish()
}

// The only viewer is on an edge and lacks the source's codec. It keeps its session while
// the room and its publisher move to another node.
func TestE2ETranscodeEdgeAndMove(t *testing.T) {
	nodes := gatewaytest.StartNodes(t, 3, func(c *gateway.Config) { c.Relay, c.FFmpeg, c.TranscodeSlots = "always", gatewaytest.FFmpegs(t)[0], 2 })
	room := fixture.NewLadderRoom(t, nodes[0].Client, nodes[0].LocalURL(), "demo", "")
	sender, _ := harness.LadderSender(t, "320x180", "200k", "2", "")
	gatewaytest.PublishClips(t, room.WHIP(), gatewaytest.Way{}, sender)
	room.Await("idle", "")
	name := fixture.AsNode(nodes[0]).OwnerOf("demo")
	i := slices.IndexFunc(nodes, func(n *gatewaytest.Node) bool { return fixture.AsNode(n).Name() == name })
	owner, edge := nodes[i], nodes[(i+1)%len(nodes)]
	room.Base = edge.LocalURL()
	viewer := gatewaytest.ViewPackets(t, edge.LocalURL(), "demo", fixture.CodecNamed(t, "VP8"))
	fixture.LadderAwaitFrames(t, viewer, 30)
	if got := room.Await("running", "").Transcode.Node; got != name {
		t.Errorf("got the job on %s, want it on the owner %s", got, name)
	}

	fixture.AsNode(owner).Drain(time.Minute)
	var longest time.Duration
	_, last := fixture.LadderAwaitFrames(t, viewer, 1)
	for since := last; last.Sub(since) < 15*time.Second; {
		_, at := fixture.LadderAwaitFrames(t, viewer, 1)
		longest, last = max(longest, at.Sub(last)), at
	}
	t.Logf("the rung paused for at most %v during the move", longest.Round(time.Millisecond))
	if got := room.Await("running", "").Transcode.Node; got == name || longest > 5*time.Second {
		t.Errorf("got the job on %s, want it off the draining node within 5 s", got)
	}
}
