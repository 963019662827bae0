package health

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/load"
)

func TestStallsOfTheNode(t *testing.T) {
	for _, c := range []struct {
		stall        time.Duration
		every        int // seconds
		isOverloaded bool
	}{
		{1500 * time.Millisecond, 9, true},
		{400 * time.Millisecond, 4, true},
		{400 * time.Millisecond, 9, false},
		{5 * time.Second, 60, false},
		{100 * time.Millisecond, 1, false},
	} {
		var meter overloadMeter
		var status load.Status
		sentence := ""
		for second := range 15 {
			if second%c.every == 0 {
				status.Stalled += c.stall
			}
			sentence = meter.observe(status, time.Unix(int64(second), 0))
		}
		if (sentence != "") != c.isOverloaded {
			t.Errorf("%v every %d s: got %q, want an overload: %t", c.stall, c.every, sentence, c.isOverloaded)
		}
	}
}
