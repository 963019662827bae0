package session_test

import (
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Table.Close sends close_notify to all publishers concurrently.
func TestCloseEndsPublishersConcurrently(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		table := newTable(t, func(c *session.Config) { c.Env = sim.NodeEnv(t) })
		var all []*testPublisher
		for range 10 {
			all = append(all, publish(t, table, publisherOptions{}).awaitConnected())
		}
		start := time.Now()
		if err := table.Close(); err != nil {
			t.Error(err)
		}
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("Close took %v", took)
		} else {
			t.Logf("Close took %v", took)
		}
		for _, p := range all {
			testwait.Eventually(t, "close_notify", func() bool { return p.pc.ConnectionState() == webrtc.PeerConnectionStateClosed })
		}
	})
}
