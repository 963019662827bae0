//go:build e2e

package session_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A connected viewer costs at most 10 KiB of heap and stack, and no goroutine.
// With a PeerConnection it would be some 150 KiB and 20 goroutines.
func TestCostOfViewer(t *testing.T) {
	const (
		viewers = 500
		limit   = 10 << 10
	)
	table := newTable(t, func(c *session.Config) { c.ConsentTimeout = time.Hour })
	table.SetDataHandler(&echoHandler{})
	add := func(n int) {
		for range n {
			r := openRaw(t, table)
			r.join()
			r.report()
			r.stop()
			*r = rawViewer{} // measure only the gateway's memory
		}
	}
	add(10)
	memory, goroutines := usage(), runtime.NumGoroutine()
	add(viewers)
	testwait.Eventually(t, "no additional goroutines", func() bool { return runtime.NumGoroutine() <= goroutines })
	// On a slow machine the first viewers are silent by now, because their clients are
	// gone.
	if st := table.Stats().Sessions; st[session.RoleViewer]["live"]+st[session.RoleViewer]["silent"] != viewers+10 {
		t.Fatalf("got sessions %v, want all viewers connected", st)
	}
	each := (usage() - memory) / viewers
	t.Logf("%d bytes each", each)
	if each > limit {
		t.Errorf("a viewer costs %d bytes, want at most %d", each, limit)
	}
}
