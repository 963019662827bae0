//go:build e2e && long && bench && linux

package diagnosis_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

func TestE2ETCPFaultFigures(t *testing.T) {
	for _, v := range diagnose(t, tcpFaults(t)) {
		if v.took == 0 {
			t.Error(v)
		}
		realtime.AtMost(t, v.id+", time to the cause", v.took, maxDetectionDelay)
	}
}

func TestE2EHealthyFigures(t *testing.T) {
	for _, p := range slices.Concat(commonPublishers(), pictureDataPublishers()) {
		t.Run(p.name, func(t *testing.T) {
			realtime.AtLeast(t, "frames per second", p.playsWithoutCause(t, 3*time.Second).Rate(), minFrameRate)
		})
	}
}
