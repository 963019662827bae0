//go:build e2e && long && bench && unix

package mix

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func ownCPU(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// TestE2EMixCost prints the CPU of a 720p mix of 720p sources, and whether it keeps up.
func TestE2EMixCost(t *testing.T) {
	video, tone := videoClip(t, "H264", "testsrc2=s=1280x720"), toneClip(t, "opus", 440)
	for _, c := range []struct {
		layout  string
		sources int
	}{{cluster.MixPictureInPicture, 2}, {cluster.MixGrid, 4}} {
		t.Run(c.layout, func(t *testing.T) {
			s := newStudio(t, recordingtest.Program(t), cluster.Mix{Name: "mix", Layout: c.layout, Height: 720}, 0)
			s.stallTimeout = stallTimeout
			want := "running"
			for n := range c.sources {
				s.publish(fmt.Sprint(n), send(video), send(tone))
				want += fmt.Sprintf("; %d: running, running", n)
			}
			s.reports(want)
			const window = 8 * time.Second
			own, children, skipped := ownCPU(t), s.tool.CPU(), s.skipped.Load()
			time.Sleep(window)
			own, children, skipped = ownCPU(t)-own, s.tool.CPU()-children, s.skipped.Load()-skipped
			t.Logf("%d sources: ffmpeg %.2f cores, this process %.2f cores", c.sources, children.Seconds()/window.Seconds(), own.Seconds()/window.Seconds())
			realtime.AtMost(t, "skipped frames", int(skipped), frameRate/2)
			realtime.AtMost(t, "processes that failed or stalled", int(s.failures.Load()), 0)
		})
	}
}
