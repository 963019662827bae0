//go:build e2e && long && linux

package media_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// The limits for viewers that join a publisher with a keyframe every ten seconds that
// ignores keyframe requests.
const (
	firstFrameMedian = 400 * time.Millisecond
	firstFrameWorst  = 800 * time.Millisecond
	behindLive       = 500 * time.Millisecond // three seconds after the first frame
	distinctFrames   = 25                     // in each of these three seconds
)

func TestE2EFirstFrame(t *testing.T) {
	const gop, step = 300, 143 // in frames
	joins := 10
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	publisher := gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{GOP: gop, Barcode: true})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	// The first page warms the browser up.
	warm := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{Barcode: true})
	warm.WaitFrames(30, harness.JoinLimit)
	warm.Close()

	// The joins are spread over the keyframe interval; the first comes right
	// after a keyframe.
	start := (publisher.Frames()/gop + 1) * gop
	var took, fromNavigation []time.Duration
	slow := 0 // seconds with too few frames
	for join := range joins {
		for publisher.Frames() < start+join*step {
			harness.Pause(t, 10*time.Millisecond)
		}
		p := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{Barcode: true})
		r := p.WaitFrames(1, harness.JoinLimit)
		harness.Pause(t, 3500*time.Millisecond-harness.Milliseconds(r.Now-r.FirstFrame))
		frames := p.Frames()
		took = append(took, harness.Milliseconds(r.FirstFrame-r.Started))
		fromNavigation = append(fromNavigation, harness.Milliseconds(r.FirstFrame))
		perSecond, behind := afterJoin(t, publisher, frames)
		t.Logf("join %d: first frame after %v (%v from navigation), frames in the next seconds %v, then %v behind live",
			join, took[join], fromNavigation[join], perSecond, behind.Round(time.Millisecond))
		for second, n := range perSecond {
			if n < distinctFrames {
				slow++
				t.Logf("join %d: %d distinct frames in second %d, want %d:%s", join, n, second+1, distinctFrames, formatFrames(frames))
			}
		}
		if behind < 0 || behind > behindLive {
			t.Errorf("join %d: %v behind live after 3 s, want at most %v", join, behind, behindLive)
		}
		p.Close()
	}
	if slow > 0 {
		t.Errorf("%d seconds had too few frames", slow)
	}
	slices.Sort(took)
	slices.Sort(fromNavigation)
	median, worst := (took[joins/2-1]+took[joins/2])/2, took[joins-1]
	t.Logf("first frame: median %v, worst %v; from navigation: median %v, worst %v", median, worst, fromNavigation[joins/2], fromNavigation[joins-1])
	if median > firstFrameMedian || worst > firstFrameWorst {
		t.Errorf("first frame: median %v, worst %v; want at most %v and %v", median, worst, firstFrameMedian, firstFrameWorst)
	}
}

// afterJoin returns how many frames were presented in each of the first three
// seconds, and how far behind live the viewer was after them.
func afterJoin(t *testing.T, publisher *gatewaytest.FFmpeg, frames []gatewaytest.Frame) (perSecond [3]int, behind time.Duration) {
	t.Helper()
	behind = -1
	last := frames[0]
	for _, f := range frames[1:] {
		since := f.At.Sub(frames[0].At)
		// The displayed frame may be one newer than the callback reports, so a number
		// may repeat, but it never decreases.
		const cycle = 1 << gatewaytest.BarcodeBits
		if f.Number < 0 || (f.Number-last.Number+cycle)%cycle > cycle/2 {
			t.Errorf("%v after the first frame number %d follows %d", since, f.Number, last.Number)
		}
		if since < 3*time.Second {
			perSecond[since/time.Second] += f.Presented - last.Presented
		} else if sent, ok := publisher.Sent(f.Number); ok && behind < 0 {
			behind = f.At.Sub(sent)
		}
		last = f
	}
	return perSecond, behind
}

// formatFrames formats each frame as its offset in milliseconds and its number.
func formatFrames(frames []gatewaytest.Frame) string {
	var b strings.Builder
	for _, f := range frames {
		fmt.Fprintf(&b, " %d:%d", f.At.Sub(frames[0].At).Milliseconds(), f.Number)
	}
	return b.String()
}
