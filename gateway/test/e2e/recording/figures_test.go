//go:build e2e && long && bench && linux

package recording_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

func TestE2ERecordDiskFigures(t *testing.T) {
	realtime.AtMost(t, "a viewer's longest wait for a frame", slices.Max(recordOnBadDisks(t)), 180*time.Millisecond)
}
