package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"
)

// target is one fuzz target.
type target struct{ pkg, name string }

// fuzzTargets finds all fuzz targets of the module in the working directory.
func fuzzTargets(ctx context.Context) ([]target, error) {
	out, err := exec.CommandContext(ctx, "go", "test", "-json", "-list=^Fuzz", "./...").Output()
	var targets []target
	dec := json.NewDecoder(strings.NewReader(string(out)))
	for {
		var e event
		if derr := dec.Decode(&e); derr != nil {
			break // end of output or malformed JSON; err reports any failure
		}
		if name := strings.TrimSpace(e.Output); e.Action == "output" && strings.HasPrefix(name, "Fuzz") {
			targets = append(targets, target{e.Package, name})
		}
	}
	if err != nil {
		return targets, fmt.Errorf("list fuzz targets: %w", err)
	}
	return targets, nil
}

// fuzz runs all targets, one per processor at a time. It builds each package once,
// whereas go test would link it again for every target.
func (s *totals) fuzz(ctx context.Context, targets []target, plan fuzzPlan) error {
	tmp, err := os.MkdirTemp("", "testsum")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }() // best effort: it is a temporary directory
	cache, err := exec.CommandContext(ctx, "go", "env", "GOCACHE").Output()
	if err != nil {
		return fmt.Errorf("go env: %w", err)
	}
	cacheDir := filepath.Join(strings.TrimSpace(string(cache)), "fuzz") // shared with go test
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	var running sync.WaitGroup
	defer running.Wait()
	binaries := map[string]*testBinary{}
	for _, t := range targets {
		b := binaries[t.pkg]
		if b == nil {
			b = build(ctx, t.pkg, filepath.Join(tmp, strconv.Itoa(len(binaries))))
			binaries[t.pkg] = b
			if b.err != nil {
				s.countFailure(t.pkg, b.err)
			}
		}
		if b.err != nil {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			s.fuzzTarget(ctx, t, b, plan.timeFor(t), filepath.Join(cacheDir, t.pkg))
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		return fmt.Errorf("interrupted: %w", context.Cause(ctx))
	}
	return nil
}

// testBinary is a package's compiled test binary.
type testBinary struct {
	program, dir string
	err          error
}

func build(ctx context.Context, pkg, program string) *testBinary {
	dir, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", pkg).Output()
	if err != nil {
		return &testBinary{err: fmt.Errorf("go list %s: %w", pkg, err)}
	}
	if out, err := exec.CommandContext(ctx, "go", "test", "-c", "-fuzz=.", "-o", program, pkg).CombinedOutput(); err != nil {
		return &testBinary{err: fmt.Errorf("go test -c %s: %w\n%s", pkg, err, out)}
	}
	return &testBinary{program: program, dir: strings.TrimSpace(string(dir))}
}

// countFailure counts a failure outside any test, such as a build error.
func (s *totals) countFailure(pkg string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed++
	fmt.Fprintf(s.w, "%s: %v\n", pkg, err)
}

// fuzzTarget fuzzes one target. A failing input is counted as a failed test.
func (s *totals) fuzzTarget(ctx context.Context, t target, b *testBinary, duration time.Duration, cacheDir string) {
	fmt.Fprintf(s.w, "== fuzz %s %s for %v\n", t.pkg, t.name, duration)
	// Include the target in the package name, to distinguish targets that run
	// concurrently.
	args := []string{
		"tool", "test2json", "-t", "-p", t.pkg + " " + t.name, b.program, "-test.v=test2json", "-test.run=^$",
		"-test.fuzz=^" + t.name + "$", "-test.fuzztime=" + duration.String(), "-test.fuzzcachedir=" + cacheDir, "-test.parallel=1", "-test.timeout=0",
		"-test.fuzzminimizetime=10x", // by default, minimizing one new input can take a minute
	}
	cmd := s.command(ctx, "go", args...)
	cmd.Dir = b.dir
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		s.countFailure(t.pkg+" "+t.name, err)
		return
	}
	before := s.endedCount()
	s.read(out)
	var exit *exec.ExitError
	if err = cmd.Wait(); err != nil && (!errors.As(err, &exit) || s.endedCount() == before) && ctx.Err() == nil {
		s.countFailure(t.pkg+" "+t.name, err) // it exited before running a test
	}
}
