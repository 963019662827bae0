package clockguard

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestGuard(t *testing.T) {
	const minute, hour, year = time.Minute, time.Hour, 365 * 24 * time.Hour
	// A step lets time pass, sets the wall clock ahead, and expects Now to be behind it.
	type step struct{ pass, set, behind time.Duration }
	for name, c := range map[string]struct {
		ages     []time.Duration // of the stored items at the start
		steps    []step
		warnings int
	}{
		"steady clock":   {steps: []step{{}, {pass: year}}},
		"small steps":    {steps: []step{{set: minute}, {set: minute}}},
		"step back":      {steps: []step{{set: -year}, {pass: minute}}},
		"jump":           {steps: []step{{minute, year, year}, {hour - 1, 0, year}, {pass: 1}}, warnings: 1},
		"corrected jump": {steps: []step{{0, year, year}, {minute, -year, 0}}, warnings: 1},
		"two jumps": {
			steps: []step{{0, year, year}, {30 * minute, hour, year + hour}, {30 * minute, 0, hour}, {pass: 30 * minute}}, warnings: 2,
		},
		"continuous media":                      {ages: []time.Duration{year, 61 * minute, 59 * minute, minute}, steps: []step{{}}},
		"only recent media":                     {ages: []time.Duration{minute}, steps: []step{{}}},
		"late start":                            {ages: []time.Duration{2 * year, year, 3 * year}, steps: []step{{0, 0, year}, {hour - 1, 0, year}, {pass: 1}}},
		"late start with media from the future": {ages: []time.Duration{year, -year}, steps: []step{{0, 0, year}, {pass: hour}}},
		"corrected late start":                  {ages: []time.Duration{year}, steps: []step{{minute, -year, 0}}},
		"jump after a late start":               {ages: []time.Duration{year}, steps: []step{{minute, year, 2 * year}}, warnings: 1},
		"second late start": {
			ages: []time.Duration{minute, year + 10*minute, 10 * minute}, steps: []step{{0, 0, year}, {50*minute - 1, 0, year}, {pass: 1}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			now := reading{wall: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
			g := newGuard(slog.New(slog.NewTextHandler(&log, nil)), func() reading { return now })
			g.Observe(time.Time{})
			for _, age := range c.ages {
				g.Observe(now.wall.Add(-age))
			}
			for i, s := range c.steps {
				now = reading{now.wall.Add(s.pass + s.set), now.monotonic + s.pass}
				if got := now.wall.Sub(g.Now()); got != s.behind {
					t.Errorf("step %d: got %v behind the wall clock, want %v", i, got, s.behind)
				}
			}
			if got := strings.Count(log.String(), "level=WARN"); got != c.warnings {
				t.Errorf("got %d warnings, want %d", got, c.warnings)
			}
		})
	}
}
