//go:build e2e && long && linux

package adapt_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// adaptationGuard bounds a wait for a new rate. After a failed attempt, the next can take a minute.
const adaptationGuard = time.Minute + harness.JoinLimit

// newAdaptLab returns once the player shows the best layer.
func newAdaptLab(t *testing.T) *adaptLab {
	t.Helper()
	l := openAdaptLab(t)
	l.waitFor(harness.HighLayer)
	return l
}

func (l *adaptLab) waitFor(layer int) {
	l.t.Helper()
	from := l.page.Report().Callbacks
	l.page.Wait(fmt.Sprint("video of width ", layer), adaptationGuard, func(r gatewaytest.Report) bool {
		return r.In("video").FrameWidth == layer && r.Callbacks > from+10
	})
}

// changeLayers selects the layers in turn, and returns the skew of audio and video after each
// change. A keyframe request would show that a change broke the decoder.
func (l *adaptLab) changeLayers(changes int) (skews []time.Duration) {
	l.t.Helper()
	l.link.Downlink(gatewaytest.Narrow(0))
	before := l.page.Report()
	for i := range changes {
		width := harness.LowLayer << (i % 3)
		l.page.RequestLayer(http.MethodPost, fmt.Sprintf(`{"rid":"%d"}`, width))
		r := l.page.Wait("the layer", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("video").FrameWidth == width })
		if video, audio := r.In("video").EstimatedPlayoutTimestamp, r.In("audio").EstimatedPlayoutTimestamp; video != 0 && audio != 0 {
			skews = append(skews, harness.Milliseconds(video-audio).Abs())
		}
	}
	after := l.page.Report()
	harness.LogChanges(l.t, before, after)
	if requests := after.In("video").PliCount - before.In("video").PliCount; requests > 0 {
		l.page.Machine.Errorf("got %d keyframe requests in %d changes, want none", requests, changes)
	}
	return skews
}

// TestE2EAdaptToChromium takes one session through each kind of decision, with a browser's real
// feedback. Package adapt checks how fast the decisions are.
func TestE2EAdaptToChromium(t *testing.T) {
	l := newAdaptLab(t)
	first := l.page.Report()
	l.changeLayers(9)
	l.page.RequestLayer(http.MethodDelete, "")

	t.Log("loss is repaired")
	l.link.Downlink(gatewaytest.Impairment{Delay: wideLink.Delay, Loss: 0.05})
	repaired := l.page.Report().In("video").RetransmittedPacketsReceived
	l.page.Wait("retransmissions", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("video").RetransmittedPacketsReceived > repaired+20
	})
	l.waitFor(harness.HighLayer)

	t.Log("the link narrows and recovers")
	l.link.Downlink(gatewaytest.Narrow(800))
	l.waitFor(harness.MiddleLayer)
	l.link.Downlink(wideLink)
	l.waitFor(harness.HighLayer)

	t.Log("the publisher drops a layer")
	l.encoders[2].Off.Store(true)
	l.waitFor(harness.MiddleLayer)

	t.Log("only audio fits")
	l.narrowToAudio()
	l.link.Downlink(wideLink)
	l.waitFor(harness.MiddleLayer)

	if r := l.page.Report(); r.Posts != 1 || r.Answer != first.Answer {
		l.page.Machine.Errorf("got %d sessions or a changed answer, want the original session", r.Posts)
	}
	harness.CheckNoPageErrors(t, l.page.Page)
}
