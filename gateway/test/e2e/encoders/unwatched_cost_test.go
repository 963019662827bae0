//go:build e2e && long && bench && linux

package encoders_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// cost is that of one stream.
type cost struct{ percent, mebibytes float64 }

// usageOf returns the CPU time and the proportional memory of a node and its children.
func usageOf(t *testing.T, n *gatewaytest.Binary, pidFile string) (cpu time.Duration, mebibytes float64) {
	t.Helper()
	text, _ := os.ReadFile(pidFile) // NewProc fails without it
	own, _ := strconv.Atoi(string(text))
	cpu, pids := n.CPU(t), []int{own}
	for _, child := range n.Transcoders() {
		cpu, pids = cpu+child.CPU(t), append(pids, child.PID)
	}
	for _, pid := range pids {
		p, err := procfs.NewProc(pid)
		if err != nil {
			t.Fatal(err)
		}
		memory, err := p.ProcSMapsRollup()
		if err != nil {
			t.Fatal(err)
		}
		mebibytes += float64(memory.Pss) / (1 << 20)
	}
	return cpu, mebibytes
}

// unwatchedCost sends streams from 16 encoders to a program on one core.
func unwatchedCost(t *testing.T, program, protocol, clip string, streams int) cost {
	t.Helper()
	const encoders, settling, seconds = 16, 10 * time.Second, 15
	ffmpeg, pidFile := gatewaytest.FFmpegs(t)[0], filepath.Join(t.TempDir(), "pid")
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Command: []string{"sh", "-c", `printf $$ >"$0"; exec taskset -c 0 "$@"`, pidFile, program},
		Flags:   []string{"--" + protocol, "127.0.0.1:0", "--ffmpeg", ffmpeg},
	})
	defer n.Stop() //nolint:errcheck // the cleanup reports it
	var outputs [encoders][]string
	for i := range streams {
		to := createMeasuredRoom(t, n, fmt.Sprint("room", i))[protocol]
		outputs[i%encoders] = append(outputs[i%encoders], "-c", "copy", "-f", map[string]string{"rtmp": "flv", "srt": "mpegts"}[protocol], to)
	}
	_, idle := usageOf(t, n, pidFile)
	var running []*gatewaytest.Process
	for _, to := range outputs {
		args := slices.Concat([]string{"-c", "1", ffmpeg}, strings.Fields("-nostdin -v error -re -stream_loop -1 -i"), []string{clip}, to)
		running = append(running, gatewaytest.StartProcess(t, protocol, exec.Command("taskset", args...), nil))
		harness.Pause(t, 2*time.Second/encoders) // their keyframes do not coincide
	}
	harness.Pause(t, settling)
	before, _ := usageOf(t, n, pidFile)
	began, after, memory := time.Now(), before, 0.0
	for range seconds {
		harness.Pause(t, time.Second)
		var now float64
		after, now = usageOf(t, n, pidFile)
		memory += (now - idle) / seconds
	}
	if slices.ContainsFunc(running, func(p *gatewaytest.Process) bool { return !p.Running() }) {
		t.Error("an encoder has ended")
	}
	return cost{100 * float64(after-before) / float64(time.Since(began)) / float64(streams), memory / float64(streams)}
}

// wantShare prints the ratios of two costs, and fails if one exceeds its limit.
func wantShare(t *testing.T, what string, got, base, limit cost) {
	t.Helper()
	share, report := cost{got.percent / base.percent, got.mebibytes / base.mebibytes}, t.Logf
	if share.percent > limit.percent || share.mebibytes > limit.mebibytes {
		report = t.Errorf
	}
	report("CPU and memory, %s: got %.3f, want at most %.2f", what, share, limit)
}

// TestE2EUnwatchedCost sends H264 at 2.5 Mbit/s with AAC to this tree, and to the third release,
// which was the last to convert the audio of every stream.
func TestE2EUnwatchedCost(t *testing.T) {
	clip := filepath.Join(t.TempDir(), "clip.mp4")
	recordingtest.FFmpeg(t, append(strings.Fields("-v error -f lavfi -i testsrc2=s=1280x720:r=30 -f lavfi -i sine=r=48000 -t 8 "+
		"-c:v libx264 -preset ultrafast -g 60 -b:v 2500k -maxrate 2500k -bufsize 2500k -c:a aac -ac 2"), clip)...)
	program, release := gatewaytest.Build(t), harness.BuildRelease(t, harness.ThirdRelease)
	for protocol, limit := range map[string]cost{"rtmp": {0.15, 0.11}, "srt": {0.25, 0.14}} {
		t.Run(protocol, func(t *testing.T) {
			base, ours := unwatchedCost(t, release, protocol, clip, 16), unwatchedCost(t, program, protocol, clip, 16)
			t.Logf("%% of a core and MiB for each of 16 streams: %.2f; the third release %.2f", ours, base)
			wantShare(t, "relative to the third release", ours, base, limit)
			wantShare(t, "160 streams relative to 16", unwatchedCost(t, program, protocol, clip, 160), ours, cost{1, 1})
		})
	}
}
