//go:build e2e && long && linux

package encoders_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// cameraPipeline has AAC, so that a running source needs a child process.
const cameraPipeline = "videotestsrc is-live=true ! video/x-raw,format=I420,width=160,height=96,framerate=25/1 ! " +
	"x264enc tune=zerolatency speed-preset=ultrafast key-int-max=25 ! rtph264pay name=pay0 " +
	"audiotestsrc is-live=true ! audioconvert ! avenc_aac ! rtpmp4gpay name=pay1"

// cameraSite is a camera and a node that may reach it.
type cameraSite struct {
	t       *testing.T
	camera  camera.GStreamer
	node    *gatewaytest.Binary
	pidFile string
}

func startCameraSite(t *testing.T) cameraSite {
	t.Helper()
	s := cameraSite{t: t, camera: camera.StartGStreamer(t, 0, cameraPipeline), pidFile: filepath.Join(t.TempDir(), "pid")}
	s.node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Command: []string{"sh", "-c", `printf $$ >"$0"; exec "$@"`, s.pidFile, gatewaytest.Build(t)},
		Flags:   []string{"--rtmp=off", "--rtsp=:0", "--ffmpeg", gatewaytest.FFmpegs(t)[0], fmt.Sprint("--dial-allow=127.0.0.1/32:", s.camera.Port)},
	})
	return s
}

// cameraResponse holds fields of a source or a room.
type cameraResponse struct {
	State, Cause string
	URLs         struct{ RTSP string }
}

func (s cameraSite) request(status int, method, path, body string) (fields cameraResponse) {
	s.t.Helper()
	if err := json.Unmarshal(harness.Request(s.t, status, method, s.node.URL+"/v1/rooms"+path, body), &fields); err != nil {
		s.t.Fatal(err)
	}
	return fields
}

func (s cameraSite) addRoom(room string, onDemand bool) {
	s.t.Helper()
	s.request(201, "POST", "", `{"rtsp":true,"name":"`+room+`"}`)
	s.request(201, "PUT", "/"+room+"/sources/main", fmt.Sprintf(`{"url":"rtsp://admin@127.0.0.1:%d/0","secret":"p@ss:w/rd","on_demand":%t}`, s.camera.Port, onDemand))
}

// await waits for longer than a source lingers or backs off.
func (s cameraSite) await(room, state, cause string) {
	s.t.Helper()
	start := time.Now()
	testwait.Within(s.t, time.Minute, state+" "+cause, func() bool {
		got := s.request(200, "GET", "/"+room+"/sources/main", "")
		return got.State == state && got.Cause == cause
	})
	s.t.Log(state, cause, "after", time.Since(start).Round(time.Millisecond))
}

// probe requires that ffprobe decodes at least ten frames of each track of the RTSP output. It reads
// a number of packets, because a few seconds of timestamps may be empty if the camera was starved.
func (s cameraSite) probe(room string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), testwait.HangGuard)
	defer cancel()
	const options = "-v error -rtsp_transport tcp -read_intervals %+#400 -count_frames -show_entries stream=codec_name,width,nb_read_frames -of csv=p=0 "
	out, err := exec.CommandContext(ctx, gatewaytest.Tool(s.t, "ffprobe"), strings.Fields(options+s.request(200, "GET", "/"+room, "").URLs.RTSP)...).CombinedOutput()
	if want := regexp.MustCompile(`^h264,160,\d\d+\s+opus,\d\d+\s*$`); err != nil || !want.Match(out) {
		s.t.Fatalf("ffprobe: got %q and %v, want %v", out, err, want)
	}
}

// usage returns the established connections to the camera and the node's children, by the kernel's lists.
func (s cameraSite) usage() (connections, children int) {
	count := func(glob, pattern string) (n int) {
		files, _ := filepath.Glob(glob)
		for _, file := range files {
			text, _ := os.ReadFile(file) // the process may have ended
			n += len(regexp.MustCompile(pattern).FindAll(text, -1))
		}
		return n
	}
	pid, err := os.ReadFile(s.pidFile)
	if err != nil {
		s.t.Fatal(err)
	}
	return count("/proc/net/tcp", fmt.Sprintf(":%04X 01 ", s.camera.Port)), count("/proc/[0-9]*/stat", fmt.Sprintf(`\) . %s `, pid))
}

func (s cameraSite) awaitUsage(want int) {
	s.t.Helper()
	testwait.Eventually(s.t, fmt.Sprint(want, " connections and child processes"), func() bool {
		connections, children := s.usage()
		return connections == want && children == want
	})
}

func TestE2ECameraStallsAndRestarts(t *testing.T) {
	t.Parallel()
	s := startCameraSite(t)
	s.addRoom("yard", false)
	s.await("yard", "live", "")
	viewer := gatewaytest.View(t, s.node.URL, "yard", fixture.CodecNamed(t, "H264"))
	wantMedia := func() {
		t.Helper()
		s.await("yard", "live", "")
		for len(viewer.Frames) > 0 {
			<-viewer.Frames
		}
		for range 25 {
			fixture.NextFrame(t, viewer)
		}
		s.probe("yard")
		s.awaitUsage(1)
	}
	signal := func(sig syscall.Signal) {
		if err := s.camera.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
	}
	wantMedia()

	signal(syscall.SIGSTOP)
	s.await("yard", "retrying", "publisher-silent")
	s.await("yard", "retrying", "unreachable") // the kernel still accepts connections
	signal(syscall.SIGCONT)
	wantMedia()

	s.camera.Close()
	s.await("yard", "retrying", "unreachable")
	s.awaitUsage(0)
	camera.StartGStreamer(t, s.camera.Port, cameraPipeline)
	wantMedia()
}

func TestE2EUnwatchedCameras(t *testing.T) {
	t.Parallel()
	s := startCameraSite(t)
	for i := range 100 {
		s.addRoom(fmt.Sprint("camera", i), true)
	}
	wantIdle := func() {
		t.Helper()
		if connections, children := s.usage(); connections != 0 || children != 0 {
			t.Fatalf("got %d connections and %d child processes, want none", connections, children)
		}
		testwait.Eventually(t, "100 idle sources", func() bool {
			return strings.Contains(harness.FetchText(t, "http://"+s.node.Admin+"/metrics"), "\nsluice_sources{state=\"idle\"} 100\n")
		})
	}
	wantIdle()
	s.probe("camera7")
	s.awaitUsage(1)
	s.await("camera7", "idle", "")
	wantIdle()
}
