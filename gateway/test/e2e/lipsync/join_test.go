//go:build e2e && long && linux

package lipsync_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

const (
	// joinGOP is five seconds, in frames.
	joinGOP = 150
	// catchUpTime exceeds the time for which a new viewer sees such a GOP in fast motion.
	catchUpTime = 2 * time.Second
)

// A viewer who starts from the keyframe cache has lip sync as soon as the video is live. The control
// joins at the same time. It plays the last release, and a stream of keyframes, which has no backlog.
func TestE2EControlLipSyncAfterJoin(t *testing.T) {
	const length, marks = 4 * time.Minute, 5
	studios := [2]studio{
		startStudio(t, gatewaytest.Build(t), length, joinGOP),
		startStudio(t, harness.BuildRelease(t, harness.LastRelease), length, 1),
	}
	for _, s := range studios {
		s.publish(t, "show", "rtmp", "-re")
	}
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	var offsets [2][]time.Duration
	for pair := range realtime.Pairs {
		var pages [2]*gatewaytest.Page
		for _, side := range []int{pair % 2, 1 - pair%2} { // loading the second page disturbs the first
			pages[side] = studios[side].watch(browser, "show")
		}
		from := time.Now().Add(catchUpTime)
		for side, page := range pages {
			all := harness.AwaitMarkOffsets(t, page, from, marks)
			t.Logf("%s: the sound is late by %v", page.URL, all)
			offsets[side] = append(offsets[side], harness.Percentile(all, 50).Abs())
		}
		harness.CheckNoPageErrors(t, pages[:]...)
		for _, page := range pages {
			page.Close()
		}
	}
	realtime.Compare(t, "offset of the sound", offsets[0], offsets[1], maxOffset)
}

// watch plays a room, and records its marks.
func (s studio) watch(browser *gatewaytest.Browser, room string) *gatewaytest.Page {
	page := browser.Open(s.node.URL+"/embed/"+room+"?muted=0", gatewaytest.PageOptions{Light: true})
	page.Resize(200, 120) // less to draw
	page.Wait("video", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Presented > 0 })
	harness.WatchMarks(page)
	return page
}
