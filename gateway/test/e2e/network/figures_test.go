//go:build e2e && long && bench && linux

package network_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// Limits on the time to first media, over UDP and over TCP or TLS.
const (
	udpConnectLimit = time.Second
	tcpConnectLimit = 3 * time.Second
)

// limit returns the limit on the time to first media.
func (w topology) limit() time.Duration {
	if w.ports[0].Protocol == "tcp" {
		return tcpConnectLimit
	}
	return udpConnectLimit
}

func TestE2EReachFigures(t *testing.T) {
	t.Run("UDP is dropped", func(t *testing.T) {
		realtime.AtMost(t, "media by TCP after the restart", blockUDPMidSession(t), tcpConnectLimit)
	})
	for _, w := range topologies() {
		t.Run(w.name, func(t *testing.T) {
			r := w.build(t)
			got := r.connectPion(t)
			realtime.AtMost(t, "first media from pion", got.Published, w.limit())
			realtime.AtMost(t, "first media to pion", got.Played, w.limit())
			if w.browser {
				took, _ := r.connectPages(t)
				realtime.AtMost(t, "first frame in Chromium", took, w.limit())
			}
		})
	}
}

// reportBurst reports how well a burst of joins has fitted the link.
func reportBurst(t *testing.T, b burst) {
	t.Helper()
	realtime.AtLeast(t, "viewers admitted", b.Viewers.Connected, 5)
	realtime.AtMost(t, "viewers admitted", b.Viewers.Connected, 5)
	realtime.AtMost(t, "per cent lost or dropped", max(b.Media.Loss, b.dropShare), maxBurstLoss)
	realtime.AtLeast(t, "Mbit/s received", b.Media.Mbit, 0.8*15)
}

func TestE2EMaxEgressFigures(t *testing.T) {
	reportBurst(t, newNarrowUplink(t, "--max-egress", "15Mbit").joinInBurst("--ignore-pli"))
}

func TestE2ELearnedCapacityFigures(t *testing.T) {
	u := newNarrowUplink(t)
	limit := u.learnCapacity()
	realtime.AtLeast(t, "the learned limit in Mbit/s", limit, 13)
	realtime.AtMost(t, "the learned limit in Mbit/s", limit, 15.5)
	reportBurst(t, u.joinInBurst())
}

func TestE2ELinkSmallBufferFigures(t *testing.T) {
	u := newSmallBufferUplink(t, "1gbit")
	step := u.measure(100, "6s")
	realtime.AtLeast(t, "viewers", step.Viewers.Connected, 100)
	realtime.AtMost(t, "packets missing or dropped", float64(step.Media.Missing)+u.dropped(), 0)
}

// A browser also conceals audio that is late, so these shares depend on the machine.
func TestE2ERedundantAudioFigures(t *testing.T) {
	call := startREDCall(t)
	for _, step := range []struct{ loss, limit float64 }{{1, 1}, {5, 2}, {10, 5}} { // per cent
		before, after := call.listen(step.loss, 500)
		realtime.AtMost(t, fmt.Sprintf("per cent concealed at %.0f %% loss each way", step.loss), after.ConcealedSince(before), step.limit)
	}
}
