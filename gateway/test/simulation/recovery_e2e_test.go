//go:build e2e

package simulation

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestRecoveryFromKill(t *testing.T) {
	t.Parallel()
	for name, leads := range map[string]bool{"follower": false, "leader": true} {
		runRecovery(t, name, func(w *world) {
			var reclaimed, returned []time.Duration
			for range testwait.Size(3, 40) {
				untilClaim, untilFrame := w.killOwner(leads)
				reclaimed, returned = append(reclaimed, untilClaim), append(returned, untilFrame)
			}
			w.checkPercentile("a room can be claimed", reclaimed, reclaimLimit)
			w.checkPercentile("the viewer has frames", returned, returnLimit)
		})
	}
}

func TestRecoveryFromFreeze(t *testing.T) {
	t.Parallel()
	for _, d := range []time.Duration{300 * time.Millisecond, time.Second, 5 * time.Second, testwait.Size(12*time.Second, time.Minute)} {
		for role, leads := range map[string]bool{"follower": false, "leader": true} {
			runRecovery(t, fmt.Sprint(role, " for ", d), func(w *world) { w.freezeOwner(leads, d) })
		}
	}
}

func TestRecoveryFromLinkFaults(t *testing.T) {
	t.Parallel()
	delay := func(_ *world, m *machine) func() {
		m.Host().Move("far", 200*time.Millisecond)
		return func() { m.Host().Move("", 0) }
	}
	for name, f := range map[string]linkFault{
		"leader cut off":             {true, (*world).partition, true},
		"follower cut off":           {false, (*world).partition, true},
		"leader cannot send":         {true, (*world).cutOutgoing, false},
		"follower cannot receive":    {false, (*world).cutIncoming, false},
		"200 ms delay at the leader": {true, delay, false},
	} {
		runRecovery(t, name, func(w *world) { w.impairOwner(f) })
	}
}
