package transport

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

func TestLossMonitor(t *testing.T) {
	type second struct {
		packets, nacks uint64
		reported       float64
	}
	repeat := func(n int, s second) (all []second) {
		for range n {
			all = append(all, s)
		}
		return all
	}
	tests := []struct {
		name    string
		seconds []second
		poor    bool // after the last second
	}{
		{"no loss", repeat(5, second{100, 0, 0}), false},
		{"few NACKs", repeat(5, second{100, 3, 0.01}), false},
		{"three dropouts", slices.Repeat(append(repeat(1, second{100, 40, 0}), repeat(4, second{100, 0, 0})...), 3), true},
		{"two dropouts", slices.Repeat(append(repeat(1, second{100, 40, 0}), repeat(4, second{100, 0, 0})...), 2), false},
		{"NACKs without reported loss", repeat(3, second{100, 9, 0}), true},
		{"reported loss without NACKs", repeat(3, second{100, 0, 0.2}), true},
		{"not long enough", repeat(2, second{100, 9, 0.2}), false},
		{"nothing is sent", repeat(5, second{0, 0, 0}), false},
		{"NACKs after sending stopped", append(repeat(2, second{100, 0, 0}), repeat(3, second{0, 9, 0})...), false},
		{"recovered", append(repeat(4, second{100, 9, 0.1}), repeat(3, second{100, 1, 0})...), false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var w lossMonitor
			var s egress.ViewerStats
			now, poor := time.Unix(1_000, 0), false
			for _, sec := range tt.seconds {
				now = now.Add(time.Second)
				s.Packets, s.NACKs, s.LossFraction = s.Packets+sec.packets, s.NACKs+sec.nacks, sec.reported
				poor = w.isPoor(now, s)
				if again := w.isPoor(now.Add(100*time.Millisecond), s); again != poor {
					t.Errorf("immediate second sample: got %t, want %t", again, poor)
				}
			}
			if poor != tt.poor {
				t.Errorf("got %t, want %t", poor, tt.poor)
			}
		})
	}
}

// The pattern of loss distinguishes a poor link, a small MTU and blocked media.
func TestLossCause(t *testing.T) {
	type second struct {
		egress.ViewerStats
		times int
	}
	sent := func(packets, nacks uint64, a egress.Arrival) egress.ViewerStats {
		return egress.ViewerStats{Packets: packets, NACKs: nacks, Arrival: a}
	}
	healthy := sent(100, 0, egress.Arrival{Reports: 1, Progress: 1, Large: 60, Small: 40})
	unacked := sent(100, 0, egress.Arrival{Reports: 1, Large: 60, Small: 40})
	lossy := func(large, small, stuckLarge, nacks uint64) egress.ViewerStats {
		return sent(50+large+small, nacks, egress.Arrival{Reports: 1, Progress: 1, Large: large, Small: small, StuckLarge: stuckLarge})
	}
	for _, tt := range []struct {
		name    string
		seconds []second
		want    diagnosis.Cause
	}{
		{"no loss", []second{{healthy, 5}}, ""},
		{"nothing arrives", []second{{healthy, 2}, {unacked, 3}}, diagnosis.CauseMediaBlocked},
		{"nothing arrives for a moment", []second{{healthy, 2}, {unacked, 2}, {healthy, 1}}, ""},
		// Chromium reports on audio up to 7.5 s apart, and sends an empty report each second for the idle video.
		{"only audio, between its reports", []second{{healthy, 2}, {sent(50, 0, egress.Arrival{Reports: 1}), 8}}, ""},
		{"only audio, and nothing arrives", []second{{healthy, 2}, {sent(50, 0, egress.Arrival{Reports: 1}), 10}}, diagnosis.CauseMediaBlocked},
		{"video begins between reports on audio", []second{{sent(50, 0, egress.Arrival{Reports: 1}), 5}, {unacked, 1}}, ""},
		{"a pause of the publisher", []second{{healthy, 2}, {sent(0, 0, egress.Arrival{Reports: 1}), 5}, {unacked, 1}}, ""},
		{"a viewer who never reports", []second{{sent(100, 0, egress.Arrival{Large: 100}), 9}}, ""},
		{
			"random loss",
			[]second{{healthy, 2}, {sent(100, 25, egress.Arrival{Reports: 1, Progress: 1, Large: 60, Small: 40, StuckLarge: 6, StuckSmall: 4}), 4}},
			diagnosis.CausePoorLink,
		},
		{
			"only large packets lost",
			[]second{{healthy, 2}, {sent(100, 180, egress.Arrival{Reports: 1, Progress: 1, Large: 60, Small: 40, StuckLarge: 50}), 4}},
			diagnosis.CausePathMTU,
		},
		{
			"a queue overflows, and a lower layer has random loss",
			[]second{{healthy, 2}, {lossy(110, 40, 10, 120), 1}, {lossy(0, 30, 25, 150), 1}, {lossy(0, 30, 0, 10), 1}},
			diagnosis.CausePoorLink,
		},
		{
			"large packets arrive again",
			[]second{{healthy, 2}, {lossy(60, 40, 55, 300), 4}, {lossy(4, 30, 0, 100), 1}, {lossy(0, 30, 0, 10), 1}},
			diagnosis.CausePoorLink,
		},
		// These two have the counts of Chromium behind a small MTU. Not every lost packet is counted as stuck.
		{
			"the MTU shrinks",
			[]second{{healthy, 2}, {lossy(119, 20, 30, 157), 1}, {lossy(79, 33, 48, 1138), 1}, {lossy(1, 20, 4, 1337), 1}},
			diagnosis.CausePathMTU,
		},
		{
			"a small MTU from the start",
			[]second{{lossy(71, 14, 0, 48), 1}, {lossy(53, 34, 4, 928), 1}, {lossy(1, 4, 4, 1116), 1}, {lossy(12, 7, 3, 1069), 1}},
			diagnosis.CausePathMTU,
		},
		{
			"almost all packets are large",
			[]second{{sent(100, 25, egress.Arrival{Reports: 1, Progress: 1, Large: 99, Small: 1, StuckLarge: 10}), 4}},
			diagnosis.CausePoorLink,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var w lossMonitor
			var s egress.ViewerStats
			now, got := time.Unix(1_000, 0), diagnosis.Cause("")
			for _, sec := range tt.seconds {
				for range sec.times {
					now = now.Add(time.Second)
					s.Packets, s.NACKs = s.Packets+sec.Packets, s.NACKs+sec.NACKs
					a := &s.Arrival
					a.Reports, a.Progress = a.Reports+sec.Arrival.Reports, a.Progress+sec.Arrival.Progress
					a.Large, a.Small = a.Large+sec.Arrival.Large, a.Small+sec.Arrival.Small
					a.StuckLarge, a.StuckSmall = a.StuckLarge+sec.Arrival.StuckLarge, a.StuckSmall+sec.Arrival.StuckSmall
					got = w.sample(now, s)
				}
			}
			if got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
