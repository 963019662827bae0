package media_test

import (
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestStopWithViewers checks that a node with fifty viewers stops within two seconds, and that
// each has received close_notify by then.
func TestStopWithViewers(t *testing.T) {
	t.Parallel()
	const limit = 2 * time.Second
	sim.Run(t, func(t *testing.T) {
		n, opus := gatewaytest.Start(t), fixture.CodecNamed(t, "opus")
		gatewaytest.Publish(t, n.URL(), "demo", 1, opus)
		fixture.WaitLive(t, n.URL(), "demo")
		viewers := make([]*gatewaytest.Viewer, 50)
		for i := range viewers {
			viewers[i] = gatewaytest.View(t, n.URL(), "demo", opus)
		}
		for _, v := range viewers {
			fixture.NextFrame(t, v)
		}
		started := time.Now()
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(started); took > limit {
			t.Errorf("the node stopped after %v, want at most %v", took, limit)
		}
		time.Sleep(time.Until(started.Add(limit)))
		for i, v := range viewers {
			if got := v.PC.SCTP().Transport().State(); got != webrtc.DTLSTransportStateClosed {
				t.Errorf("viewer %d: got the DTLS state %v, want closed", i, got)
			}
		}
	})
}
