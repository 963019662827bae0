//go:build e2e

package conformance_test

import (
	"context"
	"testing"

	"github.com/sluicemedia/sluice/conformance"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestViewerSeesPublisher plays the suite's own publishers with its own viewer.
func TestViewerSeesPublisher(t *testing.T) {
	for name, publish := range map[string]func(context.Context, string, *conformance.Target) (*conformance.Publisher, error){
		"plain": conformance.Publish, "simulcast": conformance.PublishSimulcast,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := gatewaytest.Start(t)
			target := targetOf(n)
			p, err := publish(t.Context(), target.WHIP, &target)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(p.Close)
			var v *conformance.Viewer
			testwait.Eventually(t, "the publisher is live", func() bool {
				v, err = conformance.Play(t.Context(), target.WHEP, &target)
				return err == nil
			})
			t.Cleanup(v.Close)
			for _, kind := range []string{"audio", "video"} {
				testwait.Eventually(t, kind, func() bool { return len(v.Packets(kind)) > 10 })
				testwait.Eventually(t, kind+" reports", func() bool { return len(v.Reports(kind)) > 0 })
			}
			if err := v.RequestKeyframe(); err != nil {
				t.Error(err)
			}
		})
	}
}
