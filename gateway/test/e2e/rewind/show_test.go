//go:build e2e && linux

package rewind_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const (
	fps = 10
	// lastFrame is the number of the frame that the page presented last.
	lastFrame = `__probe.frames.at(-1)?.[2]`
	playsLive = `sluice.mode === 'webrtc' && ` + harness.IsPlaying
)

// show is a node with a room whose past is stored, and a browser.
type show struct {
	harness.HLSShow
	t *testing.T
}

type span struct {
	From, To time.Time
	Open     bool
	first    int // the number of its first frame, which is not the encoder's first if the node was busy
}

// startShow creates the room, with more JSON fields and flags. The node uses Debian's ffmpeg.
func startShow(t *testing.T, fields string, more ...string) show {
	t.Helper()
	return startShowOf(t, nil, fields, more...)
}

// startShowOf is like startShow, with the command that runs the node.
func startShowOf(t *testing.T, command []string, fields string, more ...string) show {
	t.Helper()
	flags := append([]string{"--rtmp", "127.0.0.1:0", "--ffmpeg", gatewaytest.FFmpegs(t)[0], "--record-min-free", "0"}, more...)
	fields = `"hls":true,"wait":true,"dvr":{"keep":3600,"viewers":true},` + fields
	return show{harness.StartHLSShow(t, fields, gatewaytest.BinaryOptions{Command: command, Flags: flags}, gatewaytest.BrowserOptions{}), t}
}

// publish sends a tone and frames that are numbered from first. The returned function stops that.
func (s show) publish(first int) (stop func()) {
	s.t.Helper()
	return s.encode(fmt.Sprintf(`-re -f lavfi -i testsrc2=size=416x234:rate=%[1]d -re -f lavfi -i sine=frequency=440 -vf %s
		-c:v libx264 -profile:v baseline -preset ultrafast -tune zerolatency -pix_fmt yuv420p -g %[1]d -b:v 300k -c:a aac`, fps, gatewaytest.BarcodeFilter(first)))
}

// encode publishes by RTMP with Debian's ffmpeg, given its inputs and codecs.
func (s show) encode(options string) (stop func()) {
	s.t.Helper()
	var room struct{ URLs struct{ RTMP string } }
	s.get("/v1/rooms/show", &room)
	args := strings.Fields("-nostdin -loglevel warning " + options + " -f flv " + room.URLs.RTMP + "?token=publish-key")
	encoder := gatewaytest.StartProcess(s.t, "ffmpeg", exec.Command(gatewaytest.FFmpegs(s.t)[0], args...), nil)
	return func() { _ = encoder.Stop(syscall.SIGINT, testwait.HangGuard) } // ffmpeg reports the signal as a failure
}

func (s show) get(path string, out any) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.Call("GET", path, "")), out); err != nil {
		s.t.Fatal(err)
	}
}

// awaitSpans waits until the room has count spans, of which the last satisfies ok.
func (s show) awaitSpans(count int, what string, ok func(span) bool) []span {
	s.t.Helper()
	var timeline struct{ Items []span }
	testwait.Eventually(s.t, what, func() bool {
		s.get("/v1/rooms/show/dvr", &timeline)
		return len(timeline.Items) == count && ok(timeline.Items[count-1])
	})
	return timeline.Items
}

// awaitStored waits until the last of count spans has a length, and returns it.
func (s show) awaitStored(count int, length time.Duration) span {
	s.t.Helper()
	var spans []span
	for reached := time.Duration(0); reached < length; { // in steps, because each wait is limited
		spans = s.awaitSpans(count, "a longer span", func(last span) bool { return last.To.Sub(last.From) > reached })
		reached = spans[count-1].To.Sub(spans[count-1].From)
	}
	last := spans[count-1]
	last.first = s.firstFrame(last)
	return last
}

// firstFrame reads the barcode at the start of a span, without a browser.
func (s show) firstFrame(stored span) (number int) {
	s.t.Helper()
	const cells = gatewaytest.BarcodeBits + 4
	clip := s.Call("GET", "/dvr/show/clip.mp4?from="+rfc3339(stored.From)+"&to="+rfc3339(stored.From.Add(time.Second)), "")
	row := recordingtest.FFmpeg(s.t, "-v", "error", "-i", harness.WriteFileIn(s.t, s.t.TempDir(), "start.mp4", []byte(clip)), "-frames:v", "1",
		"-vf", fmt.Sprintf("crop=%d:24:0:0,scale=%d:1:flags=area", 24*cells, cells), "-pix_fmt", "gray", "-f", "rawvideo", "-")
	for bit := range gatewaytest.BarcodeBits {
		number |= int(row[bit+2]>>7) << bit
	}
	return number
}

// end ends the show without waiting for its publisher to return, and waits until the last of count spans is closed.
func (s show) end(count int, stop func()) {
	s.t.Helper()
	stop()
	s.Call("POST", "/v1/rooms/show/end", "")
	s.awaitSpans(count, "the end of the span", func(last span) bool { return !last.Open })
}

// watch opens a page that reads the numbers of the frames.
func (s show) watch(path string) harness.Page {
	p := s.Watch(path, gatewaytest.PageOptions{Barcode: true, Private: true})
	s.t.Cleanup(func() {
		if s.t.Failed() {
			var seen string
			p.Run(`JSON.stringify({frames: __probe.frames.map(([, , number]) => number), history: window.sluice?.session?.history})`, &seen)
			s.t.Logf("%s: %s", path, seen)
		}
	})
	return p
}

// firstFrameAfter runs an action that leaves the page's current frames, and returns the number of the
// first frame that is more than two seconds away from them.
func firstFrameAfter(p harness.Page, action func()) int {
	p.Run(`void (window.before = __probe.frames.length)`, nil)
	action()
	jump := fmt.Sprintf(`__probe.frames.map(([, , number]) => number).find((number, i, all) => i >= before && (i === 0 || Math.abs(number - all[i - 1]) > %d))`, 2*fps)
	p.Until(jump + ` !== undefined`)
	return int(p.Number(jump))
}

// awaitMotion waits until the page has shown another second.
func awaitMotion(p harness.Page) {
	p.Until(lastFrame + ` >= 0`)
	p.Until(fmt.Sprintf(`%s > %v`, lastFrame, p.Number(lastFrame)+fps))
}

// checkFrame checks that a frame's number is within a second and a half of the expected one. A clip begins at a
// keyframe, and a busy browser does not present every frame.
func checkFrame(t *testing.T, what string, got, want int) {
	t.Helper()
	if got < 0 || max(got-want, want-got) > fps*3/2 {
		t.Fatalf("%s: got the frame %d, want about %d", what, got, want) // before the page loses the frames that watch logs
	}
}

// frameAt returns the number of the frame at a time, in a span.
func frameAt(s span, at time.Time) int { return s.first + int(at.Sub(s.From)*fps/time.Second) }

func rfc3339(at time.Time) string { return at.UTC().Format(time.RFC3339Nano) }
