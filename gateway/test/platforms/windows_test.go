//go:build e2e && long && linux && amd64

package platforms_test

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording"
)

func TestE2EWindows(t *testing.T) {
	p := windows(t)
	program, hold := p.build(t, "build", "."), p.build(t, "build", "./gateway/test/platforms/testdata/hold")
	testProgram(t, program)
	t.Run("advice", func(t *testing.T) { testAdvice(t, program) })
	t.Run("open recordings", func(t *testing.T) { testOpenRecordings(t, program, hold) })
	t.Run("open index", func(t *testing.T) { testOpenIndex(t, program, hold) })
	p.testPackages(t, ".", "internal/base/diskspace", "internal/base/errno", "internal/base/osfile")
	p.testPackages(t, "TestReplace|TestSizeLimit|TestDamage", "internal/base/boltfile", "gateway/internal/analytics/rollup")
}

var unixAdvice = regexp.MustCompile(`\b(export|ulimit|setcap|chown|chmod|timedatectl) |free -m|df -h|ss -l|ip (link|address)|meminfo|world-readable`)

func testAdvice(t *testing.T, program []string) {
	t.Helper()
	n := initialize(t, program)
	n.start()
	harness.WriteFileIn(t, n.dir, "ffmpeg.exe", nil)
	samePorts := []string{"--config", "sluice.yaml", "--http", strings.TrimPrefix(n.URL, "http://"), "--media", n.Media.String(), "--admin", n.Admin}
	report, _ := command(n.dir, program, append([]string{"doctor"}, samePorts...)...).CombinedOutput() // Wine cannot list interfaces
	second, _ := command(n.dir, program, append(samePorts, "--data", "other")...).CombinedOutput()
	all := n.advice + string(report) + string(second)
	for _, want := range []string{"$env:SLUICE_TOKEN", "in use, and a node is running here", "set --ffmpeg to its full path", "another process has the ports of"} {
		if !strings.Contains(all, want) {
			t.Errorf("%q is missing in\n%s", want, all)
		}
	}
	if found := unixAdvice.FindString(all); found != "" {
		t.Errorf("got %q in\n%s", found, all)
	}
}

// holdOpen has another Windows program open a file, until release is called.
func holdOpen(t *testing.T, hold []string, file string) (release func()) {
	t.Helper()
	cmd := command(t.TempDir(), hold, file)
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	release = func() {
		_ = input.Close()
		_ = cmd.Wait() // it fails at the second call
	}
	t.Cleanup(release)
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		t.Fatalf("%s is not open: %v", file, err)
	}
	return release
}

// testOpenRecordings deletes a recording that a client is downloading, and one that another program has open.
func testOpenRecordings(t *testing.T, program, hold []string) {
	t.Helper()
	n := startRoom(t, program, `"record":"off"`, 10_000)
	record := func(bytes int64) fixture.RecordingJSON {
		n.call(http.StatusCreated, "POST", "/v1/rooms/demo/recordings", "{}", nil)
		n.call(http.StatusOK, "POST", "/v1/recordings/"+n.awaitRecording("demo", recording.Recording, bytes).ID+"/stop", "", nil)
		return n.awaitRecording("demo", recording.Ready, 1)
	}

	r := record(12 << 20) // more than the sockets buffer
	download, err := http.Get(r.Parts[0].URL)
	if err != nil || download.StatusCode != http.StatusOK {
		t.Fatalf("got %v and %v, want the file", download, err)
	}
	defer download.Body.Close()
	n.call(http.StatusNoContent, "DELETE", "/v1/recordings/"+r.ID, "", nil)
	if size, err := io.Copy(io.Discard, download.Body); err != nil || size != download.ContentLength {
		t.Errorf("the download ended after %d of %d bytes: %v", size, download.ContentLength, err)
	}
	n.awaitNoVideo()

	r = record(1 << 20)
	release := holdOpen(t, hold, n.files(".mp4")[0])
	n.call(http.StatusNoContent, "DELETE", "/v1/recordings/"+r.ID, "", nil)
	release()
	n.awaitNoVideo()
}

// testOpenIndex closes and erases a chunk whose index another program has open.
func testOpenIndex(t *testing.T, program, hold []string) {
	t.Helper()
	n := startRoom(t, program, `"public":true,"hls":true,"dvr":{"keep":3600}`, 300)
	before := n.awaitStored("demo")
	first := n.files(".media")[0]
	holdOpen(t, hold, n.files(".index")[0])
	n.call(http.StatusOK, "PATCH", "/v1/rooms/demo", `{"locked":true}`, nil)
	gatewaytest.Eventually(t, "the next chunk has begun", func() bool { return len(n.files(".media")) > 1 })
	if after := n.awaitStored("demo"); !after.From.Equal(before.From) {
		t.Errorf("got %+v, want the video from %v", after, before.From)
	}
	n.call(http.StatusNoContent, "DELETE", "/v1/rooms/demo/dvr", "", nil)
	gatewaytest.Eventually(t, "the chunk is deleted", func() bool { return !strings.Contains(strings.Join(n.files(".media"), " "), first) })
}
