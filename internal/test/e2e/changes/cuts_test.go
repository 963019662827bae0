//go:build e2e && long && linux

package changes_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/sfu"
)

const (
	// filmFirst is the first frame number of the second video, so a frame's number
	// identifies its video.
	filmFirst = 1 << (gatewaytest.BarcodeBits - 1)
	// cutFreeze is the longest freeze allowed during a cut, and cutLimit the limit for
	// the median cut.
	cutFreeze, cutLimit = 200 * time.Millisecond, 100 * time.Millisecond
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
			"-x264-params", "aud=0:repeat-headers=1", "-t", "8", "-f", "h264", file)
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

	// Per cut: the time until the first packet arrived, the time until the first frame
	// was shown, and the longest freeze.
	arrival, display, freeze []time.Duration

	films   []gatewaytest.Film
	witness *gatewaytest.PacketViewer // sees packets arrive, independently of the browser
}

// awaitPacket waits for a packet of the video with index to.
func (c *cutTest) awaitPacket(to int) {
	c.t.Helper()
	for limit := time.After(harness.JoinLimit); ; {
		select {
		case p := <-c.witness.Packets:
			// Match slice data from the middle of the packet, past the RTP payload
			// header.
			if b := p.Payload; len(b) > 60 && bytes.Contains(c.films[to].Video, b[20:60]) {
				return
			}
		case <-limit:
			c.t.Fatalf("no packet of %q", c.names[to])
		}
	}
}

// discardPackets drops the packets received so far.
func (c *cutTest) discardPackets() {
	for len(c.witness.Packets) > 0 {
		<-c.witness.Packets
	}
}

