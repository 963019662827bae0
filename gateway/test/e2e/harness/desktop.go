//go:build e2e && linux

package harness

import (
	"encoding/json"
	"math"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// Desktop is a user's machine on a LAN: a namespace with a node and Firefox.
type Desktop struct {
	NS      *gatewaytest.Namespace
	Node    *gatewaytest.Binary
	Firefox *gatewaytest.Firefox
}

// DesktopAddress is the address of a Desktop in its namespace.
const DesktopAddress = "10.77.0.2"

// FirefoxFlags are what the README tells Firefox users. TURN is off because a
// relayed connection negotiates twice, which hides a lost keyframe.
var FirefoxFlags = []string{"--media", "0.0.0.0:8189", "--turn", "off"}

// StartDesktop creates the namespace and starts a node in it.
func StartDesktop(t *testing.T, flags ...string) *Desktop {
	t.Helper()
	lab := gatewaytest.NewLab(t)
	ns := lab.Namespace("desktop")
	lab.Veth("lan", ns, netip.MustParsePrefix(DesktopAddress+"/24"), lab.Namespace("router"), netip.MustParsePrefix("10.77.0.1/24"))
	if out, err := ns.Command(t.Context(), gatewaytest.Tool(t, "ip"), "route", "add", "default", "via", "10.77.0.1").CombinedOutput(); err != nil {
		t.Fatalf("add the default route: %v: %s", err, out)
	}
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Namespace: ns, Flags: flags})
	return &Desktop{NS: ns, Node: node, Firefox: gatewaytest.StartFirefox(t, ns)}
}

// Get decodes the JSON at a URL of the node.
func (d *Desktop) Get(t *testing.T, url string, out any) {
	t.Helper()
	resp, err := d.NS.Client().Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s, %v", url, resp.Status, err)
	}
}

// ServeTestdata serves the testdata folder on the desktop and returns its URL.
func (d *Desktop) ServeTestdata(t *testing.T) string {
	t.Helper()
	var listener net.Listener
	if err := d.NS.Do(func() (err error) { listener, err = net.Listen("tcp", "127.0.0.1:0"); return err }); err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.FileServer(http.Dir(filepath.Join(testenv.ModuleDir(t), "gateway/test/e2e/harness/testdata"))), ReadHeaderTimeout: JoinLimit}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() { _ = server.Close(); serving.Wait() })
	return "http://" + listener.Addr().String()
}

// Parameters of the clip from EncodeLongGOP.
const (
	longGOP     = 300 // frames: ten seconds
	LongGOPCell = 16  // pixels of a barcode cell
)

// encodeLongGOP returns VP8 frames that show their own numbers. Only the first is a keyframe.
func encodeLongGOP(t *testing.T) (frames [][]byte) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "video.ivf")
	FFmpeg(t, "-f", "lavfi", "-i", "testsrc2=size=320x180:rate=30", "-vf", gatewaytest.SmallBarcodeFilter(0, LongGOPCell), "-t", "10",
		"-c:v", "libvpx", "-deadline", "realtime", "-cpu-used", "8", "-g", "300", "-keyint_min", "300", "-b:v", "300k", path)
	frames = ReadIVF(t, path)
	if len(frames) != longGOP {
		t.Fatalf("got %d frames, want %d", len(frames), longGOP)
	}
	return frames
}

// PublishLongGOP publishes VP8 and Opus and, like OBS, ignores keyframe requests.
// The result is the time at which frame 0 was first sent.
func (d *Desktop) PublishLongGOP(t *testing.T, room string) time.Time {
	t.Helper()
	var conn net.PacketConn
	if err := d.NS.Do(func() (err error) { conn, err = net.ListenPacket("udp4", DesktopAddress+":0"); return err }); err != nil {
		t.Fatal(err)
	}
	mux := webrtc.NewICEUDPMux(nil, conn)
	t.Cleanup(func() { _ = mux.Close() })
	frames := encodeLongGOP(t)
	var startTime atomic.Int64
	video := &recordingtest.Sender{Clip: recordingtest.FakeVideo("VP8", recordingtest.Small), Edit: func(at time.Duration, f *recordingtest.Frame) {
		startTime.CompareAndSwap(0, time.Now().UnixNano())
		f.Data = frames[int(math.Round(at.Seconds()*30))%longGOP]
	}}
	opts := gatewaytest.Way{HTTP: d.NS.Client(), Tune: func(s *webrtc.SettingEngine) {
		s.SetICEUDPMux(mux)
		s.SetIPFilter(func(net.IP) bool { return true })
	}}
	gatewaytest.PublishClips(t, d.Node.URL+"/whip/"+room, opts, video, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
	// pion's first frame has no picture ID, and Firefox decodes nothing that depends on it.
	gatewaytest.Eventually(t, "the second keyframe is sent", func() bool { return video.Sent() > longGOP })
	return time.Unix(0, startTime.Load())
}
