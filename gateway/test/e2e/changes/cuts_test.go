//go:build e2e && long && linux

package changes_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

const (
	// filmFirst is the first frame number of the second video, so a frame's number
	// identifies its video.
	filmFirst = 1 << (gatewaytest.BarcodeBits - 1)
	// cutPace is the interval between cuts. A publisher gets at most two keyframe
	// requests a second, and every second cut goes to it.
	cutPace = 260 * time.Millisecond
)

// encodeFilms returns two videos with different content and frame numbers, and a
// keyframe every second.
func encodeFilms(t *testing.T) (list []gatewaytest.Film) {
	t.Helper()
	_, audio := harness.EncodeMedia(t)
	for i, source := range []string{"testsrc2", "testsrc"} {
		file := filepath.Join(t.TempDir(), "film.h264")
		harness.FFmpeg(t, "-f", "lavfi", "-i", source+"=size=480x270:rate=30",
			"-vf", gatewaytest.BarcodeFilter(i*filmFirst), "-c:v", "libx264", "-profile:v", "baseline", "-preset", "ultrafast",
			"-pix_fmt", "yuv420p", "-bf", "0", "-g", "30", "-sc_threshold", "0", "-b:v", "400k",
			"-x264-params", "aud=0:repeat-headers=1", "-t", "3", "-f", "h264", file)
		video, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, gatewaytest.Film{Video: video, Audio: audio})
	}
	return list
}

// cutTest switches the program between two publications and observes a viewer.
type cutTest struct {
	t     *testing.T
	rooms *sfu.Rooms
	page  *gatewaytest.Page
	names [2]string

	freeze []time.Duration // the longest of each cut
}

// cut switches the program the given number of times and checks the frames shown.
func (c *cutTest) cut(times int) {
	c.t.Helper()
	for i := range times {
		to := (i + 1) % 2
		harness.Pause(c.t, time.Duration(i%7)*10*time.Millisecond) // vary the phase relative to frames and keyframes
		var before int
		c.page.Eval("window.__probe.presented", &before)
		at := time.Now()
		if _, err := c.rooms.Update("cuts", sfu.Settings{Program: c.names[to]}); err != nil {
			c.t.Fatal(err)
		}
		c.awaitShown(to)
		harness.Pause(c.t, time.Until(at.Add(cutPace)))
		c.checkCut(before, to)
	}
}

// awaitShown waits until the page shows the video with index to.
func (c *cutTest) awaitShown(to int) {
	c.t.Helper()
	for limit := time.Now().Add(harness.JoinLimit); ; harness.Pause(c.t, 10*time.Millisecond) {
		number := -1
		c.page.Eval("window.__probe.frames.at(-1)[2]", &number)
		switch {
		case number >= 0 && number/filmFirst == to:
			return
		case time.Now().After(limit):
			c.t.Fatalf("the page does not show %q", c.names[to])
		}
	}
}

// checkCut checks the frames shown since the page had presented a number of them, and records
// the longest freeze.
func (c *cutTest) checkCut(presented, to int) {
	c.t.Helper()
	var frames []struct {
		At     float64 // milliseconds
		Number int
	}
	c.page.Eval(fmt.Sprintf("window.__probe.frames.filter((f) => f[1] >= %d).map(([at, , number]) => ({at, number}))", presented), &frames)
	var freeze time.Duration
	shown := false
	for i := 1; i < len(frames); i++ {
		f := frames[i]
		freeze = max(freeze, harness.Milliseconds(f.At-frames[i-1].At))
		switch {
		case f.Number < 0:
			c.t.Errorf("got a frame of neither video")
		case f.Number/filmFirst == to:
			shown = true
		case shown:
			c.t.Errorf("the old video is back after the cut to %q", c.names[to])
		}
	}
	c.freeze = append(c.freeze, freeze)
}

// TestE2ECuts switches between two publishers that honour keyframe requests. Each cut
// must be shown, without decoder errors.
func TestE2ECuts(t *testing.T) { cutBetweenFilms(t, 20) }

// cutResult is what a viewer showed during some cuts.
type cutResult struct {
	freeze           time.Duration // the longest, less the longest stall of a publisher
	dropped, freezes int           // by the browser's count
}

