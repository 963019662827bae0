//go:build e2e && long && bench && linux

package analytics_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

const (
	// stopLimit is how long a single node may take to stop.
	stopLimit = 2 * time.Second
	// frozenLimit is the time of the freezes that a page may report around an intended gap.
	frozenLimit = 2*time.Second - time.Millisecond
)

func TestE2EKafkaFigures(t *testing.T) {
	realtime.AtMost(t, "time to stop after an outage", killDuringKafkaOutage(t), stopLimit)
}

func TestE2EParquetFigures(t *testing.T) {
	took, rooms := exportAtShutdown(t)
	realtime.AtMost(t, "time to stop, also with a bucket that does not respond", took, stopLimit)
	realtime.AtLeast(t, "summaries that a single node exports while it stops", len(rooms), 2)
}

func TestE2EPlayerReportsWHEPFigures(t *testing.T) {
	t.Parallel()
	s, publisher, _, p := startReportingViewer(t)
	realtime.AtMost(t, "freezes during a mute or a wait for the publisher", interruptShow(t, s, publisher, p), frozenLimit)
}

func TestE2EPlayerReportsHLSFigures(t *testing.T) {
	t.Parallel()
	for name := range hlsPlayers {
		t.Run(name, func(t *testing.T) {
			excess := reportHLS(t, name)
			realtime.AtLeast(t, "time in the summary, less the time watched", excess, -2*time.Second)
			realtime.AtMost(t, "time in the summary, less the time watched", excess, 3*time.Second)
		})
	}
}

func TestE2EPlayerReportsDirectCallFigures(t *testing.T) {
	t.Parallel()
	frozen, directShare := reportDirectCall(t)
	realtime.AtMost(t, "freezes during a pause of the camera", frozen, frozenLimit)
	realtime.AtLeast(t, "share of the call that counts as direct", directShare, 1.0/3)
}
