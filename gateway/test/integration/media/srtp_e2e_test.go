//go:build e2e

package media_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestViewersDecryptEveryPacket checks that viewers with each SRTP profile can decrypt
// every datagram with pion and receive what was published. It covers sequence number
// wraps on both sides, retransmission, and changes of address, publisher, codec and
// layer. The publisher skips most sequence numbers.
func TestViewersDecryptEveryPacket(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) { testEveryPacket(t, newSRTPRun(t, fixture.Start(t))) })
}
