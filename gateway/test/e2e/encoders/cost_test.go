//go:build e2e && long && bench && linux

package encoders_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func startMeasuredNode(t *testing.T) *gatewaytest.Binary {
	t.Helper()
	return gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--rtmp", "127.0.0.1:0", "--srt", "127.0.0.1:0"}})
}

// createMeasuredRoom returns the room's URLs by protocol.
func createMeasuredRoom(t *testing.T, n *gatewaytest.Binary, name string) map[string]string {
	t.Helper()
	var room struct{ URLs map[string]string }
	if err := json.Unmarshal(harness.Request(t, 201, "POST", n.URL+"/v1/rooms", `{"name":"`+name+`","wait":true}`), &room); err != nil {
		t.Fatal(err)
	}
	return room.URLs
}

// TestE2EIngestCost sends the same four streams to one node per protocol, at the same time. They
// have no viewers, whose cost would hide the difference.
func TestE2EIngestCost(t *testing.T) {
	const streams, window, limit = 4, 6 * time.Second, 1.2
	ffmpeg, clip := gatewaytest.FFmpegs(t)[1], filepath.Join(t.TempDir(), "clip.mkv")
	recordingtest.FFmpeg(t, append(strings.Fields("-v error -f lavfi -i testsrc2=s=1280x720:r=30 -f lavfi -i sine=r=48000 -t 4 "+
		"-c:v libx264 -preset ultrafast -g 60 -b:v 2500k -maxrate 2500k -bufsize 2500k -c:a libopus -ac 2"), clip)...)
	nodes := map[string]*gatewaytest.Binary{}
	var encoders []*gatewaytest.Process
	for protocol, format := range map[string]string{"whip": "whip -ts_buffer_size 4000000", "rtmp": "flv", "srt": "mpegts"} {
		nodes[protocol] = startMeasuredNode(t)
		for i := range streams {
			to := createMeasuredRoom(t, nodes[protocol], fmt.Sprint("room", i))[protocol]
			args := slices.Concat(strings.Fields("-nostdin -v error -re -stream_loop -1 -i"), []string{clip}, strings.Fields("-c copy -f "+format), []string{to})
			encoders = append(encoders, gatewaytest.StartProcess(t, protocol, exec.Command(ffmpeg, args...), nil))
		}
	}
	harness.Pause(t, window)
	ratios := map[string][]float64{}
	for range 5 {
		cpu := map[string]time.Duration{}
		for protocol, n := range nodes {
			cpu[protocol] = n.CPU(t)
		}
		harness.Pause(t, window)
		for protocol, n := range nodes {
			cpu[protocol] = n.CPU(t) - cpu[protocol]
		}
		for protocol := range nodes {
			ratios[protocol] = append(ratios[protocol], float64(cpu[protocol])/float64(cpu["whip"]))
			slices.Sort(ratios[protocol])
		}
	}
	for _, e := range encoders {
		if !e.Running() {
			t.Errorf("an encoder for %s has ended", e.Name)
		}
	}
	t.Logf("CPU relative to WHIP: RTMP %.2f, SRT %.2f", ratios["rtmp"], ratios["srt"])
	realtime.AtMost(t, "CPU of RTMP relative to WHIP", ratios["rtmp"][2], limit)
}

// TestE2EIngestDelay times frames of 2.5 Mbit/s from an RTMP client to a waiting WHEP viewer.
func TestE2EIngestDelay(t *testing.T) {
	const count, interval = 300, time.Second / 30
	n := startMeasuredNode(t)
	to, err := url.Parse(createMeasuredRoom(t, n, "demo")["rtmp"])
	if err != nil {
		t.Fatal(err)
	}
	viewer := gatewaytest.ViewPackets(t, n.URL, "demo", fixture.CodecNamed(t, "H264"))
	harness.Pause(t, time.Second)
	format := &bridge.Format{Video: true, Codec: frames.H264, ParameterSets: [][]byte{{0x67, 0x42, 0xe0, 0x1f, 0xda, 0x0a, 0x36, 0x40}, {0x68, 0xce, 0x3c, 0x80}}}
	allow, _ := dial.ParseAllow([]string{"127.0.0.1"})
	began := time.Now()
	w, err := rtmp.Push(t.Context(), dial.New(dial.Config{Allow: allow}), bridge.Remote{URL: to}, nil, format)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	var delays []time.Duration
	for i := range count {
		at := time.Duration(i) * interval
		f := bridge.Frame{Format: format, PTS: at, DTS: at, Key: i%60 == 0, Data: bytes.Repeat([]byte{0xa5}, 2_500_000/8/30)}
		binary.BigEndian.PutUint32(f.Data, uint32(len(f.Data)-4))
		f.Data[4] = map[bool]byte{true: 0x65, false: 0x41}[f.Key]
		sent := began // the first frame's delay includes connecting
		if i > 0 {
			harness.Pause(t, time.Until(began.Add(at)))
			sent = time.Now()
		}
		if err := w.Write(f); err != nil {
			t.Fatal(err)
		}
		for last := false; !last; {
			select {
			case p := <-viewer.Packets:
				last = p.Marker
			case <-time.After(harness.JoinLimit):
				t.Fatalf("frame %d has not arrived", i)
			}
		}
		delays = append(delays, time.Since(sent))
	}
	first := delays[0]
	slices.Sort(delays)
	realtime.AtMost(t, "first frame after connecting", first, 500*time.Millisecond)
	realtime.AtMost(t, "median delay", delays[count/2], 2*time.Millisecond)
}
