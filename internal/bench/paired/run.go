package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// benchmark holds the state of one invocation.
type benchmark struct {
	options   options
	builder   builder
	generator string // path of the program
	work      string // temporary directory
	progress  io.Writer
}

// report holds all results of an invocation.
type report struct {
	Machine machine      `json:"machine"`
	Started time.Time    `json:"started"`
	Window  float64      `json:"window_s"`
	Base    string       `json:"base"`
	Rounds  int          `json:"rounds"`
	Rows    []row        `json:"rows"`
	Doubts  []string     `json:"doubts"`
	Floor   *floorResult `json:"floor,omitempty"`
	Results []result     `json:"results"`
}

// run runs the selected scenarios and prints the results. It reports whether no
// row fails.
func run(ctx context.Context, o options, out, progress io.Writer) (met bool, err error) {
	if err := checkRequirements(o); err != nil {
		return false, err
	}
	selected, err := choose(o)
	if err != nil {
		return false, err
	}
	root, err := moduleRoot(ctx)
	if err != nil {
		return false, err
	}
	work, err := os.MkdirTemp("", "sluice-paired-")
	if err != nil {
		return false, fmt.Errorf("paired: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	b := &benchmark{options: o, builder: builder{root: root, base: o.base, dir: work}, work: work, progress: progress}
	b.generator, err = b.builder.program(ctx, sluice, false)
	if err != nil {
		return false, err
	}
	r := &report{Machine: describe(ctx, root), Started: time.Now().UTC().Truncate(time.Second), Window: o.window.Seconds(), Rounds: o.rounds, Base: o.base}
	if _, err := fmt.Fprintf(out, "%s\n%d rounds, windows of %v; base is %s\n", r.Machine, o.rounds, o.window, o.base); err != nil {
		return false, err
	}
	// Report the results so far even if a scenario failed.
	err = b.all(ctx, selected, r, out)
	return r.met(o.reference), errors.Join(err, r.finish(o.out, out))
}

// checkRequirements returns an error if this machine cannot run the benchmark.
func checkRequirements(o options) error {
	if runtime.GOOS != "linux" {
		return fmt.Errorf("paired: Linux is required, not %s", runtime.GOOS)
	}
	if n := runtime.NumCPU(); n <= max(o.serverCore, o.loadCore) {
		return fmt.Errorf("paired: core %d was requested, but there are only %d cores", max(o.serverCore, o.loadCore), n)
	}
	if _, err := exec.LookPath("taskset"); err != nil {
		return fmt.Errorf("paired: taskset (of util-linux) is needed: %w", err)
	}
	return nil
}

// all runs the selected scenarios and prints each table when it is complete. A failed
// scenario does not stop the others.
func (b *benchmark) all(ctx context.Context, selected selection, r *report, out io.Writer) error {
	var errs []error
	for _, s := range selected.scenarios {
		errs = append(errs, b.step(ctx, r, out, s.name, func() ([]row, error) {
			runScenario := b.runRounds
			if s.together {
				runScenario = b.runTogether
			}
			results, err := runScenario(ctx, s)
			r.Results = append(r.Results, results...)
			return rows(s, results), err
		}))
	}
	if selected.floor {
		errs = append(errs, b.step(ctx, r, out, floorName, func() ([]row, error) { return b.floor(ctx, r) }))
	}
	if selected.limit {
		errs = append(errs, b.step(ctx, r, out, limitName, func() ([]row, error) {
			results, err := b.measureLimit(ctx)
			r.Results = append(r.Results, results...)
			return limitRows(results), err
		}))
	}
	return errors.Join(append(errs, ctx.Err())...)
}

// step measures one scenario and prints its table, unless ctx has ended.
func (b *benchmark) step(ctx context.Context, r *report, out io.Writer, name string, measure func() ([]row, error)) error {
	if ctx.Err() != nil {
		return nil //nolint:nilerr // all returns ctx.Err once
	}
	list, err := measure()
	if err != nil {
		return err
	}
	r.Rows = append(r.Rows, list...)
	return writeTable(out, title(name), list)
}

// runRounds runs every round of a scenario, alternating between the servers. A comparison
// with the base also ends with the base, so that its runs span those of this tree.
func (b *benchmark) runRounds(ctx context.Context, s scenario) (results []result, err error) {
	sides := []side{sluice}
	if s.against != "" {
		sides = []side{s.against, sluice}
	}
	window := b.options.window
	if s.short {
		window = briefWindow
	}
	if s.load.coreShare > 0 {
		trial, err := b.measure(ctx, s.name, s.against, 0, s.load, window)
		if err != nil {
			return nil, fmt.Errorf("paired: %s, %s, trial: %w", s.name, s.against, err)
		}
		s.load.viewers = []int{int(s.load.coreShare * trial[0].Figures.ViewersPerCore)}
	}
	for round := 1; round <= b.options.rounds; round++ {
		for _, which := range sides {
			l := s.load
			if which == fewerRooms {
				l.rooms /= 10
			}
			list, err := b.measure(ctx, s.name, which, round, l, window)
			if err != nil {
				return results, fmt.Errorf("paired: %s, %s, round %d: %w", s.name, which, round, err)
			}
			results = append(results, list...)
		}
	}
	if s.against != base {
		return results, nil
	}
	list, err := b.measure(ctx, s.name, baseAgain, 1, s.load, window)
	if err != nil {
		return results, fmt.Errorf("paired: %s, %s: %w", s.name, baseAgain, err)
	}
	return append(results, list...), nil
}

// measure starts a fresh server and measures it under one load.
func (b *benchmark) measure(ctx context.Context, name string, which side, round int, l load, window time.Duration) (results []result, err error) {
	err = b.serve(ctx, which, l, func(srv *server) error {
		run := generate
		if l.smallRoom {
			run = generateWithSmallRoom
		}
		steps, raw, err := run(ctx, b.generator, srv, b.options, l, window)
		for _, f := range steps {
			results = append(results, result{Scenario: name, Side: which, Round: round, Figures: f, Report: raw})
			raw = nil // one report covers all steps
		}
		return err
	})
	for _, r := range results {
		b.logResult(r)
	}
	return results, err
}

// serve starts a server for a load, calls use and stops the server.
func (b *benchmark) serve(ctx context.Context, which side, l load, use func(*server) error) (err error) {
	program, err := b.builder.program(ctx, which, l.link != "")
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(b.work, string(which)+"-")
	if err != nil {
		return fmt.Errorf("paired: %w", err)
	}
	srv, err := start(ctx, program, which, l, b.options.serverCore, dir)
	if err != nil {
		return err
	}
	if err = use(srv); err != nil {
		err = fmt.Errorf("%w\nserver output:\n%s", err, srv.output)
	}
	return errors.Join(err, srv.close())
}

// logResult writes a progress line for r.
func (b *benchmark) logResult(r result) {
	f := r.Figures
	fmt.Fprintf(b.progress, "%-14s %-11s round %d: %4d viewers, %.2f µs/packet, p99 %.2f ms, loss %.3f %%, joined in %.2f s, generator %.2f, others %.2f\n",
		r.Scenario, r.Side, r.Round, f.Connected, f.MicrosPerPacket, f.LatencyP99, f.LossPercent, f.JoinSeconds, f.GeneratorCores, f.OtherLoad)
}

func (r *report) met(reference bool) bool {
	for _, line := range r.Rows {
		if line.fails(reference) {
			return false
		}
	}
	return len(r.Rows) > 0
}

// finish prints the warnings and, if dir is set, writes the result files.
func (r *report) finish(dir string, out io.Writer) error {
	r.Doubts = warnings(r.Results)
	if len(r.Doubts) > 0 {
		if _, err := fmt.Fprintf(out, "\nWarnings:\n- %s\n", strings.Join(r.Doubts, "\n- ")); err != nil {
			return err
		}
	}
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("paired: %w", err)
	}
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("paired: %w", err)
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, "paired.json"), append(b, '\n'), 0o600), r.writeMarkdown(filepath.Join(dir, "paired.md")),
		os.WriteFile(filepath.Join(dir, "paired.svg"), []byte(plot(r.Rows)), 0o600))
}

// writeMarkdown writes the tables and warnings to a Markdown file.
func (r *report) writeMarkdown(path string) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s; %s; %d rounds, windows of %g s\n", r.Machine, r.Started.Format(time.DateOnly), r.Rounds, r.Window)
	for i := 0; i < len(r.Rows); {
		n := i
		for n < len(r.Rows) && r.Rows[n].Scenario == r.Rows[i].Scenario {
			n++
		}
		if err := writeTable(&b, title(r.Rows[i].Scenario), r.Rows[i:n]); err != nil {
			return err
		}
		i = n
	}
	for _, d := range r.Doubts {
		fmt.Fprintf(&b, "\n- warning: %s", d)
	}
	return os.WriteFile(path, []byte(strings.TrimRight(b.String(), "\n")+"\n"), 0o600)
}

// rounded rounds v to two decimal places, as the table does.
func rounded(v float64) float64 { return math.Round(v*100) / 100 }
