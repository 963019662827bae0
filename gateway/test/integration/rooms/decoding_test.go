//go:build e2e

package rooms_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// failingDecoder is the interval at which libwebrtc requests keyframes while its decoder fails.
const failingDecoder = 200 * time.Millisecond

// requestKeyframes makes a viewer send a PLI at each interval, until stop is called.
func requestKeyframes(t *testing.T, v *gatewaytest.Viewer, interval time.Duration) (stop func()) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var requesting sync.WaitGroup
	t.Cleanup(requesting.Wait)
	requesting.Go(func() {
		for ticks := time.Tick(interval); ctx.Err() == nil; <-ticks {
			for _, receiver := range v.PC.GetReceivers() {
				if track := receiver.Track(); track != nil {
					_ = v.PC.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: uint32(track.SSRC())}}) // fails when the connection ends
				}
			}
		}
	})
	return stop
}

func TestHealthOfViewersThatCannotDecode(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		failing, viewers int
		verdict, cause   string
	}{{1, 1, "viewers", "decode-failed"}, {1, 2, "good", ""}, {2, 3, "viewers", "decode-failed"}} {
		counts := fmt.Sprint(tt.failing, " of ", tt.viewers)
		t.Run(counts, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				nodes, vp8 := fixture.StartNodes(t, 2, fixture.WithRelayAlways), fixture.CodecNamed(t, "VP8")
				gatewaytest.Publish(t, nodes[0].LocalURL(), "demo", 30, vp8)
				fixture.WaitLive(t, nodes[0].LocalURL(), "demo")
				var stops []func()
				for i := range tt.viewers {
					v := gatewaytest.View(t, nodes[(i+1)%2].LocalURL(), "demo", vp8)
					if i < tt.failing {
						stops = append(stops, requestKeyframes(t, v, failingDecoder))
					}
				}
				got := wantVerdict(t, 10*time.Second, tt.verdict, nodes...)
				if got.Cause != tt.cause || !strings.Contains(got.Evidence, counts) || !strings.Contains(got.Evidence, "cannot decode") {
					t.Errorf("got %+v, want the cause %q, and that %s cannot decode", got, tt.cause, counts)
				}
				for _, stop := range stops {
					stop()
				}
				if got := wantVerdict(t, 20*time.Second, "good", nodes...); strings.Contains(got.Evidence, "decode") {
					t.Errorf("after the recovery: got %+v", got)
				}
			})
		})
	}
}

func TestOtherKeyframeRequestsAreNoDecodingFailure(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		interval             time.Duration
		isLossy, isEncrypted bool
	}{
		"a timer of 500 ms": {interval: 500 * time.Millisecond},
		"a timer of 1 s":    {interval: time.Second},
		"a timer of 3 s":    {interval: 3 * time.Second},
		"loss":              {interval: failingDecoder, isLossy: true},
		"no key yet":        {interval: failingDecoder, isEncrypted: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				n, vp8 := fixture.Start(t), fixture.CodecNamed(t, "VP8")
				n.Do(t, "POST", "/v1/rooms", []string{"Content-Type", "application/json"}, fmt.Sprintf(`{"name":"demo","e2ee":%t}`, tt.isEncrypted))
				gatewaytest.Publish(t, n.LocalURL(), "demo", 30, vp8)
				fixture.WaitLive(t, n.LocalURL(), "demo")
				var isBad atomic.Bool
				isBad.Store(tt.isLossy)
				requestKeyframes(t, gatewaytest.ViewWith(t, n.LocalURL(), "demo", overLossyLink(t, &isBad), vp8), tt.interval)
				for second := range 30 {
					time.Sleep(time.Second)
					if got := n.Do(t, "GET", "/v1/rooms/demo/sessions", nil, "").Body; !strings.Contains(got, `"viewer"`) || strings.Contains(got, "decode-failed") {
						t.Fatalf("after %d s: got %s, want a viewer without decode-failed", second+1, got)
					}
				}
			})
		})
	}
}
