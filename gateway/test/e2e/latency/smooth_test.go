//go:build e2e && long && linux

package latency_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// Viewers notice sound that is earlier or later than this.
const maxEarly, maxLate = 45 * time.Millisecond, 125 * time.Millisecond

// viewerLink is a link to a viewer, with the faults of playback that it may cause.
type viewerLink struct {
	name       string
	impairment gatewaytest.Impairment
	maxFreezes int
	maxSkipped float64       // percent of the frames
	settle     time.Duration // how long after a join the measurement of frames and sound begins
}

// jitteryLinks returns links on which each packet takes between 20 and 220 ms, from the handshake on.
func jitteryLinks() []viewerLink {
	return []viewerLink{
		{"in order", gatewaytest.Impairment{Delay: 20 * time.Millisecond, Stall: 200 * time.Millisecond}, 0, 2, 0}, // as on a radio link
		// When most packets are overtaken, Chromium at times drops a few frames that it has received.
		// Until its schedule has settled, it also skips frames that it has decoded.
		{"reordered", gatewaytest.Impairment{Delay: 120 * time.Millisecond, Jitter: 100 * time.Millisecond}, 2, 5, 10 * time.Second},
	}
}

// TestE2EControlSmooth compares five seconds of each join with those of a page on a steady link.
func TestE2EControlSmooth(t *testing.T) {
	node := startShow(t, "smooth")
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, link := range jitteryLinks() {
		t.Run(link.name, func(t *testing.T) { compareWithSteadyLink(t, node, browser, link) })
	}
}

func compareWithSteadyLink(t *testing.T, node *gatewaytest.Binary, browser *gatewaytest.Browser, link viewerLink) {
	t.Helper()
	links := []viewerLink{link, {name: "steady", impairment: gatewaytest.Impairment{Delay: 20 * time.Millisecond}}}
	var all [2]struct {
		freezes     []int
		skipped     []float64
		early, late []time.Duration
	}
	for join := range realtime.Pairs {
		for i, v := range viewThrough(t, node, browser, links, uint64(join), link.settle, 5) {
			s := &all[i]
			s.freezes, s.skipped = append(s.freezes, v.freezes), append(s.skipped, v.skipped)
			s.early, s.late = append(s.early, max(0, -v.offset)), append(s.late, max(0, v.offset))
		}
	}
	got, control := all[0], all[1]
	realtime.Compare(t, "freezes", got.freezes, control.freezes, link.maxFreezes)
	realtime.Compare(t, "percent of frames skipped", got.skipped, control.skipped, link.maxSkipped)
	realtime.Compare(t, "sound early by", got.early, control.early, maxEarly)
	realtime.Compare(t, "sound late by", got.late, control.late, maxLate)
}

// viewing is what a page has played.
type viewing struct {
	freezes int           // since its first frame
	skipped float64       // percent of the frames, since the video has been live
	offset  time.Duration // the median by which the sound has been late since then
}

// viewThrough plays the show through all links at the same time, and measures some seconds after settle.
func viewThrough(t *testing.T, node *gatewaytest.Binary, browser *gatewaytest.Browser, links []viewerLink, seed uint64, settle time.Duration, seconds int) (all []viewing) {
	t.Helper()
	// Loading a page disturbs the others, so the links stay down until all have loaded.
	var relays []*gatewaytest.UDPRelay
	var pages []*gatewaytest.Page
	for range links {
		relay := gatewaytest.NewUDPRelay(t, node.Media, seed, nil, nil)
		relay.Downlink(gatewaytest.Impairment{Down: true})
		page := browser.Open(node.URL+"/embed/show?muted=0", gatewaytest.PageOptions{Light: true, Via: relay})
		page.Resize(320, 180)
		relays, pages = append(relays, relay), append(pages, page)
	}
	for i, relay := range relays {
		relay.Downlink(links[i].impairment)
	}
	for _, page := range pages {
		awaitVideo(page)
		harness.WatchMarks(page)
	}
	harness.Pause(t, max(settle, keyframeInterval/3)) // the backlog plays in fast motion
	from := time.Now()
	for _, page := range pages {
		recordFrames(page)
	}
	for i, page := range pages {
		offsets := harness.AwaitMarkOffsets(t, page, from, seconds)
		p, freezes := measure(t, page), page.Report().In("video").FreezeCount
		t.Logf("%s: %v; %d freezes; the sound is late by %v", links[i].name, p, freezes, offsets)
		all = append(all, viewing{freezes, max(0, 100-p.presented), harness.Percentile(offsets, 50)})
	}
	for _, page := range pages {
		harness.CheckNoPageErrors(t, page)
		page.Close()
	}
	return all
}
