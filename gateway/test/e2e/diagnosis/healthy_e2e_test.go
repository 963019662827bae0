//go:build e2e && long && linux

package diagnosis_test

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// healthyPublisher is a client that publishes to the room demo.
type healthyPublisher struct {
	name string
	// veth puts a link between the node and clients that do not use loopback.
	veth  bool
	start func(t *testing.T, base string, b *gatewaytest.Browser, clients *gatewaytest.Namespace)
}

// minFrameRate is what a healthy viewer decodes at least, in frames per second.
const minFrameRate = 10

// commonPublishers returns the clients that most users publish with.
func commonPublishers() []healthyPublisher {
	return []healthyPublisher{
		{"ffmpeg", false, func(t *testing.T, base string, _ *gatewaytest.Browser, _ *gatewaytest.Namespace) {
			t.Helper()
			gatewaytest.StartFFmpeg(t, base+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180"})
		}},
		{"OBS at High profile", false, publishHigh},
		{"GStreamer", true, func(t *testing.T, base string, _ *gatewaytest.Browser, clients *gatewaytest.Namespace) {
			t.Helper()
			gatewaytest.StartGStreamer(t, clients, base+"/whip/demo", "", "H264")
		}},
		{"Chromium", false, browserPublisher("h264")},
	}
}

// pictureDataPublishers returns clients whose keyframes and frame ends the node has to find in
// the picture data.
func pictureDataPublishers() []healthyPublisher {
	return []healthyPublisher{
		{"markers on parameter sets", false, publishStrayMarkers},
		{"AV1 from Chromium", false, browserPublisher("av1")},
		{"VP9 from Chromium", false, browserPublisher("vp9")},
	}
}

func TestE2EHealthyPublishers(t *testing.T) {
	for _, p := range commonPublishers() {
		t.Run(p.name, func(t *testing.T) { p.playsWithoutCause(t, 10*time.Second) })
	}
}

func TestE2EKeyframesFromPictureData(t *testing.T) {
	for _, p := range pictureDataPublishers() {
		t.Run(p.name, func(t *testing.T) { p.playsWithoutCause(t, 5*time.Second) })
	}
}

// playsWithoutCause plays the publisher in Chromium for at least length, and returns what it
// decoded. No session may have a cause at any time.
func (p healthyPublisher) playsWithoutCause(t *testing.T, length time.Duration) harness.PlaybackWindow {
	t.Helper()
	options := gatewaytest.BinaryOptions{Flags: []string{"--open", "--turn", "off"}}
	var clients *gatewaytest.Namespace
	if p.veth {
		lab := gatewaytest.NewLab(t)
		options.Host, options.Namespace, clients = "10.9.0.1", lab.Namespace("srv"), lab.Namespace("cli")
		lab.Veth("eth0", options.Namespace, netip.MustParsePrefix("10.9.0.1/24"), clients, netip.MustParsePrefix("10.9.0.2/24"))
	}
	node := gatewaytest.StartBinary(t, options)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: clients})
	machine := realtime.Watch(t)
	p.start(t, node.URL, b, clients)
	viewer := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{})
	viewer.Resize(320, 240) // less to draw
	before := viewer.WaitFrames(30, harness.JoinLimit)
	harness.Pause(t, length)
	after := viewer.Wait("more frames", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return harness.WindowBetween(before, r).Frames >= int(minFrameRate*length.Seconds())
	})
	// The node logs the first appearance of every cause.
	log := node.Output()
	if !slices.ContainsFunc(log, func(line string) bool { return strings.Contains(line, "publication started") }) {
		t.Errorf("got a log without the publication:\n%s", strings.Join(log, "\n"))
	}
	for _, line := range log {
		if strings.Contains(line, "session has a problem") || strings.Contains(line, "session ended") {
			machine.Errorf("got %s, want no cause", line)
		}
	}
	return harness.WindowBetween(before, after)
}

func browserPublisher(codec string) func(*testing.T, string, *gatewaytest.Browser, *gatewaytest.Namespace) {
	return func(t *testing.T, base string, b *gatewaytest.Browser, _ *gatewaytest.Namespace) {
		t.Helper()
		harness.PublishFromPage(t, b, base+"/publish/demo?auto=1&width=320&height=180&fps=30&codec="+codec)
	}
}

// publishHigh sends what OBS sends by default: High at a constant bit rate with filler data,
// announced as Baseline.
func publishHigh(t *testing.T, base string, _ *gatewaytest.Browser, _ *gatewaytest.Namespace) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "high.h264")
	harness.FFmpeg(t, append(strings.Fields("-f lavfi -i testsrc2=size=320x180:rate=30 -t 8 -c:v libx264 -preset veryfast -profile:v high "+
		"-bf 0 -g 240 -sc_threshold 0 -b:v 1M -maxrate 1M -bufsize 1M -x264-params nal-hrd=cbr -f h264"), file)...)
	video, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	tone := recordingtest.Tone(t).Frames
	obs, err := gatewaytest.StartOBS(t.Context(), gatewaytest.OBSOptions{
		URL: base + "/whip/demo", Video: gatewaytest.LoopH264(video), Audio: func(n int) []byte { return tone[n%len(tone)] },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := obs.Stop(); err != nil {
			t.Errorf("OBS: %v", err)
		}
	})
}

// publishStrayMarkers sets the marker on every H264 packet without a slice, as some cameras do.
func publishStrayMarkers(t *testing.T, base string, _ *gatewaytest.Browser, _ *gatewaytest.Namespace) {
	t.Helper()
	mark := func(packets []*rtp.Packet) []*rtp.Packet {
		const sei, aggregate = 6, 24 // the packetizer aggregates only SPS and PPS
		for _, p := range packets {
			kind := p.Payload[0] & 0x1f
			p.Marker = p.Marker || kind == sei || kind == aggregate
		}
		return packets
	}
	gatewaytest.PublishClips(t, base+"/whip/demo", gatewaytest.Way{}, &recordingtest.Sender{
		Clip: recordingtest.Video(t, "H264", recordingtest.Small),
		Edit: func(_ time.Duration, f *recordingtest.Frame) { f.Network = mark },
	})
}