// cut switches the program the given number of times and checks the frames shown.
func (c *cutTest) cut(from, times int) {
	c.t.Helper()
	at := make([]time.Time, 0, times+1)
	for i := range times {
		to := (from + i) % 2
		harness.Pause(c.t, time.Duration(i%7)*10*time.Millisecond) // vary the phase relative to frames and keyframes
		c.discardPackets()
		at = append(at, time.Now())
		if _, err := c.rooms.Update("cuts", sfu.Settings{Program: c.names[to]}); err != nil {
			c.t.Fatal(err)
		}
		c.awaitPacket(to)
		c.arrival = append(c.arrival, time.Since(at[i]))
		c.awaitShown(to)
		harness.Pause(c.t, time.Until(at[i].Add(cutPace)))
	}
	at = append(at, time.Now())
	frames := c.page.Frames()
	for i := range times {
		c.checkCut(frames, at[i], at[i+1], (from+i)%2)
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

// checkCut checks the frames shown during one cut and records its timing.
func (c *cutTest) checkCut(frames []gatewaytest.Frame, startTime, end time.Time, to int) {
	c.t.Helper()
	var took, freeze time.Duration
	for i, f := range frames {
		if i == 0 || !f.At.After(startTime) || f.At.After(end) {
			continue
		}
		freeze = max(freeze, f.At.Sub(frames[i-1].At))
		switch {
		case f.Number < 0:
			c.t.Errorf("got a frame of neither video")
		case f.Number/filmFirst == to && took == 0:
			took = f.At.Sub(startTime)
		case f.Number/filmFirst != to && took != 0:
			c.t.Errorf("the old video is back %v after the cut", f.At.Sub(startTime))
		}
	}
	if took == 0 {
		c.t.Errorf("no frame of %q within %v", c.names[to], end.Sub(startTime))
		return
	}
	c.display, c.freeze = append(c.display, took), append(c.freeze, freeze)
}

// TestE2ECuts switches between two publishers that honour keyframe requests. Each cut
// must be shown promptly, without decoder errors or visible freezes.
func TestE2ECuts(t *testing.T) {
	const group = 10
	node := gatewaytest.Start(t)
	c := &cutTest{t: t, rooms: node.Rooms(), names: [2]string{"one", "two"}, films: encodeFilms(t)}
	if _, err := c.rooms.Create("cuts", sfu.Settings{Program: "one"}); err != nil {
		t.Fatal(err)
	}
	var publishers []*gatewaytest.FilmPublisher
	for i, film := range c.films {
		publishers = append(publishers, gatewaytest.PublishFilm(t, node.URL()+"/whip/cuts/"+c.names[i], film))
	}
	fixture.WaitLive(t, node.URL(), "cuts")
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	c.page = b.Open(node.URL()+"/play/cuts", gatewaytest.PageOptions{Barcode: true})
	c.page.WaitFrames(60, harness.JoinLimit)
	c.witness = gatewaytest.ViewPackets(t, node.URL(), "cuts", fixture.CodecNamed(t, "H264"))
	c.awaitPacket(0)
	harness.Pause(t, 2*time.Second)
	before := c.page.Report()
	for _, p := range publishers {
		p.Gap()
	}
	for done := 0; done < 1000; done += group {
		c.cut(done+1, group)
	}
	after := c.page.Report()
	harness.LogChanges(t, before, after)
	var busy time.Duration
	for i, p := range publishers {
		gap := p.Gap()
		t.Logf("%s got %d keyframe requests; at most %v between two of its frames", c.names[i], p.Requests(), gap)
		busy = max(busy, gap-time.Second/30)
	}
	c.checkLimits(before, after, busy)
	harness.CheckNoPageErrors(t, c.page)
}

// quantiles returns the median, the 90th percentile and the maximum of the sorted d.
func quantiles(d []time.Duration) []time.Duration {
	var out []time.Duration
	for _, i := range []int{len(d) / 2, len(d) * 9 / 10, len(d) - 1} {
		out = append(out, d[i].Round(time.Millisecond))
	}
	return out
}

// checkLimits checks the cuts against the limits. busy is how long the publishers
// themselves stalled.
func (c *cutTest) checkLimits(before, after gatewaytest.Report, busy time.Duration) {
	c.t.Helper()
	slices.Sort(c.arrival)
	slices.Sort(c.display)
	slices.Sort(c.freeze)
	n := len(c.display)
	if n == 0 {
		c.t.Fatal("no cut was seen")
	}
	from, to := before.In("video"), after.In("video")
	buffered := (to.JitterBufferDelay - from.JitterBufferDelay) / (to.JitterBufferEmittedCount - from.JitterBufferEmittedCount)
	c.t.Logf("%d cuts; median, p90 and max: arrived after %v, shown after %v (%.0f ms of it in the jitter buffer), frozen for %v",
		n, quantiles(c.arrival), quantiles(c.display), 1000*buffered, quantiles(c.freeze))
	if median := c.arrival[len(c.arrival)/2]; median > cutLimit+busy {
		c.t.Errorf("the median cut took %v, want at most %v", median, cutLimit)
	}
	if c.freeze[n-1] > cutFreeze+busy {
		c.t.Errorf("the video froze for %v", c.freeze[n-1])
	}
	// A failing decoder requests a keyframe. Other dropped frames arrived too late,
	// which a busy machine causes occasionally and a bad cut every time.
	if n := to.PliCount - from.PliCount; n > 0 {
		c.t.Errorf("the decoder requested %d keyframes", n)
	}
	if dropped, freezes := to.FramesDropped-from.FramesDropped, to.FreezeCount-from.FreezeCount; dropped > n/10 || freezes > 0 && busy < cutFreeze {
		c.t.Errorf("%d frames dropped, %d freezes", dropped, freezes)
	}
}

// TestE2ECutsBetweenBrowsers switches between two VP8 browsers with different
// resolutions. Their encoders have independent picture IDs and honour keyframe
// requests.
func TestE2ECutsBetweenBrowsers(t *testing.T) {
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
	awaitWidth := func(width int) {
		t.Helper()
		c.page.Wait(fmt.Sprintf("video %d wide", width), harness.JoinLimit, func(r gatewaytest.Report) bool {
			return r.Callbacks > 30 && r.In("video").FrameWidth == width
		})
	}
	awaitWidth(widths[0])
	harness.Pause(t, 2*time.Second)
	before := c.page.Report()
	for i := range 50 {
		to := (i + 1) % 2
		startTime := time.Now()
		if _, err := c.rooms.Update("cuts", sfu.Settings{Program: c.names[to]}); err != nil {
			t.Fatal(err)
		}
		awaitWidth(widths[to])
		harness.Pause(t, 400*time.Millisecond)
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
	// Use the median: a defect affects every cut, while load from the three pages
	// affects only a few.
	if median := c.freeze[len(c.freeze)/2]; median > cutFreeze {
		t.Errorf("the video froze for %v in the median cut", median)
	}
	if n := after.In("video").PliCount - before.In("video").PliCount; n > 0 {
		t.Errorf("the decoder requested %d keyframes", n)
	}
	harness.CheckNoPageErrors(t, append(publishers, c.page)...)
}
