//go:build e2e

package encoders_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// Clients of every protocol wait while a burst of joins keeps the CPU of a half-loaded node busy.
func TestClientsWaitInBurstOfJoins(t *testing.T) {
	t.Parallel()
	for protocol, join := range map[string]func(*testing.T, fixture.Node){
		"WHEP": func(t *testing.T, n fixture.Node) {
			t.Helper()
			n.Post(t, "/whep/demo", viewer, fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
		},
		"RTMP": func(t *testing.T, n fixture.Node) {
			t.Helper()
			publish(t, n, "publish-key", nil, h264)
		},
	} {
		t.Run(protocol, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				n, load := fixture.StartWithFakeLoad(t, slog.New(slog.DiscardHandler), fixture.WithTokens(t))
				n.CreateRoom(t, admin, `{"name":"demo","wait":true}`)
				load.Percent.Store(50)
				time.Sleep(10 * time.Second)
				for range 200 {
					n.ProbeOffer(t, "/whep/demo", viewer)
				}
				load.Percent.Store(250)
				time.Sleep(500 * time.Millisecond)
				load.Percent.Store(50)

				start := time.Now()
				join(t, n)
				if waited := time.Since(start); waited < 200*time.Millisecond || waited > 2*time.Second {
					t.Errorf("got a wait of %v, want one until the load has fallen", waited)
				}
				n.WantMetrics(t, `sluice_admission_open{role="viewer"} 1`, `sluice_admission_open{role="publisher"} 1`)
			})
		})
	}
}
