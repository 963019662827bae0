//go:build e2e && long && bench && linux

package encoders_test

import (
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// Each stream loses 5 % of its datagrams each way. Its round trip is a quarter of SRT's default
// latency, which leaves time for few retransmissions.
func TestE2ESRTLoss(t *testing.T) {
	const first, frames, margin = 90, 1800, 2
	nodes, clip := startWithLastRelease(t), filepath.Join(t.TempDir(), "clip.mkv")
	harness.FFmpeg(t, "-i", numberedVideo(t), "-f", "lavfi", "-i", "sine", "-t", "75", "-c:v", "copy", "-c:a", "aac", clip)
	var viewers [2][]*gatewaytest.Viewer
	var links []*gatewaytest.UDPRelay
	for pair := range realtime.Pairs {
		room := fmt.Sprint("room", pair)
		var urls []string
		for side, n := range nodes {
			to, err := url.Parse(createMeasuredRoom(t, n, room)["srt"])
			if err != nil {
				t.Fatal(err)
			}
			link := gatewaytest.NewUDPRelay(t, netip.MustParseAddrPort("127.0.0.1:"+to.Port()), uint64(2*pair), nil, nil)
			lossy := gatewaytest.Impairment{Loss: 0.05, Delay: 15 * time.Millisecond}
			link.Up.Set(lossy)
			link.Down.Set(lossy)
			to.Host = link.Addr.String()
			urls, links = append(urls, to.String()+"&connect_timeout=30000"), append(links, link)
			viewers[side] = append(viewers[side], gatewaytest.View(t, n.URL, room, fixture.CodecNamed(t, "H264")))
		}
		sendClip(t, clip, urls...)
	}
	var missing [2][]int
	for side := range nodes {
		for _, v := range viewers[side] {
			missing[side] = append(missing[side], missingFrames(t, v, first, frames))
		}
	}
	if slices.ContainsFunc(links, func(l *gatewaytest.UDPRelay) bool { return l.Up.Counts().Lost == 0 }) {
		t.Error("got a link without loss")
	}
	realtime.Compare(t, fmt.Sprint("missing frames of ", frames), missing[0], missing[1], margin)
}

// missingFrames waits for a range of numbered frames, and returns how many the viewer has not received.
func missingFrames(t *testing.T, v *gatewaytest.Viewer, first, count int) int {
	t.Helper()
	missing := count
	for f := fixture.NextFrame(t, v); f.Number < first+count; f = fixture.NextFrame(t, v) {
		if f.Number >= first {
			missing--
		}
	}
	return missing
}
