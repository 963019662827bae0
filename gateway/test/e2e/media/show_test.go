//go:build e2e && long && linux

package media_test

import (
	"bytes"
	"math"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media/ivfreader"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const (
	clipFrames = 600
	clipCell   = 16 // pixels of a barcode cell
	// longGOP is the frames in ten seconds.
	longGOP = 300
)

// clip is video in which each frame shows its number. Only the first is a keyframe.
type clip struct {
	codec  string
	frames [][]byte
}

func encodeClip(t *testing.T, file, size, rate string, options ...string) []byte {
	t.Helper()
	path, frames := filepath.Join(t.TempDir(), file), strconv.Itoa(clipFrames)
	args := []string{
		"-f", "lavfi", "-i", "testsrc2=rate=30:size=" + size, "-vf", gatewaytest.SmallBarcodeFilter(0, clipCell),
		"-frames:v", frames, "-g", frames, "-keyint_min", frames, "-b:v", rate, "-pix_fmt", "yuv420p",
	}
	harness.FFmpeg(t, append(append(args, options...), path)...)
	return readFile(t, path)
}

func h264Clip(t *testing.T, size, rate string) clip {
	t.Helper()
	frame := gatewaytest.LoopH264(encodeClip(t, "clip.h264", size, rate, "-c:v", "libx264", "-profile:v", "baseline", "-preset", "ultrafast", "-sc_threshold", "0"))
	c := clip{codec: "H264"}
	for n := range clipFrames {
		c.frames = append(c.frames, frame(n))
	}
	return c
}

func vp8Clip(t *testing.T) clip {
	t.Helper()
	reader, _, err := ivfreader.NewWith(bytes.NewReader(encodeClip(t, "clip.ivf", "320x180", "300k", "-c:v", "libvpx", "-deadline", "realtime", "-cpu-used", "8")))
	if err != nil {
		t.Fatal(err)
	}
	c := clip{codec: "VP8"}
	for range clipFrames {
		frame, _, err := reader.ParseNextFrame()
		if err != nil {
			t.Fatal(err)
		}
		c.frames = append(c.frames, frame)
	}
	return c
}

// show is a publisher that, like OBS, ignores keyframe requests. It sends a keyframe by starting its clip again.
type show struct {
	t    *testing.T
	node *gatewaytest.Binary

	mu        sync.Mutex  // guards the fields below
	gop       int         // frames from one keyframe to the next
	sent      []time.Time // the frames since the last keyframe
	previous  []time.Time // and those before it
	keyframes int
}

func startShow(t *testing.T, node *gatewaytest.Binary, way gatewaytest.Way, c clip) *show {
	t.Helper()
	s := &show{t: t, node: node, gop: longGOP}
	video := &recordingtest.Sender{Clip: recordingtest.FakeVideo(c.codec, recordingtest.Small), Edit: func(_ time.Duration, f *recordingtest.Frame) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.sent) >= s.gop {
			s.sent, s.previous = nil, s.sent
		}
		if len(s.sent) == 0 {
			s.keyframes++
		}
		f.Data = nil
		if n := len(s.sent); n < len(c.frames) {
			f.Data, s.sent = c.frames[n], append(s.sent, time.Now())
		}
	}}
	gatewaytest.PublishClips(t, node.URL+"/whip/demo", way, video, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
	// pion's first frame has no picture ID, and Firefox decodes nothing that depends on it.
	s.awaitFrame(1)
	s.restart(longGOP)
	return s
}

// startChromiumShow starts a node with a show. Nil is the command of this tree.
func startChromiumShow(t *testing.T, command []string, c clip) *show {
	t.Helper()
	return startShow(t, gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Command: command, Flags: []string{"--turn", "off"}}), gatewaytest.Way{}, c)
}

// startDesktopShow starts a show in the desktop's namespace.
func startDesktopShow(t *testing.T, d *harness.Desktop) *show {
	t.Helper()
	var conn net.PacketConn
	err := d.NS.Do(func() (err error) {
		conn, err = net.ListenPacket("udp4", harness.DesktopAddress+":0")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	mux := webrtc.NewICEUDPMux(nil, conn)
	t.Cleanup(func() { _ = mux.Close() })
	return startShow(t, d.Node, gatewaytest.Way{HTTP: d.NS.Client(), Tune: func(s *webrtc.SettingEngine) {
		s.SetICEUDPMux(mux)
		s.SetIPFilter(func(net.IP) bool { return true })
	}}, vp8Clip(t))
}

// restart sends a keyframe now and then every gop frames. It returns a few frames later.
func (s *show) restart(gop int) {
	s.mu.Lock()
	s.gop, s.sent, s.previous = gop, nil, s.sent
	s.mu.Unlock()
	s.awaitFrame(5)
}

// awaitFrame waits until a frame of the current group of pictures is sent.
func (s *show) awaitFrame(n int) {
	testwait.Eventually(s.t, "the show sends a frame", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.sent) > n
	})
}

func (s *show) keyframesSent() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keyframes
}

// opener is a browser.
type opener interface {
	Open(url string, o gatewaytest.PageOptions) *gatewaytest.Page
}

// open opens a page that reads the show's frame numbers. link may be nil.
func (s *show) open(b opener, url string, link *gatewaytest.UDPRelay) *gatewaytest.Page {
	return b.Open(url, gatewaytest.PageOptions{Barcode: true, Cell: clipCell, Via: link})
}

// playFromCache opens a page and waits until its video moves. The show sends no keyframe once the
// page has connected, so only the node's cache can start the video, however slow the machine is.
func (s *show) playFromCache(b opener, url string, link *gatewaytest.UDPRelay) *gatewaytest.Page {
	s.t.Helper()
	// Until then, keyframes keep the cache from expiring.
	s.restart(longGOP / 2)
	p := s.open(b, url, link)
	p.WaitFor("window.__probe.connections[0]?.connectionState === 'connected'", harness.JoinLimit)
	s.mu.Lock()
	s.gop = math.MaxInt
	s.mu.Unlock()
	p.Wait("moving video without a new keyframe", harness.JoinLimit, func(gatewaytest.Report) bool {
		numbers := map[int]bool{}
		for _, f := range p.Frames() {
			numbers[f.Number] = true
		}
		return len(numbers) > 15
	})
	return p
}

// timeToFirstFrame waits for a page's first frame, and returns its time since the page began to connect.
func timeToFirstFrame(p *gatewaytest.Page) time.Duration {
	r := p.WaitFrames(1, harness.JoinLimit)
	return harness.Milliseconds(r.FirstFrame - r.Started)
}

// warmBrowser starts Chromium and plays the shows once, because its first page is slower.
func warmBrowser(t *testing.T, shows ...*show) *gatewaytest.Browser {
	t.Helper()
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, s := range shows {
		p := s.open(b, s.node.URL+"/play/demo", nil)
		p.WaitFrames(30, harness.JoinLimit)
		p.Close()
	}
	return b
}
