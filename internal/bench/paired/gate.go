package main

import "slices"

// judge makes a row of a comparison with the base a gate, and decides whether a miss says anything.
// It does not if the base misses the same target: by its own figure or, for a ratio, against itself.
// control holds the runs of the base that are comparable with each other.
func (r *row) judge(m measure, ours, control []figures) {
	r.gates = r.hasTarget
	if !r.gates || len(ours) == 0 || len(control) < 2 {
		return
	}
	best, worst := slices.Min(values(control, m.of)), slices.Max(values(control, m.of))
	if !m.target.isRatio() {
		r.Inconclusive = !r.Met && !m.target.met(worst, 0)
		return
	}
	if best == 0 {
		return
	}
	r.Noise = worst / best
	// Noise does not explain rounds that all miss the target even against the base's worst.
	explained := m.target.met(0, slices.Min(values(ours, m.of))/worst)
	r.Inconclusive = !r.Met && !m.target.met(0, r.Noise) && explained
}

// fails reports whether the row fails the benchmark. On a reference machine every miss does.
func (r row) fails(reference bool) bool {
	return r.hasTarget && !r.Met && (reference || r.gates && !r.Inconclusive)
}

// verdict returns the row's result for the table.
func (r row) verdict() string {
	switch {
	case !r.hasTarget:
		return ""
	case r.Met:
		return "met"
	case r.Inconclusive:
		return "inconclusive"
	case r.gates:
		return "MISSED"
	default:
		return "missed (only for a reference machine)"
	}
}
