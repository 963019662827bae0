package main

import "testing"

func TestGates(t *testing.T) {
	lossy := func(percent float64) figures { return figures{LossPercent: percent} }
	sameCost := cpu(target{ratioAtMost, 1.15})
	for _, tt := range []struct {
		name              string
		scenario          scenario
		measure           measure
		of                func(float64) figures
		ours, theirs, own []float64
		want              string
		fails             bool
	}{
		{"noisy, but within the margin", scenario{against: base}, sameCost, cost, []float64{11, 14}, []float64{10, 13}, []float64{9}, "met", false},
		{"a steady base", scenario{against: base}, sameCost, cost, []float64{12, 12}, []float64{10, 10}, []float64{11}, "MISSED", true},
		{"a noisy base", scenario{against: base}, sameCost, cost, []float64{12, 12}, []float64{10, 10}, []float64{12}, "inconclusive", false},
		{"beyond the noise", scenario{against: base}, sameCost, cost, []float64{14, 14}, []float64{10, 10}, []float64{12}, "MISSED", true},
		{"together, on a machine that drifts", scenario{against: base, together: true}, sameCost, cost, []float64{12.5, 25}, []float64{10, 20}, []float64{15, 15.1}, "MISSED", true},
		{"loss only here", scenario{against: base}, loss(0), lossy, []float64{1, 1}, []float64{0, 0}, []float64{0}, "MISSED", true},
		{"loss in the base too", scenario{against: base}, loss(0), lossy, []float64{1, 1}, []float64{0, 0}, []float64{1}, "inconclusive", false},
		{"another program", scenario{against: naive}, sameCost, cost, []float64{20}, []float64{10}, nil, "missed (only for a reference machine)", false},
	} {
		var results []result
		for which, list := range map[side][]float64{sluice: tt.ours, tt.scenario.against: tt.theirs, baseAgain: tt.own} {
			for _, value := range list {
				results = append(results, result{Side: which, Figures: tt.of(value)})
			}
		}
		tt.scenario.rows = []measure{tt.measure}
		r := rows(tt.scenario, results)[0]
		if r.verdict() != tt.want || r.fails(false) != tt.fails {
			t.Errorf("%s: got %q and fails=%t, want %q and %t", tt.name, r.verdict(), r.fails(false), tt.want, tt.fails)
		}
		if got, want := r.fails(true), tt.want != "met"; got != want {
			t.Errorf("%s: got fails=%t on a reference machine, want %t", tt.name, got, want)
		}
	}
}
