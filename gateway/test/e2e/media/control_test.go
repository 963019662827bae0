//go:build e2e && long && linux

package media_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EControlFirstFrameAgainstRelease joins this tree and the last release in turns.
func TestE2EControlFirstFrameAgainstRelease(t *testing.T) {
	const margin = 200 * time.Millisecond // half the limit of the median
	c := h264Clip(t, "640x360", "800k")
	shows := []*show{startChromiumShow(t, nil, c), startChromiumShow(t, []string{harness.BuildRelease(t, harness.LastRelease)}, c)}
	b := warmBrowser(t, shows...)
	var took [2][]time.Duration
	for pair := range realtime.Pairs {
		for i, s := range shows {
			s.restart(longGOP)
			s.awaitFrame(5 + 15*pair)
			p := s.open(b, s.node.URL+"/play/demo", nil)
			took[i] = append(took[i], timeToFirstFrame(p))
			p.Close()
		}
	}
	realtime.Compare(t, "time to the first frame", took[0], took[1], margin)
}

// longestFreeze returns the longest time between from and to in which a page presented no frame.
func longestFreeze(p *gatewaytest.Page, from, to time.Time) time.Duration {
	var shown []gatewaytest.Shown
	for _, f := range p.Frames() {
		shown = append(shown, gatewaytest.Shown{At: f.At})
	}
	return gatewaytest.NewViewing(shown, from, to).Freeze()
}

// TestE2EControlLayerSwitchFreeze compares a page that switches layers with one that does not. The old
// layer continues until the new one has a keyframe.
func TestE2EControlLayerSwitchFreeze(t *testing.T) {
	const margin = 300 * time.Millisecond
	node, b := startLayerNode(t), gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	layers := publishOBSLayers(t, node, "switched")
	publishOBSLayers(t, node, "steady")
	p, steady := watchLayers(t, b, node, "switched", layers[2]), watchLayers(t, b, node, "steady", layers[2])
	var got, control []time.Duration
	now := layers[2]
	for _, next := range [realtime.Pairs]int{0, 2, 1, 0, 1} {
		from := time.Now()
		p.CheckSwitch(now, layers[next], false)
		to := time.Now()
		got, control = append(got, longestFreeze(p.Page, from, to)), append(control, longestFreeze(steady.Page, from, to))
		now = layers[next]
	}
	realtime.Compare(t, "the longest freeze", got, control, margin)
}
