//go:build e2e && long && bench && linux

package past_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const (
	loadKbps   = 2500
	loopLength = 8 * time.Second
	endless    = 0 // as a number of loops
)

// loadedNode is a node on the first core, with rooms that are all alike.
type loadedNode struct {
	*gatewaytest.Binary
	pid   int
	rooms []loadedRoom
	idle  float64 // MiB before the first stream
}

type loadedRoom struct {
	Name string
	URLs map[string]string
}

// startLoadedNode runs a program, and creates its rooms with some JSON fields.
func startLoadedNode(t *testing.T, program string, rooms int, fields string, flags ...string) *loadedNode {
	t.Helper()
	// The proportional memory of a shared file would change with the other processes that run it.
	code, err := os.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	program = filepath.Join(t.TempDir(), "sluice")
	if err := os.WriteFile(program, code, 0o700); err != nil {
		t.Fatal(err)
	}
	n := &loadedNode{Binary: gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Command: []string{"sh", "-c", `printf $$ >"$0.pid"; exec taskset -c 0 "$0" "$@"`, program},
		Flags:   append([]string{"--rtmp", "127.0.0.1:0", "--turn", "off", "--log-level", "warn", "--ffmpeg", gatewaytest.FFmpegs(t)[0]}, flags...),
	})}
	pid, _ := os.ReadFile(program + ".pid") // Atoi fails without it
	n.pid, err = strconv.Atoi(string(pid))
	if err != nil {
		t.Fatal(err)
	}
	for i := range rooms {
		body := harness.Request(t, http.StatusCreated, "POST", n.URL+"/v1/rooms", fmt.Sprintf(`{"name":"room%d",%s}`, i, fields))
		n.rooms = append(n.rooms, fixture.Decode[loadedRoom](t, fixture.Response{Body: string(body)}))
	}
	_, n.idle = n.usage(t)
	return n
}

// encodeLoop returns a file of 720p H264 and AAC whose tracks both last exactly loopLength.
func encodeLoop(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "loop.mp4")
	recordingtest.FFmpeg(t, append(strings.Fields(fmt.Sprintf("-v error -f lavfi -i testsrc2=s=1280x720:r=30:d=8 "+
		"-f lavfi -i sine=r=48000,atrim=start_sample=1024:end=8 "+ // the encoder's priming fills the first frame
		"-c:v libx264 -preset ultrafast -g 60 -b:v %[1]dk -maxrate %[1]dk -bufsize %[1]dk -c:a aac -ac 2", loadKbps)), file)...)
	return file
}

// sendRTMP sends a file to every room of the nodes, from 16 processes on the second core.
func sendRTMP(t *testing.T, file string, loops int, nodes ...*loadedNode) (encoders []*gatewaytest.Process) {
	t.Helper()
	var outputs [16][]string
	for _, n := range nodes {
		for i, r := range n.rooms {
			outputs[i%len(outputs)] = append(outputs[i%len(outputs)], "-c", "copy", "-flvflags", "no_duration_filesize", "-f", "flv", r.URLs["rtmp"])
		}
	}
	input := []string{"-c", "1", gatewaytest.FFmpegs(t)[0], "-nostdin", "-v", "error", "-re", "-stream_loop", strconv.Itoa(loops - 1), "-i", file}
	for _, to := range outputs {
		encoders = append(encoders, gatewaytest.StartProcess(t, "encoder", exec.Command("taskset", slices.Concat(input, to)...), nil))
		harness.Pause(t, 2*time.Second/time.Duration(len(outputs))) // their keyframes do not coincide
	}
	t.Cleanup(func() { // all at once, which is faster than their own cleanups
		for _, e := range encoders {
			_ = e.Signal(syscall.SIGTERM) // it may have ended
		}
	})
	return encoders
}

// moveToSecondCore keeps the test's own process off the core of the nodes, until the test ends.
func moveToSecondCore(t *testing.T) {
	t.Helper()
	pin := func(cores string) {
		if out, err := exec.Command("taskset", "-a", "-p", "-c", cores, strconv.Itoa(os.Getpid())).CombinedOutput(); err != nil {
			t.Fatalf("taskset: %v\n%s", err, out)
		}
	}
	pin("1")
	t.Cleanup(func() { pin(fmt.Sprint("0-", runtime.NumCPU()-1)) })
}

// sendWHIP sends H264 and Opus to every room of the nodes, from the second core.
func sendWHIP(t *testing.T, nodes ...*loadedNode) {
	t.Helper()
	moveToSecondCore(t)
	video, audio := recordingtest.FakeVideo("H264", recordingtest.Picture{Kbps: loadKbps}), recordingtest.Tone(t)
	for _, n := range nodes {
		for _, r := range n.rooms {
			gatewaytest.PublishClips(t, r.URLs["whip"], gatewaytest.Way{}, &recordingtest.Sender{Clip: video}, &recordingtest.Sender{Clip: audio})
		}
	}
}

// watchHLS gives each room a viewer of live HLS until the test ends.
func (n *loadedNode) watchHLS(t *testing.T) {
	t.Helper()
	var viewers sync.WaitGroup
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2 * len(n.rooms)}}
	t.Cleanup(client.CloseIdleConnections)
	t.Cleanup(viewers.Wait)
	for _, r := range n.rooms {
		harness.AwaitRoom(t, n.Binary, r.Name)
		for _, playlist := range fixture.HLSRenditions(r.Name, harness.FetchText(t, n.URL+"/hls/"+r.Name+"/index.m3u8")) {
			viewers.Go(func() {
				if err := followRendition(t.Context(), client, n.URL, playlist); t.Context().Err() == nil {
					t.Errorf("a viewer has stopped: %v", err)
				}
			})
		}
	}
}

// followRendition loads each new part of a playlist, as a low-latency player does, until a request fails.
func followRendition(ctx context.Context, client *http.Client, base, playlist string) error {
	get := func(to io.Writer, path string) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+path, nil)
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("GET %s: %s", path, response.Status)
		}
		_, err = io.Copy(to, response.Body)
		return err
	}
	separator := "?"
	if strings.Contains(playlist, "?") {
		separator = "&"
	}
	for next, loaded := playlist, ""; ; {
		var text strings.Builder
		if err := get(&text, next); err != nil {
			return err
		}
		p := fixture.HLSParse(playlist, text.String())
		for _, part := range p.Parts[slices.Index(p.Parts, loaded)+1:] {
			loaded = part
			if slices.Contains(p.Gaps, part) {
				continue
			}
			if err := get(io.Discard, part); err != nil {
				return err
			}
		}
		next = fmt.Sprintf("%s%s_HLS_msn=%d&_HLS_part=%d", playlist, separator, p.MSN, p.Part)
	}
}
