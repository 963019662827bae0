package workset

import "testing"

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
