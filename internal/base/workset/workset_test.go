package workset

import (
	"testing"
	"testing/synctest"
)

func TestRunHandlesNameAddedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, calls := New(), 0
		s.Add("a")
		go s.Run(t.Context(), func(name string) {
			calls++
			if calls == 1 {
				s.Add(name)
			}
		})
		synctest.Wait()
		if calls != 2 {
			t.Errorf("got %d calls, want 2", calls)
		}
	})
}

func TestSetMergesRepeatedNames(t *testing.T) {
	s := New()
	for _, name := range []string{"a", "b", "a"} {
		s.Add(name)
	}
	if got := len(s.Wake()); got != 1 {
		t.Errorf("got %d wake-ups, want 1", got)
	}
	if got := s.Take(); len(got) != 2 {
		t.Errorf("got %v, want a and b", got)
	}
	if got := s.Take(); len(got) != 0 {
		t.Errorf("second Take: got %v, want nothing", got)
	}
}
