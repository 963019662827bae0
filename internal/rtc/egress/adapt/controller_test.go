package adapt

import (
	"slices"
	"testing"
	"time"
)

var rungs = []Rung{{3, 2_500_000}, {2, 500_000}, {1, 150_000}}

func TestPosition(t *testing.T) {
	for name, c := range map[string]struct {
		Choice
		want int
	}{
		"the best":            {Choice{}, 0},
		"paused":              {Choice{Limited: true}, 3},
		"by id, not by rate":  {Choice{Limited: true, Rung: Rung{2, 9_000_000}}, 1},
		"similar rate":        {Choice{Limited: true, Rung: Rung{7, 480_000}}, 1},
		"never a higher rate": {Choice{Limited: true, Rung: Rung{7, 300_000}}, 2},
		"lowest as fallback":  {Choice{Limited: true, Rung: Rung{7, 1}}, 2},
	} {
		if got := c.Position(rungs); got != c.want || c.Position(nil) != 0 {
			t.Errorf("%s: got %d", name, got)
		}
	}
}

func TestREMB(t *testing.T) {
	var c Controller
	for _, s := range []struct {
		second time.Duration
		kbps   int64
		want   int
	}{
		{1, 300, 0}, // REMB starts low
		{2, 3500, 0},
		{3, 2400, 0}, // a brief dip
		{4, 680, 1},
		{8, 750, 1},
		{13, 490, 1}, // too low even for the current rung
		{14, 750, 0}, // trial of the next rung
		{15, 40, 2},  // never paused, because nothing would signal when to resume
		{18, 20, 2},
	} {
		d := c.Step(&Input{Now: s.second * time.Second, Ladder: rungs, REMB: s.kbps * 1000})
		if d.Position(rungs) != s.want || d.Feedback != REMB || d.Probe != (Probe{}) {
			t.Fatalf("%+v: got %+v", s, d)
		}
	}
}

func TestFailedTrialsBackOff(t *testing.T) {
	var c Controller
	var tries []int
	at := 0
	for second := range 200 {
		in := Input{Now: time.Duration(second) * time.Second, Ladder: rungs, Reported: true}
		if at == 0 {
			in.Loss = 600
		}
		before := at
		at = c.Step(&in).Position(rungs)
		if at < before {
			tries = append(tries, second)
		}
	}
	if want := []int{9, 41, 103, 165}; !slices.Equal(tries, want) {
		t.Errorf("tried at %v s, want %v", tries, want)
	}
}

// FuzzController checks that arbitrary feedback yields decisions in range, without
// allocations.
func FuzzController(f *testing.F) {
	f.Add(slices.Repeat([]byte{10, 30, 20, 9, 0}, 40))
	f.Add(append(slices.Repeat([]byte{10, 40, 5, 9, 0}, 20), slices.Repeat([]byte{10, 10, 99, 0, 0}, 90)...))
	f.Add(slices.Repeat([]byte{200, 0x80, 0, 255, 0x85, 0, 0, 1, 255, 0x43}, 20))
	f.Fuzz(func(t *testing.T, steps []byte) {
		var c Controller
		var now, arrived time.Duration
		for b := steps; len(b) >= 5; b = b[5:] {
			in := Input{Ladder: rungs[b[4]&3:], Pinned: b[4]&0x40 != 0, Reported: true, Loss: int64(b[3]) * 1000 / 256, REMB: int64(b[4]>>7) << (b[1] % 40)}
			for range b[2] {
				now += time.Duration(b[0]) * 10 * time.Millisecond / time.Duration(b[2])
				arrived += time.Duration(int8(b[1])) * 10 * time.Millisecond / time.Duration(b[2])
				in.Transport.All.Add(now, arrived, 1200)
			}
			in.Now, in.Transport.Probe, in.Transport.Lost = now, in.Transport.All, int64(b[3])
			var d Decision
			before := c
			if n := testing.AllocsPerRun(10, func() { c = before; d = c.Step(&in) }); n > 0 {
				t.Fatalf("%v allocations", n)
			}
			if d.Estimate < 0 || d.Pace < 0 || d.Probe.Rate < 0 || d.Probe.Rate > 2*maxProbe || d.Clear > now+time.Second || in.Pinned && d.Probe.Rate > 0 {
				t.Fatalf("%+v: got %+v", in, d)
			}
		}
	})
}
