package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// runTogether runs every round of a scenario with both servers on the core at the same time, and
// then the base beside itself. A change in the machine's speed affects both sides equally, so the
// ratio of their CPU times is much steadier than with alternating runs. Their delays mean nothing.
func (b *benchmark) runTogether(ctx context.Context, s scenario) (results []result, err error) {
	for round := 1; round <= b.options.rounds+1; round++ {
		sides := [2]side{base, sluice}
		if round > b.options.rounds {
			sides = [2]side{baseAgain, baseAgain}
		}
		pair, err := b.measureTogether(ctx, s, sides, round, b.options.window)
		if err != nil {
			return results, fmt.Errorf("paired: %s, round %d: %w", s.name, round, err)
		}
		results = append(results, pair[:]...)
	}
	return results, nil
}

// measureTogether starts two fresh servers, and measures each with a generator of its own.
func (b *benchmark) measureTogether(ctx context.Context, s scenario, sides [2]side, round int, window time.Duration) (pair [2]result, err error) {
	err = b.serve(ctx, sides[0], load{}, func(first *server) error {
		return b.serve(ctx, sides[1], load{}, func(second *server) error {
			var errs [2]error
			var running sync.WaitGroup
			for i, srv := range []*server{first, second} {
				running.Go(func() {
					steps, raw, err := generate(ctx, b.generator, srv, b.options, s.load, window)
					if err != nil {
						errs[i] = err
						return
					}
					pair[i] = result{Scenario: s.name, Side: sides[i], Round: round, Figures: steps[0], Report: raw}
				})
			}
			running.Wait()
			return errors.Join(errs[:]...)
		})
	})
	if err != nil {
		return pair, err
	}
	for i := range pair {
		pair[i].Figures.OtherLoad = max(0, pair[i].Figures.OtherLoad-pair[1-i].Figures.Cores)
		b.logResult(pair[i])
	}
	return pair, nil
}
