package dvr

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
)

func TestVerdict(t *testing.T) {
	const start, keep = millis(1_900_000_000_000), 3600
	at := func(d time.Duration) millis { return start.add(d) }
	c := chunk{from: start, last: at(time.Minute), keep: keep}
	changed := func(after time.Duration, to int) dvrseries.Record {
		return dvrseries.Record{Keeps: []dvrseries.KeepChange{{At: at(after).time(), From: keep, To: to}}}
	}
	soon, late := circumstances{now: at(10 * time.Minute)}, circumstances{now: at(2 * time.Hour)}
	for rule, tc := range map[string]struct {
		policy policy
		given  circumstances
		want   reason
	}{
		"an orphan stays":                           {policy{}, soon, ""},
		"an orphan expires by its own keep":         {policy{}, late, expired},
		"a paused player gets some more time":       {policy{}, circumstances{now: at(time.Hour + 2*time.Minute)}, ""},
		"nothing expires while the time is unknown": {policy{}, circumstances{}, ""},
		"a restored lower keep deletes nothing":     {policy{keep: 60}, soon, ""},
		"the room's higher keep protects":           {policy{keep: 3 * keep}, late, ""},
		"so does a raise that the room has lost":    {policy{keep: 60, record: changed(30*time.Minute, 3*keep)}, late, ""},
		"a raise comes too late":                    {policy{keep: 3 * keep, record: changed(90*time.Minute, 3*keep)}, late, expired},
		"a lower keep is an order":                  {policy{keep: 60, record: changed(9*time.Minute, 60)}, soon, ordered},
		"an erasure of all its pieces":              {policy{erased: at(2 * time.Minute)}, soon, ordered},
		"an erasure of some":                        {policy{erased: at(time.Minute)}, soon, ""},
		"an erasure that is in doubt":               {policy{doubted: at(2 * time.Minute)}, soon, ""},
		"an order needs no clock":                   {policy{erased: at(2 * time.Minute)}, circumstances{}, ordered},
		"a tombstone":                               {policy{record: dvrseries.Record{Deleted: at(time.Second).time()}}, soon, ordered},
		"a tombstone spares later chunks":           {policy{record: dvrseries.Record{Deleted: start.time()}}, soon, ""},
		"a full disk":                               {policy{}, circumstances{isSurplus: true}, evicted},
		"any other reason comes before eviction":    {policy{}, circumstances{now: late.now, isSurplus: true}, expired},
		"a copy comes before any other reason":      {policy{erased: late.now}, circumstances{isCopied: true}, superseded},
	} {
		if got := tc.policy.verdict(c, tc.given); got != tc.want {
			t.Errorf("%s: got %q, want %q", rule, got, tc.want)
		}
	}
}
