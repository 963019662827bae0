package bench

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// TestAddChurn checks that failed churn joins are reported like other failed joins.
func TestAddChurn(t *testing.T) {
	a := &joinResults{}
	a.record(&viewer{}, time.Second, nil)
	a.record(nil, time.Second, &refusedError{"3"})
	a.record(nil, time.Second, &refusedError{})
	a.recordLeave(errors.New("DELETE: 500"))
	s := Step{
		Viewers: Viewers{Connected: 4, Refused: 1, Failed: 1},
		Join:    Join{RetryAfter: 1, Failures: []Failure{{"ICE: no", 1}}},
	}
	s.addChurn(a)
	if want := (Viewers{Connected: 4, Refused: 3, Failed: 2, Replaced: 1}); s.Viewers != want {
		t.Errorf("got %+v, want %+v", s.Viewers, want)
	}
	if want := []Failure{{"ICE: no", 1}, {"DELETE: 500", 1}}; s.Join.RetryAfter != 2 || !slices.Equal(s.Join.Failures, want) {
		t.Errorf("got %+v, want %v", s.Join, want)
	}
	if r := (Report{Steps: []Step{s}}); r.Served() {
		t.Error("Served() = true, want false")
	}
}
