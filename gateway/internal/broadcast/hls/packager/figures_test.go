//go:build e2e && long && bench && linux

package packager_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

func TestE2EInterruptionFigures(t *testing.T) {
	for _, codec := range []string{"H264", "VP9", "AV1"} {
		t.Run(codec, func(t *testing.T) {
			delay, stalls := playThroughInterruptions(t, codec)
			realtime.AtMost(t, "longest delay", delay, 2500*time.Millisecond)
			realtime.AtMost(t, "stalls", stalls, 0)
		})
	}
}
