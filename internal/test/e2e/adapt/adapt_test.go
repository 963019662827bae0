//go:build e2e && long && linux

package adapt_test

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

type adaptLab struct {
	t        *testing.T
	encoders []*gatewaytest.Encoder
	link     *gatewaytest.UDPRelay
	page     harness.LayerPage
}

func newAdaptLab(t *testing.T, first gatewaytest.Impairment) *adaptLab {
	t.Helper()
	n := fixture.StartTracingNode(t)
	l := &adaptLab{t: t, link: gatewaytest.NewUDPRelay(t, n.MediaAddr(), 1, nil, nil)}
	for i, kbps := range []int{150, 500, 2500} {
		l.encoders = append(l.encoders, gatewaytest.NewEncoder(fmt.Sprint(harness.LowLayer<<i), harness.SteadyVideo(t, harness.LowLayer<<i, kbps)))
	}
	gatewaytest.PublishClips(t, n.LocalURL()+"/whip/demo", gatewaytest.Way{}, gatewaytest.Senders(l.encoders, recordingtest.Tone(t))...)
	l.link.Downlink(first)
	page := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(n.LocalURL()+"/play/demo?fit=0", gatewaytest.PageOptions{Via: l.link})
	l.page = harness.LayerPage{Page: page, T: t}
	l.page.WaitFrames(180, harness.JoinLimit)
	l.waitFor(harness.HighLayer)
	return l
}

func (l *adaptLab) waitFor(layer int) {
	l.t.Helper()
	from := l.page.Report().Callbacks
	l.page.Wait(fmt.Sprint("video of width ", layer), 2*time.Minute, func(r gatewaytest.Report) bool {
		return r.In("video").FrameWidth == layer && r.Callbacks > from+10
	})
}

// framesSince returns the frames that the page has presented since from.
func (l *adaptLab) framesSince(from time.Time) gatewaytest.Viewing {
	var all []gatewaytest.Shown
	to := time.Now()
	for _, f := range l.page.Frames() {
		all = append(all, gatewaytest.Shown{At: f.At, Layer: f.Width})
	}
	return gatewaytest.NewViewing(all, from, to)
}

// CheckSwitch sets the link to kbps, waits for the layer and observes it for hold. The
// switch must take at most within, and no freeze may exceed freeze.
func (l *adaptLab) checkSwitch(kbps, layer int, hold, within, freeze time.Duration) {
	l.t.Helper()
	from := time.Now()
	l.link.Downlink(gatewaytest.Narrow(kbps))
	l.waitFor(layer)
	harness.Pause(l.t, 3*time.Second-time.Since(from))
	queue := l.link.Down.Queued()
	harness.Pause(l.t, hold)
	v := l.framesSince(from)
	l.t.Logf("%d kbit/s for %.0f s: widths %v after %v, longest freeze %v, then a queue of %v",
		kbps, time.Since(from).Seconds(), v.Layers(), v.Until(layer), v.Freeze(), queue.Round(time.Millisecond))
	if v.Until(layer) > within || v.Freeze() > freeze || len(v.Layers()) > 4 {
		l.t.Errorf("want %v, %v and three changes at most", within, freeze)
	}
}

func TestE2EAdaptDownAndUp(t *testing.T) {
	l := newAdaptLab(t, gatewaytest.Narrow(5000))
	for range 3 {
		l.checkSwitch(800, harness.MiddleLayer, 7300*time.Millisecond, 2*time.Second, 500*time.Millisecond)
		l.checkSwitch(5000, harness.HighLayer, 5*time.Second, 10*time.Second, 500*time.Millisecond)
	}
	l.checkSwitch(3000, harness.HighLayer, 2*time.Second, time.Second, 500*time.Millisecond)
	l.checkSwitch(500, harness.LowLayer, time.Minute, 2*time.Second, 800*time.Millisecond)
	l.checkSwitch(3000, harness.HighLayer, 5*time.Second, 10*time.Second, 500*time.Millisecond)
	harness.CheckNoPageErrors(t, l.page.Page)
}

func TestE2EAdaptOutages(t *testing.T) {
	l := newAdaptLab(t, gatewaytest.Narrow(5000))
	t.Log("a partition of 3 s")
	l.link.Downlink(gatewaytest.Impairment{Down: true})
	harness.Pause(t, 3*time.Second)
	l.checkSwitch(5000, harness.HighLayer, time.Second, time.Second, time.Second)
	t.Log("the publisher drops a layer")
	l.encoders[2].Off.Store(true)
	l.checkSwitch(5000, harness.MiddleLayer, 0, time.Second, time.Second)

	l.link.Downlink(gatewaytest.Narrow(100))
	l.page.WaitFor(`document.body.dataset.phase === 'paused'`, harness.JoinLimit)
	harness.Pause(t, 2*time.Second)
	before := l.page.Report()
	after := l.page.Wait("audio", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("audio").PacketsReceived > before.In("audio").PacketsReceived+500
	})
	t.Logf("100 kbit/s: %d frames, %.2f %% of the audio concealed", harness.WindowBetween(before, after).Frames, after.In("audio").ConcealedSince(before.In("audio")))
	l.checkSwitch(5000, harness.MiddleLayer, 0, 10*time.Second, 10*time.Second)
	if r := l.page.Report(); r.Posts != 1 || r.Answer != before.Answer {
		t.Errorf("got %d sessions or a changed answer, want the original session", r.Posts)
	}
}

