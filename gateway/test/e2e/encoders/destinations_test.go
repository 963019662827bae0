//go:build e2e && long && linux

package encoders_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// heavyShowRate is the most that publishHeavyShow sends, in bytes per second.
const heavyShowRate = 1_000_000

// TestE2EDestinationOutages stalls, kills and restarts ffmpeg as the RTMP server of a destination.
func TestE2EDestinationOutages(t *testing.T) {
	t.Parallel()
	ffmpeg, address := gatewaytest.FFmpegs(t)[0], testenv.FreeAddress(t)
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{
		"--rtmp", "127.0.0.1:0", "--ffmpeg", ffmpeg, "--dial-allow", strings.Replace(address, ":", "/32:", 1),
	}})
	publishHeavyShow(t, n, ffmpeg)
	checkViewer := watchEveryFrame(t, n)
	d := &ffmpegDestination{t: t, node: n, ffmpeg: ffmpeg, url: "rtmp://" + address + "/live/key", resource: n.URL + "/v1/rooms/demo/destinations/out"}
	d.machine = realtime.Watch(t)
	d.listen()
	harness.Request(t, 201, "PUT", d.resource, `{"url":"`+d.url+`"}`)
	d.await("live")
	d.awaitMedia()
	before := d.await("live")

	d.signal(syscall.SIGSTOP)
	d.await("live too-slow")
	d.signal(syscall.SIGCONT) // ffmpeg accepts no second connection
	d.await("live")
	d.signal(syscall.SIGKILL)
	d.await("retrying unreachable")
	// The input options of each file. This one includes the skip, and may end inside a frame.
	files := map[string][]string{d.file: {"-t", fmt.Sprint(storedSeconds(t, d.file) - 1)}}

	d.listen()
	d.await("live")
	d.signal(syscall.SIGSTOP)
	d.await("live too-slow")
	stalled := d.await("retrying too-slow")
	d.signal(syscall.SIGKILL)

	d.listen()
	d.await("live")
	d.awaitMedia()
	after := d.await("live")
	checkViewer()
	// The queue holds 2 s, and the other buffers vary with the place in the GOP.
	if stalled-before > 5*heavyShowRate || after-before > 3*heavyShowRate {
		t.Errorf("got a heap of %.0f bytes, %.0f while stalled and %.0f afterwards, want it to grow by at most 5 s and 3 s of media", before, stalled, after)
	}
	harness.Request(t, 204, "DELETE", d.resource, "")
	testwait.Eventually(t, "ffmpeg has seen the end", func() bool { return !d.process.Running() })
	files[d.file] = nil
	for file, options := range files {
		counts, offsets := recordingtest.Decode(t, file, options...), recordingtest.Offsets(t, file, options...)
		t.Logf("ffmpeg got %v frames, with beeps %v after their flashes", counts, offsets)
		if len(counts) != 2 || len(offsets) < 3 || offsets[len(offsets)/2].Abs() > 45*time.Millisecond {
			t.Error("want video and audio within 45 ms")
		}
	}
}

// publishHeavyShow creates the room "demo" and sends it a noisy show, which soon fills a socket's
// buffers. Its 8 s are a whole number of AAC frames, so it can loop.
func publishHeavyShow(t *testing.T, n *gatewaytest.Binary, ffmpeg string) {
	t.Helper()
	clip := filepath.Join(t.TempDir(), "clip.mp4")
	recordingtest.FFmpeg(t, append(strings.Fields(strings.ReplaceAll(show, "-re ", "")+
		"-v error -t 8 -vf noise=alls=20:allf=t -c:v libx264 -preset ultrafast -g 30 -b:v 7800k -maxrate 7800k -bufsize 500k -c:a aac"), clip)...)
	var room struct{ URLs map[string]string }
	if err := json.Unmarshal(harness.Request(t, 201, "POST", n.URL+"/v1/rooms", `{"name":"demo","wait":true}`), &room); err != nil {
		t.Fatal(err)
	}
	args := append(strings.Fields("-nostdin -v error -re -stream_loop -1 -i"), clip, "-c", "copy", "-f", "flv", room.URLs["rtmp"])
	gatewaytest.StartProcess(t, "encoder", exec.Command(ffmpeg, args...), nil)
}

