//go:build e2e && long

package compose

import (
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestAudioGapNeedsLittleMemory(t *testing.T) {
	program := recordingtest.Program(t)
	file := filepath.Join(t.TempDir(), "gap.mkv")
	recordingtest.FFmpeg(t, append(fields("-v error -f lavfi -i sine=d=8:r=48000 -af asetpts='PTS+gte(T,1)*1200/TB' -ac 2 -c:a libopus"), file)...)
	cmd := exec.CommandContext(t.Context(), program, append([]string{"-copyts", "-i", file}, fields("-af %s -f s16le -", followTimestamps)...)...)
	size := 0
	cmd.Stdout = observer(func(b []byte) error { size += len(b); return nil })
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	usage, _ := cmd.ProcessState.SysUsage().(*syscall.Rusage)
	if length := size / bytesPerMilli; length < 1_207_980 || length > 1_208_020 || usage.Maxrss>>10 > 200 {
		t.Errorf("got %d ms using %d MiB, want 1208 s and at most 200 MiB", length, usage.Maxrss>>10)
	}
}