// TestE2EAdaptLoss checks that loss without queueing is repaired and causes no layer
// switch.
func TestE2EAdaptLoss(t *testing.T) {
	l := newAdaptLab(t, gatewaytest.Narrow(0))
	links := []gatewaytest.Impairment{{Loss: 0.01}, {Loss: 0.05}, {Loss: 0.1}, {BurstEnter: 0.0006, BurstLeave: 0.03}}
	for _, link := range links {
		link.Delay = 25 * time.Millisecond
		l.link.Downlink(link)
		from, before := time.Now(), l.page.Report()
		harness.Pause(t, time.Minute)
		l.waitFor(harness.HighLayer)
		v, after := l.framesSince(from), l.page.Report()
		t.Logf("loss %v, bursts %v: widths %v, %d freezes of %.2f s in total, longest freeze %v, %.2f %% of the audio concealed", link.Loss, link.BurstEnter, v.Layers(),
			harness.WindowBetween(before, after).Freezes, after.In("video").TotalFreezesDuration-before.In("video").TotalFreezesDuration, v.Freeze(), after.In("audio").ConcealedSince(before.In("audio")))
		if len(v.Layers()) > 1 || v.Freeze() > 700*time.Millisecond || harness.WindowBetween(before, after).Freezes > 4 {
			t.Fail()
		}
	}
}

// TestE2EAdaptManyChanges switches layers 1,000 times. A keyframe request would show
// that a switch broke the decoder.
func TestE2EAdaptManyChanges(t *testing.T) {
	l := newAdaptLab(t, gatewaytest.Narrow(0))
	changes, before := 1000, l.page.Report()
	var skews, baseline []float64
	for range 100 {
		harness.Pause(t, 100*time.Millisecond)
		r := l.page.Report()
		baseline = append(baseline, math.Abs(r.In("video").EstimatedPlayoutTimestamp-r.In("audio").EstimatedPlayoutTimestamp))
	}
	for i := range changes {
		l.page.RequestLayer(http.MethodPost, fmt.Sprintf(`{"rid":"%d"}`, harness.LowLayer<<(i%3)))
		r := l.page.Wait("the layer", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("video").FrameWidth == harness.LowLayer<<(i%3) })
		if video, audio := r.In("video").EstimatedPlayoutTimestamp, r.In("audio").EstimatedPlayoutTimestamp; video != 0 && audio != 0 {
			skews = append(skews, math.Abs(video-audio))
		}
	}
	after := l.page.Report()
	harness.LogChanges(t, before, after)
	a, b := before.In("video"), after.In("video")
	if b.PliCount > a.PliCount || 100*(b.FramesDropped-a.FramesDropped) > b.FramesDecoded-a.FramesDecoded {
		t.Error("want no request for a keyframe, and less than 1 % dropped")
	}
	slices.Sort(skews)
	t.Logf("%d changes: A/V skew median %.0f ms, p99 %.0f ms, max %.0f", changes, skews[len(skews)/2], skews[len(skews)*99/100], slices.Max(skews))
	t.Logf("without changes %.0f ms at most", slices.Max(baseline))
	if slices.Max(skews) > 40 {
		t.Error("want a skew of 40 ms at most")
	}
}

// TestE2EAdaptJoin checks that the keyframe cache, which is replayed faster than real
// time, is not mistaken for congestion.
func TestE2EAdaptJoin(t *testing.T) {
	n := fixture.StartTracingNode(t)
	b, link := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), gatewaytest.NewUDPRelay(t, n.MediaAddr(), 1, nil, nil)
	for _, gop := range []int{30, 60, 120, 300} {
		publisher := gatewaytest.StartFFmpeg(t, fmt.Sprint(n.LocalURL(), "/whip/g", gop), gatewaytest.FFmpegOptions{GOP: gop})
		testwait.Eventually(t, "half a GOP is sent", func() bool { return publisher.Frames() > gop/2 })
		for _, impairment := range []gatewaytest.Impairment{gatewaytest.Narrow(3000), {}} {
			link.Downlink(impairment)
			p := b.Open(fmt.Sprint(n.LocalURL(), "/play/g", gop), gatewaytest.PageOptions{Via: link})
			r := p.WaitFrames(150, harness.JoinLimit)
			took := harness.Milliseconds(r.FirstFrame - r.Started)
			t.Logf("GOP %d, %d bit/s: first frame after %v, %d freezes", gop, impairment.Rate, took, r.In("video").FreezeCount)
			if changes := n.Rooms().Stats().Changes; took > time.Second || slices.Max(changes[:]) > 0 {
				t.Errorf("want a second at most, and no changes: %v", changes)
			}
			p.Close()
		}
		_ = publisher.Stop() // ffmpeg reports an interrupt as a failure
	}
}
