//go:build bench

package kafka

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

func TestCloseFigures(t *testing.T) {
	realtime.AtMost(t, "time to close with a deadline of 20 ms and a broker that hangs", closeWithUnresponsiveBroker(t), 500*time.Millisecond)
}
