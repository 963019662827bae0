//go:build e2e

package session_test

import (
	"runtime"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/test/testwait"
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
			p.session.Close(diagnosis.CauseDeleted)
			p.ended(diagnosis.CauseDeleted)
		case 1:
			if err := p.pc.Close(); err != nil {
				t.Fatal(err)
			}
			p.ended(diagnosis.CausePeerClosed)
		case 2: // in the middle of an ICE restart
			p.restart()
			p.session.Close(diagnosis.CauseKicked)
			p.ended(diagnosis.CauseKicked)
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
