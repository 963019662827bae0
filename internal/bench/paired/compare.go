package main

import (
	"encoding/json"
	"fmt"
	"slices"
)

// A result is one run of a scenario.
type result struct {
	Scenario string          `json:"scenario"`
	Side     side            `json:"side"`
	Round    int             `json:"round"`
	Figures  figures         `json:"figures"`
	Report   json.RawMessage `json:"report"` // the generator's unmodified report
}

// A row is one line of the table.
type row struct {
	Scenario string  `json:"scenario"`
	What     string  `json:"what"`
	Unit     string  `json:"unit,omitempty"`
	Ours     float64 `json:"ours"`
	Against  side    `json:"against,omitempty"`
	Theirs   float64 `json:"theirs,omitempty"`
	Naive    float64 `json:"naive,omitempty"` // repeats Theirs if that side is naive
	Ratio    float64 `json:"ratio,omitempty"` // median of the rounds' ratios; 0: nothing to compare with
	Lowest   float64 `json:"lowest,omitempty"`
	Highest  float64 `json:"highest,omitempty"`
	Bar      string  `json:"bar,omitempty"`
	Met      bool    `json:"met"`
	// Noise is the ratio of the base's worst run to its best; 0: not measured.
	Noise float64 `json:"noise,omitempty"`
	// Inconclusive is set for a miss that the base's own runs explain.
	Inconclusive bool `json:"inconclusive,omitempty"`

	format    string
	hasTarget bool // whether the row has a target
	gates     bool // whether that target applies on every machine
}

// rows computes the rows of a scenario from its results. Ratios are computed per round,
// from consecutive runs. Every figure is the median of the rounds.
func rows(s scenario, results []result) []row {
	ours, theirs := rounds(s.name, sluice, results), rounds(s.name, s.against, results)
	control := rounds(s.name, baseAgain, results)
	if !s.together {
		control = append(control, theirs...)
	}
	var list []row
	for _, m := range s.rows {
		r := row{Scenario: s.name, What: m.what, Unit: m.unit, Ours: median(ours, m.of), format: m.format, hasTarget: m.target.kind != none}
		r.Against, r.Theirs = s.against, median(theirs, m.of)
		r.compare(ours, theirs, m.of)
		if s.against == naive {
			r.Naive = r.Theirs
		}
		r.Bar = m.target.String()
		r.Met = len(ours) > 0 && m.target.met(r.Ours, r.Ratio) && (!m.target.isRatio() || r.Ratio > 0)
		if s.against == base {
			r.judge(m, ours, control)
		}
		list = append(list, r)
	}
	return list
}

// compare sets the median, lowest and highest ratio of ours to theirs.
func (r *row) compare(ours, theirs []figures, of func(figures) float64) {
	var ratios []float64
	for i := range min(len(ours), len(theirs)) {
		if baseline := of(theirs[i]); baseline != 0 { // loss is usually 0 on both sides
			ratios = append(ratios, of(ours[i])/baseline)
		}
	}
	if len(ratios) > 0 {
		r.Ratio, r.Lowest, r.Highest = median(ratios, func(q float64) float64 { return q }), slices.Min(ratios), slices.Max(ratios)
	}
}

// rounds returns the figures of one side in a scenario, in round order.
func rounds(scenario string, s side, results []result) []figures {
	var list []figures
	for _, r := range results {
		if r.Scenario == scenario && r.Side == s {
			list = append(list, r.Figures)
		}
	}
	return list
}

func median[T any](list []T, of func(T) float64) float64 {
	if len(list) == 0 {
		return 0
	}
	sorted := values(list, of)
	slices.Sort(sorted)
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func values[T any](list []T, of func(T) float64) []float64 {
	all := make([]float64, len(list))
	for i, item := range list {
		all[i] = of(item)
	}
	return all
}

const (
	// maxOtherLoad is the share of a core above which other work distorts the figures.
	maxOtherLoad = 0.1
	// maxShortPercent is the packet shortfall above which a server is not keeping up,
	// which makes its viewers per core meaningless.
	maxShortPercent = 1
)

// warnings lists the conditions that make the results unreliable.
func warnings(results []result) []string {
	var list []string
	for _, r := range results {
		where := fmt.Sprintf("%s, %s, round %d", r.Scenario, r.Side, r.Round)
		if r.Figures.OtherLoad > maxOtherLoad {
			list = append(list, fmt.Sprintf("%s: other work took %.0f %% of the server's core", where, 100*r.Figures.OtherLoad))
		}
		if r.Figures.GeneratorLimit != "" {
			list = append(list, fmt.Sprintf("%s: the generator was at its limit: %s", where, r.Figures.GeneratorLimit))
		}
		if r.Figures.Short > maxShortPercent && r.Scenario != limitName {
			list = append(list, fmt.Sprintf("%s: the server did not keep up, %.1f %% of the packets were missing", where, r.Figures.Short))
		}
		if missing := r.Figures.Asked - r.Figures.Connected; missing > 0 && r.Scenario != limitName {
			list = append(list, fmt.Sprintf("%s: %d of %d viewers did not connect", where, missing, r.Figures.Asked))
		}
	}
	return list
}
