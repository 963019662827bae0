//go:build e2e && long && bench && linux

package media_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// behindLive returns how long after it was sent a page presented a frame, which must be recent.
func (s *show) behindLive(f gatewaytest.Frame) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sent := range [][]time.Time{s.sent, s.previous} {
		if f.Number >= 0 && f.Number < len(sent) {
			return f.At.Sub(sent[f.Number])
		}
	}
	s.t.Fatalf("frame %d was not sent", f.Number)
	return 0
}

// TestE2EFirstFrameFigures spreads Chromium's joins over a keyframe interval of ten seconds.
func TestE2EFirstFrameFigures(t *testing.T) {
	s := startChromiumShow(t, nil, h264Clip(t, "640x360", "800k"))
	b := warmBrowser(t, s)
	s.restart(longGOP)
	var took []time.Duration
	for join := range 5 { // each takes about four seconds
		p := s.open(b, s.node.URL+"/play/demo", nil)
		took = append(took, timeToFirstFrame(p))
		harness.Pause(t, 3500*time.Millisecond)
		frames := p.Frames()
		var perSecond [3]int
		for i := 1; i < len(frames); i++ {
			since := frames[i].At.Sub(frames[0].At)
			if since >= 3*time.Second {
				frames = frames[:i+1]
				break
			}
			perSecond[since/time.Second] += frames[i].Presented - frames[i-1].Presented
		}
		realtime.AtLeast(t, fmt.Sprintf("join %d: frames in each of the first three seconds", join), slices.Min(perSecond[:]), 25)
		realtime.AtMost(t, fmt.Sprintf("join %d: behind live after them", join), s.behindLive(frames[len(frames)-1]), 500*time.Millisecond)
		p.Close()
	}
	slices.Sort(took)
	realtime.AtMost(t, "the median time to the first frame", took[len(took)/2], 400*time.Millisecond)
	realtime.AtMost(t, "the longest time to the first frame", slices.Max(took), 800*time.Millisecond)
}

func TestE2EDisturbedJoinFigures(t *testing.T) {
	const others, limit = 200, 1500 * time.Millisecond
	s := startChromiumShow(t, nil, h264Clip(t, "320x180", "400k"))
	b := warmBrowser(t, s)
	for _, missed := range missedStarts {
		realtime.AtMost(t, "the first frame without the "+missed, joinMissing(t, s, b, missed), limit)
	}
	took, step := joinInBurst(t, s, b, others)
	realtime.AtMost(t, "the first frame in a burst of joins", took, limit)
	realtime.AtLeast(t, "other viewers that connected", step.Viewers.Connected, others)
}

// movingSince returns the time since which the video has moved without a stall, or end
// if it is frozen.
func movingSince(frames []gatewaytest.Frame, end time.Time) time.Time {
	const longestGap = 500 * time.Millisecond
	since, number := end, -1
	for i := len(frames) - 1; i >= 0 && since.Sub(frames[i].At) < longestGap; i-- {
		if f := frames[i]; f.Number != number && f.Number >= 0 {
			since, number = f.At, f.Number
		}
	}
	return since
}

func TestE2EFirefoxFigures(t *testing.T) {
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	realtime.AtLeast(t, "frames a second from Firefox to Firefox", checkFirefoxIsHealthy(t, d, 45).Rate(), 5)
	s := startDesktopShow(t, d)
	for _, player := range firefoxPlayers(t, d) {
		page := s.open(d.Firefox, player.url, nil)
		page.WaitFrames(1, harness.JoinLimit)
		harness.Pause(t, 4*time.Second)
		report, frames := page.Report(), page.Frames()
		started, end := time.UnixMilli(int64(report.Origin+report.Started)), time.UnixMilli(int64(report.Origin+report.Now))
		realtime.AtMost(t, player.name+": time to moving video", movingSince(frames, end).Sub(started), time.Second)
		realtime.AtMost(t, player.name+": behind live after 4 s", s.behindLive(frames[len(frames)-1]), 500*time.Millisecond)
		page.Close()
	}
}

// TestE2EPlaybackFigures plays ffmpeg in Chromium.
func TestE2EPlaybackFigures(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	publisher := gatewaytest.StartFFmpeg(t, node.URL+"/whip/demo", gatewaytest.FFmpegOptions{})
	page := openViewers(gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), node.URL+"/play/demo", 1)[0]
	page.WaitFrames(90, harness.JoinLimit) // it has caught up with live
	w := harness.AwaitMostFrames(t, 300, publisher.Frames, page)[0]
	realtime.AtLeast(t, "frames a second", w.Rate(), 28)
	realtime.AtMost(t, "freezes", w.Freezes, 0)
}