func cutBetweenFilms(t *testing.T, cuts int) cutResult {
	t.Helper()
	node := gatewaytest.Start(t)
	c := &cutTest{t: t, rooms: node.Rooms(), names: [2]string{"one", "two"}}
	if _, err := c.rooms.Create("cuts", sfu.Settings{Program: "one"}); err != nil {
		t.Fatal(err)
	}
	var publishers []*gatewaytest.FilmPublisher
	for i, film := range encodeFilms(t) {
		publishers = append(publishers, gatewaytest.PublishFilm(t, node.URL()+"/whip/cuts/"+c.names[i], film))
	}
	fixture.WaitLive(t, node.URL(), "cuts")
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	c.page = b.Open(node.URL()+"/play/cuts", gatewaytest.PageOptions{Barcode: true})
	c.page.Resize(480, 400) // pages are drawn in software
	before := c.page.WaitFrames(60, harness.JoinLimit)
	machine := realtime.Watch(t)
	for _, p := range publishers {
		p.Gap()
	}
	c.cut(cuts)
	after := c.page.Report()
	harness.LogChanges(t, before, after)
	var busy time.Duration
	for i, p := range publishers {
		gap := p.Gap()
		t.Logf("%s got %d keyframe requests; at most %v between two of its frames", c.names[i], p.Requests(), gap)
		busy = max(busy, gap-time.Second/30)
	}
	from, to := before.In("video"), after.In("video")
	if n := to.PliCount - from.PliCount; n > 0 { // a failing decoder requests a keyframe
		machine.Errorf("the decoder requested %d keyframes", n)
	}
	harness.CheckNoPageErrors(t, c.page)
	return cutResult{slices.Max(c.freeze) - busy, to.FramesDropped - from.FramesDropped, to.FreezeCount - from.FreezeCount}
}

// TestE2ECutsBetweenBrowsers switches between two VP8 browsers with different
// resolutions. Their encoders have independent picture IDs and honour keyframe
// requests.
func TestE2ECutsBetweenBrowsers(t *testing.T) { cutBetweenBrowsers(t, 6) }

// cutBetweenBrowsers returns the longest freeze of the median cut.
func cutBetweenBrowsers(t *testing.T, cuts int) time.Duration {
	t.Helper()
	node := gatewaytest.Start(t)
	c := &cutTest{t: t, rooms: node.Rooms(), names: [2]string{"one", "two"}}
	if _, err := c.rooms.Create("cuts", sfu.Settings{Program: "one"}); err != nil {
		t.Fatal(err)
	}
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	widths := [2]int{480, 240}
	var publishers []*gatewaytest.Page
	for i, name := range c.names {
		p := b.Open(node.URL()+"/publish/cuts", gatewaytest.PageOptions{})
		list := fmt.Sprintf("[{ scaleResolutionDownBy: %d, maxBitrate: 300000 }]", 960/widths[i])
		p.Eval(fmt.Sprintf(harness.PublishEncodingsJS, "cuts/"+name, "video/VP8", list), nil)
		publishers = append(publishers, p)
	}
	c.page = b.Open(node.URL()+"/play/cuts", gatewaytest.PageOptions{})
	c.page.Resize(480, 400) // pages are drawn in software
	awaitWidth := func(width int) {
		t.Helper()
		c.page.Wait(fmt.Sprintf("video %d wide", width), harness.JoinLimit, func(r gatewaytest.Report) bool {
			return r.Callbacks > 30 && r.In("video").FrameWidth == width
		})
	}
	awaitWidth(widths[0])
	machine := realtime.Watch(t)
	before := c.page.Report()
	for i := range cuts {
		to := (i + 1) % 2
		startTime := time.Now()
		if _, err := c.rooms.Update("cuts", sfu.Settings{Program: c.names[to]}); err != nil {
			t.Fatal(err)
		}
		awaitWidth(widths[to])
		c.page.WaitFrames(c.page.Report().Callbacks+12, harness.JoinLimit)
		frames := c.page.Frames()
		freeze := time.Since(frames[len(frames)-1].At)
		for i := len(frames) - 1; i > 0 && frames[i].At.After(startTime); i-- {
			freeze = max(freeze, frames[i].At.Sub(frames[i-1].At))
		}
		c.freeze = append(c.freeze, freeze)
	}
	after := c.page.Report()
	harness.LogChanges(t, before, after)
	slices.Sort(c.freeze)
	t.Logf("longest freezes: %v", c.freeze)
	if n := after.In("video").PliCount - before.In("video").PliCount; n > 0 {
		machine.Errorf("the decoder requested %d keyframes", n)
	}
	harness.CheckNoPageErrors(t, append(publishers, c.page)...)
	// Use the median: a defect affects every cut, while load from the three pages
	// affects only a few.
	return c.freeze[len(c.freeze)/2]
}
