//go:build e2e && long && linux

package gateway_test

import (
	"encoding/json"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media/ivfreader"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// desktop is a user's machine on a LAN: a namespace with a node and Firefox.
type desktop struct {
	ns      *gatewaytest.Namespace
	node    *gatewaytest.Binary
	firefox *gatewaytest.Firefox
}

const desktopAddress = "10.77.0.2"

// firefoxFlags are what the README tells Firefox users. TURN is off because a
// relayed connection negotiates twice, which hides a lost keyframe.
var firefoxFlags = []string{"--media", "0.0.0.0:8189", "--turn", "off"}

func startDesktop(t *testing.T, flags ...string) *desktop {
	t.Helper()
	lab := gatewaytest.NewLab(t)
	ns := lab.Namespace("desktop")
	lab.Veth("lan", ns, netip.MustParsePrefix(desktopAddress+"/24"), lab.Namespace("router"), netip.MustParsePrefix("10.77.0.1/24"))
	if out, err := ns.Command(t.Context(), gatewaytest.Tool(t, "ip"), "route", "add", "default", "via", "10.77.0.1").CombinedOutput(); err != nil {
		t.Fatalf("add the default route: %v: %s", err, out)
	}
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Namespace: ns, Flags: flags})
	return &desktop{ns: ns, node: node, firefox: gatewaytest.StartFirefox(t, ns)}
}

// get decodes the JSON at a URL of the node.
func (d *desktop) get(t *testing.T, url string, out any) {
	t.Helper()
	resp, err := d.ns.Client().Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s, %v", url, resp.Status, err)
	}
}

// serveTestdata serves the testdata folder on the desktop and returns its URL.
func (d *desktop) serveTestdata(t *testing.T) string {
	t.Helper()
	var listener net.Listener
	if err := d.ns.Do(func() (err error) { listener, err = net.Listen("tcp", "127.0.0.1:0"); return err }); err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.FileServer(http.Dir("testdata")), ReadHeaderTimeout: joinLimit}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() { _ = server.Close(); serving.Wait() })
	return "http://" + listener.Addr().String()
}

const (
	longGOP     = 300 // frames: ten seconds
	longGOPCell = 16  // pixels of a barcode cell
)

// encodeLongGOP returns VP8 frames that show their own numbers. Only the first is a keyframe.
func encodeLongGOP(t *testing.T) (frames [][]byte) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "video.ivf")
	ffmpeg(t, "-f", "lavfi", "-i", "testsrc2=size=320x180:rate=30", "-vf", gatewaytest.SmallBarcodeFilter(0, longGOPCell), "-t", "10",
		"-c:v", "libvpx", "-deadline", "realtime", "-cpu-used", "8", "-g", "300", "-keyint_min", "300", "-b:v", "300k", path)
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	reader, _, err := ivfreader.NewWith(file)
	for err == nil {
		var frame []byte
		if frame, _, err = reader.ParseNextFrame(); err == nil {
			frames = append(frames, frame)
		}
	}
	if !errors.Is(err, io.EOF) || len(frames) != longGOP {
		t.Fatalf("got %d frames and %v, want %d", len(frames), err, longGOP)
	}
	return frames
}

