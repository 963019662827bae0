//go:build e2e && long && linux && amd64

package platforms_test

import (
	"encoding/json"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// node is an installation that sluice init has made.
type node struct {
	*gatewaytest.Binary
	t       *testing.T
	program []string
	dir     string
	key     string
	advice  string // the output of init
}

func initialize(t *testing.T, program []string) *node {
	t.Helper()
	n := &node{t: t, program: program, dir: t.TempDir()}
	n.advice = mustRun(t, command(n.dir, program, "init"))
	key, err := os.ReadFile(filepath.Join(n.dir, "admin.txt"))
	if err != nil {
		t.Fatal(err)
	}
	n.key = strings.TrimSpace(string(key))
	return n
}

func (n *node) start(flags ...string) {
	n.t.Helper()
	common := []string{"--config", "sluice.yaml", "--data", "data", "--turn", "127.0.0.1:0", "--rtmp", "off", "--ffmpeg", "off", "--record-min-free", "0"}
	n.Binary = gatewaytest.StartBinary(n.t, gatewaytest.BinaryOptions{Command: n.program, Dir: n.dir, Flags: append(common, flags...)})
}

// startRoom starts a node whose room "demo" has a publisher with a bit rate.
func startRoom(t *testing.T, program []string, fields string, kbps int, flags ...string) *node {
	t.Helper()
	n := initialize(t, program)
	n.start(append(flags, "--auth-allow-query")...)
	n.call(http.StatusCreated, "POST", "/v1/rooms", `{"name":"demo",`+fields+`}`, nil)
	sender := fixture.NumberedVideo(0)
	sender.Clip = recordingtest.FakeVideo("H264", recordingtest.Picture{Kbps: kbps})
	gatewaytest.PublishClips(t, n.URL+"/whip/demo?token="+n.key, gatewaytest.Way{}, sender)
	testwait.Eventually(t, "the room is live", func() bool {
		var room struct{ Live bool }
		n.call(http.StatusOK, "GET", "/v1/rooms/demo", "", &room)
		return room.Live
	})
	return n
}

// call sends a request as the operator, and decodes the response into out unless that is nil.
func (n *node) call(status int, method, path, body string, out any) []byte {
	n.t.Helper()
	response := harness.RequestWithToken(n.t, method, n.URL+path, n.key, body, status)
	if out != nil {
		if err := json.Unmarshal(response, out); err != nil {
			n.t.Fatal(err)
		}
	}
	return response
}

// awaitStored returns a room's first span, once it has six seconds.
func (n *node) awaitStored(room string) fixture.DVRSpan {
	n.t.Helper()
	var spans struct{ Items []fixture.DVRSpan }
	testwait.Eventually(n.t, "DVR has stored video", func() bool {
		n.call(http.StatusOK, "GET", "/v1/rooms/"+room+"/dvr", "", &spans)
		return len(spans.Items) > 0 && spans.Items[0].To.Sub(spans.Items[0].From) >= 6*time.Second
	})
	return spans.Items[0]
}

// awaitRecording returns a room's only recording, once it has a state and a size.
func (n *node) awaitRecording(room string, state recording.State, bytes int64) fixture.RecordingJSON {
	n.t.Helper()
	var list struct{ Items []fixture.RecordingJSON }
	testwait.Eventually(n.t, "the recording is "+string(state), func() bool {
		n.call(http.StatusOK, "GET", "/v1/rooms/"+room+"/recordings", "", &list)
		return len(list.Items) == 1 && list.Items[0].State == state && list.Items[0].Bytes >= bytes
	})
	return list.Items[0]
}

// files returns the paths of the files with some suffixes in the data directory.
func (n *node) files(suffixes ...string) (paths []string) {
	_ = filepath.WalkDir(filepath.Join(n.dir, "data"), func(path string, _ fs.DirEntry, _ error) error { // files may vanish meanwhile
		if slices.Contains(suffixes, filepath.Ext(path)) {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

func (n *node) awaitNoVideo() {
	n.t.Helper()
	testwait.Eventually(n.t, "no video is left on the disk", func() bool { return len(n.files(".media", ".mp4")) == 0 })
}

// checkConformance runs the suite of this machine's build against a base URL.
func (n *node) checkConformance(url string, variables ...string) {
	n.t.Helper()
	cmd := command(n.dir, []string{gatewaytest.Build(n.t)}, "conformance", "--strict", "--whip", url+"/whip/{room}", "--whep", url+"/whep/{room}", "--token-file", "admin.txt")
	cmd.Env = append(os.Environ(), variables...)
	lines := strings.Split(strings.TrimSpace(mustRun(n.t, cmd)), "\n")
	n.t.Log(lines[len(lines)-1])
}

// testMainPaths takes a node from init through a broadcast and a crash to the erasure of its video.
func testMainPaths(t *testing.T, program []string) {
	t.Helper()
	const room = "aux" // the name of a device on Windows
	n := initialize(t, program)
	n.start()
	n.call(http.StatusCreated, "POST", "/v1/rooms", `{"name":"`+room+`","public":true,"hls":true,"record":"auto","dvr":{"keep":3600,"viewers":true}}`, nil)
	encoder := gatewaytest.StartFFmpeg(t, n.URL+"/whip/"+room, gatewaytest.FFmpegOptions{Size: "320x180", Bitrate: "300k", Token: n.key})
	span := n.awaitStored(room)
	page := harness.Page{Page: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(n.URL+"/play/"+room, gatewaytest.PageOptions{})}
	page.WaitDecoding()

	_ = n.Process.Stop(syscall.SIGKILL, testwait.HangGuard) // it reports the signal
	_ = encoder.Stop()                                      // its session is gone
	n.start()
	r := n.awaitRecording(room, recording.Ready, 1)
	for name, path := range map[string]string{"clip": "/dvr/" + room + "/clip.mp4" + span.Query(), "recording": strings.TrimPrefix(r.Parts[0].URL, n.URL)} {
		file := harness.WriteFileIn(t, t.TempDir(), name+".mp4", n.call(http.StatusOK, "GET", path, "", nil))
		if frames := recordingtest.Decode(t, file); len(frames) != 2 || slices.Min(frames) < 4*30 {
			t.Errorf("the %s has %v frames, want four seconds of two tracks", name, frames)
		}
	}

	n.call(http.StatusNoContent, "DELETE", "/v1/rooms/"+room+"/dvr", "", nil)
	n.call(http.StatusNoContent, "DELETE", "/v1/recordings/"+r.ID, "", nil)
	n.awaitNoVideo()
	if err := n.Process.Stop(syscall.SIGINT, testwait.HangGuard); err != nil {
		t.Errorf("got %v, want a clean stop", err)
	}
}

// testFreeSpace checks that the node knows its disk, on which the limits of stored video depend.
func testFreeSpace(t *testing.T, program []string) {
	t.Helper()
	n := startRoom(t, program, `"record":"off"`, 300, "--record-min-free", "900000GiB")
	var storage struct {
		Nodes []struct {
			Free *int64 `json:"dvr_free_bytes"`
		}
	}
	body := n.call(http.StatusOK, "GET", "/v1/storage", "", &storage)
	want, _ := diskspace.Free(n.dir)
	if got := storage.Nodes[0].Free; got == nil || *got < want/2 || *got > want*2 { // other programs use the disk too
		t.Errorf("got %s, want about %d free bytes", body, want)
	}
	n.call(http.StatusInsufficientStorage, "POST", "/v1/rooms/demo/recordings", "{}", nil)
}

// testProgram runs the tests that every platform must pass.
func testProgram(t *testing.T, program []string) {
	t.Helper()
	t.Run("conformance", func(t *testing.T) {
		n := initialize(t, program)
		n.start()
		n.checkConformance(n.URL)
	})
	t.Run("main paths", func(t *testing.T) { testMainPaths(t, program) })
	t.Run("free space", func(t *testing.T) { testFreeSpace(t, program) })
}

func TestE2EARM64(t *testing.T) {
	p := arm64(t)
	testProgram(t, p.build(t, "build", "."))
	p.testPackages(t, ".", "internal/base/protect") // its ciphers use the processor's instructions
}