// storedSeconds returns the length of a file by the timestamps of its video.
func storedSeconds(t *testing.T, file string) float64 {
	t.Helper()
	args := strings.Fields("-v fatal -select_streams v -show_entries packet=dts_time -of default=nw=1:nk=1")
	out, err := exec.Command(gatewaytest.Tool(t, "ffprobe"), append(args, file)...).Output()
	times := strings.Fields(string(out))
	if err != nil || len(times) == 0 {
		t.Fatalf("ffprobe: got %q and %v", out, err)
	}
	var first, last float64
	if _, err := fmt.Sscan(times[0]+" "+times[len(times)-1], &first, &last); err != nil {
		t.Fatal(err)
	}
	return last - first
}

// watchEveryFrame starts a WHEP viewer. check fails the test if it has missed video, and returns
// the frames that it has received per second.
func watchEveryFrame(t *testing.T, n *gatewaytest.Binary) (check func() float64) {
	t.Helper()
	machine := realtime.Watch(t)
	v := gatewaytest.ViewPackets(t, n.URL, "demo", fixture.CodecNamed(t, "H264"))
	fixture.LadderAwaitFrames(t, v, 60) // a joining viewer may skip to a keyframe
	timestamps := map[int]uint32{}      // by extended sequence number
	frames, began := 0, time.Now()
	var reading sync.WaitGroup
	done := make(chan struct{})
	stop := sync.OnceFunc(func() { close(done); reading.Wait() })
	t.Cleanup(stop)
	reading.Go(func() {
		for seq := 0; ; {
			select {
			case p := <-v.Packets:
				seq += int(int16(p.SequenceNumber - uint16(seq)))
				timestamps[seq] = p.Timestamp
				if p.Marker {
					frames++
				}
			case <-done:
				return
			}
		}
	})
	return func() float64 {
		t.Helper()
		stop()
		seqs := slices.Sorted(maps.Keys(timestamps))
		var missing int
		var step time.Duration
		for i := 1; i < len(seqs); i++ {
			missing += seqs[i] - seqs[i-1] - 1
			step = max(step, time.Duration(int32(timestamps[seqs[i]]-timestamps[seqs[i-1]]))*time.Second/90000)
		}
		if missing > 0 || step > 60*time.Millisecond {
			machine.Errorf("the viewer got %d packets and missed %d, with frames stamped up to %v apart; want no packet or frame to be missing", len(seqs), missing, step)
		}
		return float64(frames) / time.Since(began).Seconds()
	}
}

// ffmpegDestination is an RTMP server, and the destination of a node that pushes to it.
type ffmpegDestination struct {
	t                     *testing.T
	node                  *gatewaytest.Binary
	machine               *realtime.Machine
	ffmpeg, url, resource string

	process *gatewaytest.Process
	file    string // what process has received
}

func (d *ffmpegDestination) listen() {
	if d.process != nil {
		<-d.process.Done()
	}
	d.file = filepath.Join(d.t.TempDir(), "received.flv")
	cmd := exec.Command(d.ffmpeg, "-nostdin", "-v", "error", "-listen", "1", "-i", d.url, "-c", "copy", "-flush_packets", "1", d.file)
	d.process = gatewaytest.StartProcess(d.t, "destination", cmd, nil)
}

func (d *ffmpegDestination) signal(s syscall.Signal) {
	d.t.Helper()
	if err := d.process.Signal(s); err != nil {
		d.t.Fatal(err)
	}
}

// await waits for a state with its cause, and returns the node's largest live heap until then.
func (d *ffmpegDestination) await(want string) (heap float64) {
	d.t.Helper()
	began, sampled := time.Now(), time.Time{}
	testwait.Within(d.t, bridge.SilenceTimeout+testwait.HangGuard, "the destination is "+want, func() bool {
		if time.Since(sampled) >= time.Second {
			heap, sampled = max(heap, harness.LiveHeap(d.t, d.node)), time.Now()
		}
		var got struct{ State, Cause string }
		err := json.Unmarshal([]byte(harness.FetchText(d.t, d.resource)), &got)
		if got.Cause == "audio-codec" { // the AAC encoder has a low priority
			d.machine.Fatalf("got the cause audio-codec, want %s", want)
		}
		return err == nil && strings.TrimSpace(got.State+" "+got.Cause) == want
	})
	d.t.Logf("%s after %.1f s, with a live heap of up to %.1f MB", want, time.Since(began).Seconds(), heap/1e6)
	return heap
}

func (d *ffmpegDestination) awaitMedia() {
	d.t.Helper()
	testwait.Eventually(d.t, "ffmpeg has stored 6 s", func() bool {
		info, err := os.Stat(d.file)
		return err == nil && info.Size() >= 6*heavyShowRate
	})
}
