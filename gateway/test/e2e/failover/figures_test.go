//go:build e2e && long && bench && linux

package failover_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

func TestE2EClusterLossFigures(t *testing.T) {
	realtime.AtMost(t, "time until the nodes agree on an owner after 30 % loss", losePackets(t, 30*time.Second), time.Second)
}
