//go:build e2e && long && linux

package hls_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

const (
	hlsSettle = 8 * time.Second // in which a player that started late catches up
	// delayMargin is what the limit of 2 s leaves beyond the playlists' hold-back.
	delayMargin = 500 * time.Millisecond
)

// hlsPlayback is what a page has shown in a period. Its delays are the times from a frame's
// arrival at the encoder to its presentation; without frames, they are an hour.
type hlsPlayback struct {
	frames, stalls int
	median, p95    time.Duration
}

// observeHLS watches pages at the same time.
func observeHLS(t *testing.T, period time.Duration, players ...barcodePlayer) (all []hlsPlayback) {
	t.Helper()
	for _, p := range players {
		p.Run(`window.stalls = 0, q('video').onwaiting = () => stalls++, null`, nil)
	}
	start := time.Now()
	harness.Pause(t, period)
	for _, p := range players {
		var delays []time.Duration
		for _, frame := range p.Frames() {
			if sent, ok := p.publisher.Sent(max(frame.Number, 0)); ok && frame.Number >= 0 && frame.At.After(start) {
				delays = append(delays, frame.At.Sub(sent).Round(time.Millisecond))
			}
		}
		seen := hlsPlayback{frames: len(delays), stalls: int(p.Number(`stalls`)), median: time.Hour, p95: time.Hour}
		if len(delays) > 0 {
			slices.Sort(delays)
			seen.median, seen.p95 = delays[len(delays)/2], delays[len(delays)*95/100]
		}
		all = append(all, seen)
	}
	return all
}

// compareHLS checks the stalls and the delay of a player against those of another.
func compareHLS(t *testing.T, player, control barcodePlayer) {
	t.Helper()
	harness.Pause(t, hlsSettle)
	var stalls [2][]int
	var delays [2][]time.Duration
	for range realtime.Pairs {
		for i, seen := range observeHLS(t, 5*time.Second, player, control) {
			stalls[i], delays[i] = append(stalls[i], seen.stalls), append(delays[i], seen.p95)
		}
	}
	realtime.Compare(t, "stalls", stalls[0], stalls[1], 0)
	realtime.Compare(t, "delay at p95", delays[0], delays[1], delayMargin)
	harness.CheckNoPageErrors(t, player.Page.Page, control.Page.Page)
}

// The control plays directly from the node. 15 fps is the lowest rate with the shortest hold-back.
func TestE2EControlHLSNginxAgainstTheNode(t *testing.T) {
	direct := startBarcodeShow(t, 15, gatewaytest.BinaryOptions{})
	cached := direct.behindNginx(t)
	player, control := cached.play(), direct.play()
	cached.addCrowd(t)
	compareHLS(t, player, control)
}

func TestE2EControlHLSAgainstTheLastRelease(t *testing.T) {
	released := startBarcodeShow(t, 15, gatewaytest.BinaryOptions{Command: []string{harness.BuildRelease(t, harness.LastRelease)}})
	current := startBarcodeShow(t, 15, gatewaytest.BinaryOptions{})
	compareHLS(t, current.play(), released.play())
}