// publishLongGOP publishes VP8 and Opus and, like OBS, ignores keyframe requests.
// The result is the time at which frame 0 was first sent.
func (d *desktop) publishLongGOP(t *testing.T, room string) time.Time {
	t.Helper()
	var conn net.PacketConn
	if err := d.ns.Do(func() (err error) { conn, err = net.ListenPacket("udp4", desktopAddress+":0"); return err }); err != nil {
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
	opts := gatewaytest.Way{HTTP: d.ns.Client(), Tune: func(s *webrtc.SettingEngine) {
		s.SetICEUDPMux(mux)
		s.SetIPFilter(func(net.IP) bool { return true })
	}}
	gatewaytest.PublishClips(t, d.node.URL+"/whip/"+room, opts, video, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
	// pion's first frame has no picture ID, and Firefox decodes nothing that depends on it.
	gatewaytest.Eventually(t, "the second keyframe is sent", func() bool { return video.Sent() > longGOP })
	return time.Unix(0, startTime.Load())
}

// movingSince returns the time since which the video has moved without a stall, or end
// if it is frozen.
func movingSince(frames []gatewaytest.Frame, end time.Time) time.Time {
	const longestGap = 500 * time.Millisecond
	since, number := end, -1
	for i := len(frames) - 1; i >= 0 && since.Sub(frames[i].At) < longestGap; i-- {
		if f := frames[i]; f.Number != number && f.Number >= 0 {
			since, number = f.At, f.Number
		}
	}
	return since
}

// Firefox discards the first video packets of a session, so it depends on the replay of the keyframe cache.
func TestE2EFirefoxJoins(t *testing.T) {
	d := startDesktop(t, firefoxFlags...)
	epoch := d.publishLongGOP(t, "demo")
	for _, player := range []struct{ name, url string }{
		{"/play", d.node.URL + "/play/demo"},
		{"minimal page", d.serveTestdata(t) + "/minimal-whep.html?whep=" + d.node.URL + "/whep/demo"},
	} {
		for join := range 8 {
			page := d.firefox.Open(player.url, gatewaytest.PageOptions{Barcode: true, Cell: longGOPCell})
			page.WaitFor("window.__probe.connections[0]?.connectionState === 'connected'", joinLimit)
			pause(t, 4*time.Second)
			report, frames := page.Report(), page.Frames()
			var status struct{ Transport string }
			d.get(t, report.Session+"/status", &status)
			page.Close()

			started := time.UnixMilli(int64(report.Origin + report.Started))
			end := time.UnixMilli(int64(report.Origin + report.Now))
			wait := movingSince(frames, end).Sub(started).Round(time.Millisecond)
			var behind time.Duration
			if len(frames) > 0 {
				last := frames[len(frames)-1]
				behind = (last.At.Sub(epoch) - time.Duration(last.Number)*time.Second/30) % (10 * time.Second)
			}
			t.Logf("%s, join %d: keyframe %.1f s old, video moves after %v, %d ms behind live, %d frames decoded, %d PLIs",
				player.name, join+1, (started.Sub(epoch) % (10 * time.Second)).Seconds(), wait, behind.Milliseconds(),
				report.In("video").FramesDecoded, report.In("video").PliCount)
			if status.Transport != "udp" || report.Connections != 1 {
				t.Errorf("%s, join %d: got %d connections, the last by %q, want one by udp", player.name, join+1, report.Connections, status.Transport)
			}
			if wait > time.Second || behind > 500*time.Millisecond {
				t.Errorf("%s, join %d: want moving video within 1 s, and at most 500 ms behind live after 4 s", player.name, join+1)
			}
		}
	}
}

func TestE2EFirefoxHealthyMinute(t *testing.T) {
	d := startDesktop(t, firefoxFlags...)
	publisher := d.firefox.Open(d.node.URL+"/publish/demo?auto=1&codec=vp8&width=320&height=180&fps=15", gatewaytest.PageOptions{})
	publisher.Wait("frames sent", joinLimit, func(r gatewaytest.Report) bool { return r.Out("video").FramesEncoded > 15 })
	viewer := d.firefox.Open(d.node.URL+"/play/demo", gatewaytest.PageOptions{})
	before, sent := viewer.WaitFrames(15, joinLimit), encodedFrames(publisher)()
	for range 60 {
		pause(t, time.Second)
		var list struct {
			Items []struct{ Role, State, Cause, Transport string }
		}
		d.get(t, d.node.URL+"/v1/rooms/demo/sessions", &list)
		if len(list.Items) != 2 {
			t.Fatalf("got sessions %+v, want a publisher and a viewer", list.Items)
		}
		for _, s := range list.Items {
			if s.State != "live" || s.Cause != "" || s.Transport != "udp" {
				t.Fatalf("got %+v, want a live session by udp without a cause", s)
			}
		}
	}
	decoded, sent := windowBetween(before, viewer.Report()).frames, encodedFrames(publisher)()-sent
	t.Logf("%d of %d frames decoded", decoded, sent)
	if sent < 300 || decoded < sent*9/10 {
		t.Errorf("got %d of %d frames, want 90 %% of at least 300", decoded, sent)
	}
	if log := strings.Join(d.node.Output(), "\n"); strings.Contains(log, "session has a problem") {
		t.Error("the node logged a session problem")
	}
	checkNoPageErrors(t, publisher, viewer)
}

// Firefox cannot reach a node with the default flags. The pages must say why.
func TestE2EFirefoxOnLoopback(t *testing.T) {
	d := startDesktop(t)
	resp, err := d.ns.Client().Post(d.node.URL+"/v1/rooms", "application/json", strings.NewReader(`{"name":"demo","wait":true}`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	for _, path := range []string{"/publish/demo?auto=1&codec=vp8&width=320&height=180", "/play/demo"} {
		page := d.firefox.Open(d.node.URL+path, gatewaytest.PageOptions{})
		page.WaitFor("window.sluice?.session.history.some((entry) => entry.state === 'lost')", joinLimit)
		var causes []string
		page.Eval("window.sluice.session.history.filter((entry) => entry.state === 'lost').map((entry) => entry.detail)", &causes)
		if causes[0] != "unreachable" {
			t.Errorf("%s: got the cause %q, want unreachable", path, causes[0])
		}
		page.WaitFor("/Firefox.*--media 0.0.0.0:8189.*opens the media port/.test(document.body.innerText)", joinLimit)
		page.Close()
	}
}

// A new profile of Firefox has no OpenH264 plug-in.
func TestE2EFirefoxWithoutH264(t *testing.T) {
	d := startDesktop(t, firefoxFlags...)
	gatewaytest.StartFFmpeg(t, d.node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", FPS: 15, Namespace: d.ns})
	page := d.firefox.Open(d.node.URL+"/play/demo", gatewaytest.PageOptions{})
	page.WaitFor("document.body.dataset.phase === 'refused'", joinLimit)
	var notice string
	page.Eval("document.querySelector('#notice').innerText", &notice)
	if !strings.Contains(notice, "no H264 decoder") || !strings.Contains(notice, "OpenH264") || strings.Contains(notice, "offer") || strings.Contains(notice, "publisher") {
		t.Errorf("got %q, want it to name H264 and the OpenH264 plug-in, and not to blame the offer or the publisher", notice)
	}
}
