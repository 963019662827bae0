package session_test

import (
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Sweeping a connected viewer does not allocate.
func TestSweepDoesNotAllocate(t *testing.T) {
	table := newTable(t, nil)
	for range 3 {
		r := openRaw(t, table)
		r.join()
		r.report()
		testwait.Eventually(t, "dropped", func() bool { return r.session.Phase() == "dropped" })
	}
	now := time.Now()
	if got := testing.AllocsPerRun(200, func() { table.Sweep(now) }); got > 0 {
		t.Errorf("got %v allocations per sweep, want 0", got)
	}
}

// BenchmarkSweep measures one full sweep of 2,000 connected viewers, and reports the
// time per viewer and per slot.
func BenchmarkSweep(b *testing.B) {
	const viewers = 2000
	table, err := session.NewTable(session.Config{Node: "n1", Media: netip.MustParseAddrPort("127.0.0.1:0")}, slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := table.Close(); err != nil {
			b.Error(err)
		}
	})
	offer, err := negotiate.ParseOffer(rawOfferText(b))
	if err != nil {
		b.Fatal(err)
	}
	for range viewers {
		s, err := table.OpenViewer(offer, session.ViewerSetup{
			Closed:   func(diagnosis.Cause) {},
			Diagnose: func(time.Time) diagnosis.Cause { return "" },
		})
		if err != nil {
			b.Fatal(err)
		}
		s.PretendConnected()
	}
	now := time.Now()
	b.ReportAllocs()
	for b.Loop() {
		table.Sweep(now)
	}
	turn := float64(b.Elapsed().Nanoseconds()) / float64(b.N)
	b.ReportMetric(turn/viewers, "ns/viewer")
	b.ReportMetric(turn/float64(table.Slots()), "ns/slot")
}
