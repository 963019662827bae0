//go:build bench

package session_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// No handshake of a burst reaches the default timeout.
func TestJoinBurstFigures(t *testing.T) { //nolint:paralleltest // the burst needs the whole machine
	realtime.AtMost(t, "the longest handshake", checkJoinBurst(t), 10*time.Second)
}
