package session_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/session"
)

// Publishers that connect and leave do not leak goroutines.
func TestPublisherRounds(t *testing.T) {
	const rounds = 12
	table := newTable(t, nil)
	round := func(n int) {
		p := publish(t, table, publisherOptions{}).awaitConnected()
		p.track("video")
		switch n % 3 {
		case 0:
			p.session.Close(session.CauseDeleted)
			p.ended(session.CauseDeleted)
		case 1:
			if err := p.pc.Close(); err != nil {
				t.Fatal(err)
			}
			p.ended(session.CausePeerClosed)
		case 2: // in the middle of an ICE restart
			p.restart()
			p.session.Close(session.CauseKicked)
			p.ended(session.CauseKicked)
		}
		_ = p.pc.GracefulClose() // closed already in most rounds
	}
	for n := range 3 {
		round(n)
	}
	runtime.GC()
	before := runtime.NumGoroutine()
	for n := range rounds {
		round(n)
	}
	testwait.Eventually(t, "the goroutine count returns to its baseline", func() bool { return runtime.NumGoroutine() <= before })
}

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
