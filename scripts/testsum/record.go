package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// recorder writes a line for each top-level test and each package, with its result, wall time and
// CPU time. Tests that run in parallel are each charged the CPU time of all. A nil recorder does nothing.
type recorder struct {
	file         *os.File
	module, root string // the module's path and folder
	meter        *cpuMeter
	atStart      map[string]float64 // CPU seconds of the package when a test started, by package and test
	stop         context.CancelFunc
	sampling     sync.WaitGroup
	err          error // of the first write that failed
}

func newRecorder(ctx context.Context, path string) (*recorder, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Path}} {{.Dir}}").Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	r := &recorder{meter: newCPUMeter(), atStart: map[string]float64{}}
	r.module, r.root, _ = strings.Cut(strings.TrimSpace(string(out)), " ")
	r.root, err = filepath.EvalSymlinks(r.root)
	if err != nil {
		return nil, err
	}
	r.file, err = os.Create(path)
	if err != nil {
		return nil, err
	}
	_, r.err = fmt.Fprintln(r.file, "stage\tpackage\ttest\tresult\twall_s\tcpu_s")
	ctx, r.stop = context.WithCancel(ctx)
	r.sampling.Go(func() { r.meter.run(ctx) })
	return r, nil
}

// start notes that a test starts, or continues after t.Parallel.
func (r *recorder) start(e event) {
	if r != nil && !strings.Contains(e.Test, "/") {
		r.atStart[e.key()] = r.meter.used(r.dir(e))
	}
}

// end writes the line of a test or, with an empty test column, of a package.
func (r *recorder) end(stage string, e event, result string) {
	if r == nil || strings.Contains(e.Test, "/") {
		return
	}
	cpu := r.meter.used(r.dir(e)) - r.atStart[e.key()]
	delete(r.atStart, e.key())
	if e.Test == "" {
		r.meter.forget(r.dir(e))
	}
	if r.err == nil {
		_, r.err = fmt.Fprintf(r.file, "%s\t.%s\t%s\t%s\t%.1f\t%.1f\n", stage, strings.TrimPrefix(e.Package, r.module), e.Test, result, e.Elapsed, cpu)
	}
}

func (r *recorder) dir(e event) string { return r.root + strings.TrimPrefix(e.Package, r.module) }

func (r *recorder) close() error {
	if r == nil {
		return nil
	}
	r.stop()
	r.sampling.Wait()
	return errors.Join(r.err, r.file.Close())
}
