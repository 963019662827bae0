package bench

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

// fakeMeasurer simulates a server that serves a fixed number of viewers well.
type fakeMeasurer struct {
	serves    int
	requested []int
	overload  func(*Step, int) // degrades a step with more viewers
	lastErr   error
}

func (d *fakeMeasurer) measure(_ context.Context, n int) (Step, error) {
	d.requested = append(d.requested, n)
	s := Step{Viewers: Viewers{Asked: n, Connected: n}, Media: Media{Latency: &Latency{P99: 10}}}
	if n > d.serves {
		d.overload(&s, n)
	}
	return s, d.lastErr
}

func TestFindLimit(t *testing.T) {
	loss := .2
	for _, tc := range []struct {
		name     string
		serves   int
		overload func(*Step, int)
		low      int
		reason   string
		own      bool
	}{
		{"loss", 1000, func(s *Step, _ int) { s.Media.Loss = .11 }, 960, "0.11 %", false},
		{"loss end to end", 500, func(s *Step, _ int) { s.Media.StampLoss = &loss }, 480, "0.20 %", false},
		{"latency", 300, func(s *Step, _ int) { s.Media.Latency.P99 = 251 }, 285, "251 ms", false},
		{"refusal", 170, func(s *Step, n int) { s.Viewers.Connected, s.Viewers.Refused = 170, n-170 }, 170, "refused", false},
		{"refusal and loss", 170, func(s *Step, n int) { s.Viewers.Refused, s.Media.Loss = 1, 1 }, 160, "refused", false},
		{"failures", 100, func(s *Step, _ int) { s.Viewers.Failed = 1 }, 95, "could not join", false},
		{"silence", 100, func(s *Step, _ int) { s.Viewers.Silent = 2 }, 95, "received nothing", false},
		{"ended", 100, func(s *Step, _ int) { s.Viewers.Closed = 2 }, 95, "ended 2", false},
		{"no viewers", 0, func(s *Step, _ int) { s.Viewers.Connected = 0 }, 0, "no viewer", false},
		{"one", 1, func(s *Step, _ int) { s.Media.Loss = 5 }, 1, "5.00 %", false},
		{"generator saturated", 400, func(s *Step, _ int) { s.Media.Loss, s.Generator.Limit = 5, "too slow" }, 384, "too slow", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			d := &fakeMeasurer{serves: tc.serves, overload: tc.overload}
			noted := 0
			got, err := findLimit(t.Context(), d, []int{10}, 250*time.Millisecond, func(Step) { noted++ })
			if err != nil {
				t.Fatal(err)
			}
			if got.Viewers > tc.serves || got.Viewers < tc.low {
				t.Errorf("got %d viewers by %v, want %d to %d", got.Viewers, d.requested, tc.low, tc.serves)
			}
			if !strings.Contains(got.Reason, tc.reason) || got.Generator != tc.own {
				t.Errorf("got %q, %t", got.Reason, got.Generator)
			}
			if noted != len(d.requested) || noted > 25 {
				t.Errorf("got %d callbacks for %d steps", noted, len(d.requested))
			}
		})
	}
}

func TestFindLimitMeasuresGivenSteps(t *testing.T) {
	for serves, want := range map[int][]int{
		500: {10, 100, 400, 600, 500}, // continues after the last step
		60:  {10, 100, 55},            // bisects at the first step that fails
	} {
		d := &fakeMeasurer{serves: serves, overload: func(s *Step, _ int) { s.Media.Loss = 5 }}
		if _, err := findLimit(t.Context(), d, []int{10, 100, 400}, time.Second, func(Step) {}); err != nil {
			t.Fatal(err)
		}
		if len(d.requested) < len(want) || !slices.Equal(d.requested[:len(want)], want) {
			t.Errorf("server for %d viewers: got steps %v, want %v first", serves, d.requested, want)
		}
	}
}

func TestFindLimitSkipsSmallerSteps(t *testing.T) {
	c := DefaultConfig()
	c.WHEP, c.FindLimit, c.Viewers = "http://127.0.0.1/whep/a", true, []int{20, 10, 40}
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	d := &fakeMeasurer{serves: maxViewers}
	if _, err := findLimit(t.Context(), d, c.Viewers, time.Second, func(Step) {}); err != nil {
		t.Fatal(err)
	}
	if want := []int{20, 40, 60}; !slices.Equal(d.requested[:len(want)], want) {
		t.Errorf("got steps %v, want %v first", d.requested, want)
	}
}

func TestFindLimitEnds(t *testing.T) {
	d := &fakeMeasurer{serves: maxViewers}
	got, err := findLimit(t.Context(), d, []int{0}, time.Second, func(Step) {})
	if err != nil || got.Viewers != maxViewers || !got.Generator {
		t.Errorf("got %+v, %v; want the generator's port limit", got, err)
	}
	broken := errors.New("broken")
	if _, err := findLimit(t.Context(), &fakeMeasurer{lastErr: broken, serves: 1}, []int{1}, time.Second, func(Step) {}); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
}
