//go:build e2e && long

package media_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// These tests add the kernel's sockets, with batched sending and IPv6. They need an idle
// machine: a viewer must request a packet before the node lets it expire.

func TestViewersDecryptEveryPacketOnRealSockets(t *testing.T) {
	t.Parallel()
	r := newSRTPRun(t, fixture.Start(t))
	r.jump, r.burst, r.pause = 0, 2000, 0 // skip no sequence numbers
	testEveryPacket(t, r)
}

func TestPacketsOfAllSizesOnRealSockets(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"127.0.0.1", "::1"} {
		t.Run(host, func(t *testing.T) {
			t.Parallel()
			testenv.NeedAddresses(t, host)
			testAllSizes(t, host)
		})
	}
}
