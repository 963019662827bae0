package transport

import (
	"testing"
	"testing/synctest"
	"time"
)

// A peer that sends nothing but checks is healthy at any interval that RFC 7675
// allows, and is reported once it stops.
func TestConsentIntervals(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name      string
		intervals []time.Duration // between checks
		lostAt    time.Duration   // after the last one
	}{
		{"one check", nil, 7500 * ms},
		{"every 5 s", []time.Duration{5000 * ms, 5000 * ms}, 7500 * ms},
		{"randomized", []time.Duration{20 * ms, 4000 * ms, 6000 * ms, 4000 * ms}, 7500 * ms},
		{"a slow start", []time.Duration{500 * ms, 1000 * ms, 2000 * ms, 6000 * ms}, 7500 * ms},
		{"Chromium", []time.Duration{50 * ms, 900 * ms, 900 * ms, 2500 * ms, 2500 * ms}, 3500 * ms},
		{"every second", []time.Duration{1000 * ms, 1000 * ms, 1000 * ms, 1000 * ms}, 3500 * ms},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var e diagnostics
				e.CheckAccepted(true)
				for i, interval := range tt.intervals {
					if last := time.Now(); e.pathLost(last.Add(interval), last) {
						t.Errorf("lost during interval %d of %v", i, interval)
					}
					<-time.After(interval)
					e.CheckAccepted(false)
				}
				last := time.Now()
				if early, due := e.pathLost(last.Add(tt.lostAt-ms), last), e.pathLost(last.Add(tt.lostAt), last); early || !due {
					t.Errorf("lost is %t just before %v of silence and %t then, want false and true", early, tt.lostAt, due)
				}
			})
		})
	}
}
