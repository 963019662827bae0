package jsonbody

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// hook is a field that calls a function while it is decoded.
type hook func()

func (h hook) UnmarshalJSON([]byte) error {
	h()
	return nil
}

func decodeWith(t *testing.T, size int, during hook) {
	t.Helper()
	if err := Decode([]byte(`{"Field":"`+strings.Repeat("x", size)+`"}`), &struct{ Field hook }{during}); err != nil {
		t.Error(err)
	}
}

func TestLargeBodiesTakeTurns(t *testing.T) {
	var running, overlaps atomic.Int32
	var clients sync.WaitGroup
	for range 50 {
		clients.Go(func() {
			decodeWith(t, 60_000, func() {
				overlaps.Add(running.Add(1) - 1)
				decodeWith(t, 6000, runtime.Gosched) // a smaller one does not wait for it
				running.Add(-1)
			})
		})
	}
	clients.Wait()
	if got := overlaps.Load(); got > 0 {
		t.Errorf("large bodies were decoded together %d times, want one at a time", got)
	}
}

func TestExplanationHasALimitedCost(t *testing.T) {
	allocations := func(members int) float64 {
		body := []byte(`{` + strings.Repeat(`"name":"",`, members) + `"unknown":1}`)
		return testing.AllocsPerRun(1, func() {
			var v struct {
				Name string `json:"name"`
			}
			if Decode(body, &v) == nil {
				t.Error("an unknown field was accepted")
			}
		})
	}
	if few, many := allocations(500), allocations(5000); many > 2*few {
		t.Errorf("got %v allocations for 5,000 members and %v for 500, want at most twice as many", many, few)
	}
}
