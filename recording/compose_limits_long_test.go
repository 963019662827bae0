//go:build e2e && long && linux

package recording_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestComposeOmitsVideoThatGrowsTooLarge(t *testing.T) {
	job := recordParts(t, func(b *fixture, n *node) (*node, string) {
		n.join("a", b.plain("H264", "red", 0, 1100*ms))
		id := n.start()
		grows, huge := b.plain("H264", "lime", 0, 1100*ms), b.plainClip("H264", recordingtest.Picture{Width: 4352, Height: 2304, Kbps: 200}, "lime")
		grows.Edit = during(second, time.Hour, func(f *frame) { f.Data = huge.Frames[f.N] })
		n.join("b", grows, b.beeps(0, second))
		b.until(2 * second)
		return n, id
	})
	eachFFmpeg(t, job, func(c composite) {
		c.wantColors(1030*ms, "red 25 50", "dark 60 40")
		c.wantInSync(25, 50, 1)
		if len(c.Omitted) != 1 || !strings.Contains(c.Omitted[0], "(b)") || !strings.Contains(c.Omitted[0], "4352x2304") {
			c.Errorf("got the omissions %q, want b's video with its size", c.Omitted)
		}
	})
}

// recordCostly records red videos with 16 reference frames.
func recordCostly(t *testing.T, count int, size, format string) recording.ComposeJob {
	t.Helper()
	return recordParts(t, func(b *fixture, n *node) (_ *node, id string) {
		clip := &recordingtest.Clip{Codec: videoClip(b.T, "H264", recordingtest.Small).Codec}
		const delimiter = "\x00\x00\x00\x01\x09"
		stream := recordingtest.FFmpeg(b.T, strings.Fields("-v error -f lavfi -i color=red:r=30:s="+size+" -frames:v 30 -pix_fmt "+format+
			" -c:v libx264 -preset ultrafast -threads 1 -refs 16 -x264-params aud=1 -f h264 -")...)
		for _, data := range strings.Split(stream, delimiter)[1:] {
			clip.Frames = append(clip.Frames, []byte(delimiter+data))
		}
		for i := range count {
			n.join(fmt.Sprint("p", i), &sender{Clip: clip, To: 600 * ms})
			if id == "" {
				id = n.start()
			}
		}
		b.until(2 * second)
		return n, id
	})
}

// Each video is within the limit on pixels. Decoded together, they would take over 1 GiB.
func TestComposeManyLargeVideos(t *testing.T) {
	job := recordCostly(t, 6, "3840x2160", "yuv420p")
	peak := func() int64 { // in MiB, of the largest child so far
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage); err != nil {
			t.Fatal(err)
		}
		return int64(usage.Maxrss) >> 10 //nolint:unconvert // it has 32 bits on some systems
	}
	limit := max(peak(), 600)
	eachFFmpeg(t, job, func(c composite) {
		c.wantColors(200*ms, "red 15 33", "red 85 66")
		if got := peak(); got > limit || len(c.Omitted) > 0 {
			c.Errorf("got %d MiB and the omissions %q, want at most %d MiB and none", got, c.Omitted, limit)
		}
	})
}

// The pixels do not tell that these videos take over 1 GiB together, so ffmpeg is killed once.
func TestComposeRecoversFromTheMemoryLimit(t *testing.T) {
	job := recordCostly(t, 4, "2560x1440", "yuv444p10le")
	eachFFmpeg(t, job, func(c composite) {
		c.wantColors(200*ms, "red 25 25", "red 75 75")
		if len(c.Omitted) > 0 {
			c.Errorf("got the omissions %q, want none", c.Omitted)
		}
	})
}
