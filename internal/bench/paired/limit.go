package main

import (
	"context"
	"encoding/json"
	"fmt"
)

// probeViewers is the number of viewers that try to join in the first run. It is more
// than one core is expected to serve.
const probeViewers = 4000

// The limit is measured in three runs, each on a fresh server. The first overloads the
// server to find how many viewers it admits. The second puts 60 % of that number in one
// room and then raises the load to three times that number. The third spreads the 60 %
// over several rooms.
const (
	workingShare = 0.6
	overload     = 3
	// workingRamp is the duration of the third run's joins, in seconds. The second run
	// already covers a burst of joins.
	workingRamp = 5
)

// measureLimit returns four results: the first run, the two steps of the second, and
// the third run.
func (b *benchmark) measureLimit(ctx context.Context) ([]result, error) {
	first, err := b.measure(ctx, limitName, sluice, 1, load{plain: true, viewers: []int{probeViewers}}, briefWindow)
	if err != nil {
		return nil, err
	}
	admitted := first[0].Figures.Connected
	if first[0].Figures.Refused == 0 {
		return first, fmt.Errorf("paired: the server took all of %d viewers: no limit was found", probeViewers)
	}
	working := int(workingShare * float64(admitted))
	second, err := b.measure(ctx, limitName, sluice, 1, load{plain: true, viewers: []int{working, overload * admitted}}, b.options.window)
	results := append(first, second...)
	if err != nil {
		return results, err
	}
	spread := result{Scenario: limitName, Side: sluice, Round: 1}
	err = b.serve(ctx, sluice, load{}, func(srv *server) error {
		var raw []json.RawMessage
		var err error
		each := max(1, working/workingRooms)
		l := load{plain: true, viewers: []int{each}, ramp: float64(each) / workingRamp}
		spread.Figures, raw, err = generateRooms(ctx, b.generator, srv, b.options, workingRooms, l, b.options.window)
		if err != nil {
			return err
		}
		spread.Report, err = json.Marshal(raw)
		return err
	})
	if err != nil {
		return results, err
	}
	b.logResult(spread)
	return append(results, spread), nil
}

// limitRows returns the rows for the results of measureLimit, or nil if they are
// incomplete.
func limitRows(results []result) []row {
	if len(results) != 4 {
		return nil
	}
	alone, working, over, spread := results[0].Figures, results[1].Figures, results[2].Figures, results[3].Figures
	line := func(what, unit, format string, ours float64, b target) row {
		return row{
			Scenario: limitName, What: what, Unit: unit, Ours: ours, Bar: b.String(), Met: b.met(ours, 0),
			format: format, hasTarget: b.kind != none,
		}
	}
	return []row{
		line(fmt.Sprintf("viewers admitted out of %d", alone.Asked), "", "%.0f", float64(alone.Connected), target{}),
		line(fmt.Sprintf("packets within %g ms, %d viewers in %d rooms, 60 %% of them", latencyTarget, spread.Connected, workingRooms), "%", "%.2f", spread.QuickPercent, target{atLeast, 99}),
		line("latency p99 in the worst of those rooms", "ms", "%.2f", spread.LatencyP99, target{}),
		line("their loss", "%", "%.3f", spread.LossPercent, target{atMost, 0}),
		line(fmt.Sprintf("latency p99 with %d viewers in one room", working.Connected), "ms", "%.2f", working.LatencyP99, target{atMost, latencyTarget}),
		line(fmt.Sprintf("their latency p99 while %d more join", over.Asked-working.Connected), "ms", "%.2f", over.OthersP99,
			target{atMost, rounded(2 * working.LatencyP99)}),
		line("their loss meanwhile", "%", "%.3f", over.OthersLoss, target{atMost, 0}),
		line("latency p99 of all admitted viewers afterwards", "ms", "%.2f", over.LatencyP99, target{atMost, rounded(2 * working.LatencyP99)}),
		line("their loss", "%", "%.3f", over.LossPercent, target{atMost, 0}),
		line("refused", "", "%.0f", float64(over.Refused), target{atLeast, 1}),
		line("refused without Retry-After", "", "%.0f", float64(over.RefusedSilent), target{atMost, 0}),
		line("neither admitted nor refused", "", "%.0f", float64(over.Failed), target{atMost, 0}),
		line("time to refuse, p99", "ms", "%.2f", over.RefusalP99, target{atMost, 20}),
	}
}
