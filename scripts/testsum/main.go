// Testsum runs the stages of a test tier and adds up the results.
//
//	testsum [-fuzz 3s [-fuzz-for regexp=10m]...] [-figures regexp] [-skipped file] [-record file] [-allow-empty] -- 'name: command'...
//
// Stages run in order, also after a failure. A command is split at spaces, and may follow
// variables such as A=1. If it is go test, its tests are counted and it takes two more options
// (write all flags as -name=value):
//
//	-only-tag=TAG       runs only the tests whose files need that build tag, or all tags of a list
//	-only-prefix=TEXT   narrows those to the names that begin with TEXT
//
// Any other command counts as one failure if it fails. So does a stage that has no command or no
// test, except with -allow-empty.
//
// With -fuzz, every fuzz target of the module then runs for that long, or for the
// time of the first -fuzz-for that matches its name.
//
// With -skipped, the file receives the arguments with which go test runs only the tests
// that were skipped, in whole or in part.
//
// With -record, the file receives each test's result, wall time and CPU time, separated by tabs.
//
// The output of passing tests is hidden unless their names match -figures. The
// summary lists the slowest tests and packages, the time of each stage, the causes of
// failures, and the sum:
//
//	412 passed, 0 failed
//
// A test with the attribute "inconclusive" that did not fail is counted separately, and listed
// with its evidence. A package that does not build, or that fails outside of its tests, counts as
// one failed. Subtests count as tests. The exit status is 1 when anything
// failed and 2 when testsum could not work at all.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"
)

func main() {
	fuzz := flag.Duration("fuzz", 0, "fuzz every target for this `duration` after the stages")
	var overrides fuzzOverrides
	flag.Var(&overrides, "fuzz-for", "fuzz the matching targets for a different time: `regexp=duration`; may be repeated")
	figures := flag.String("figures", "^$", "show the log of passing tests whose names match this `regexp`")
	skipped := flag.String("skipped", "", "write the arguments of go test that select the skipped tests to this `file`")
	record := flag.String("record", "", "write the result, wall time and CPU time of each test to this `file`")
	allowEmpty := flag.Bool("allow-empty", false, "skip a stage that has no command or no test")
	flag.Parse()
	show, err := regexp.Compile(*figures)
	if err != nil {
		fmt.Fprintln(os.Stderr, "testsum: -figures:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	failed, err := run(ctx, os.Stdout, flag.Args(), options{fuzzPlan{*fuzz, overrides}, show, *skipped, *record, *allowEmpty})
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "testsum:", err)
		os.Exit(2)
	case failed > 0:
		os.Exit(1)
	}
}

// options holds the values of the flags.
type options struct {
	fuzz                    fuzzPlan
	figures                 *regexp.Regexp
	skippedFile, recordFile string
	allowEmpty              bool
}

// run runs all stages and prints the summary.
func run(ctx context.Context, w io.Writer, operands []string, o options) (failed int, err error) {
	stages := make([]stage, len(operands))
	for i, operand := range operands {
		stages[i], err = parseStage(operand)
		if err != nil {
			return 0, err
		}
	}
	start := time.Now()
	sum := newTotals(&lockedWriter{w: w})
	sum.figures, sum.allowEmpty = o.figures, o.allowEmpty
	if o.recordFile != "" {
		sum.recorder, err = newRecorder(ctx, o.recordFile)
		if err != nil {
			return 0, err
		}
	}
	defer func() { err = errors.Join(err, sum.recorder.close()) }()
	w = sum.w
	for _, st := range stages {
		if err := sum.runStage(ctx, st); err != nil {
			return sum.failed, err
		}
	}
	if fuzz := o.fuzz; fuzz.defaultTime > 0 {
		sum.stage = "fuzz"
		fuzzStart, failedBefore := time.Now(), sum.failed
		targets, err := fuzzTargets(ctx)
		if err != nil {
			// The test stages report which packages do not build.
			sum.failed++
			fmt.Fprintln(w, "testsum:", err)
		}
		for _, pattern := range fuzz.unused(targets) {
			sum.failed++
			fmt.Fprintln(w, "testsum: -fuzz-for: no fuzz target matches", pattern)
		}
		if err := sum.fuzz(ctx, targets, fuzz); err != nil {
			return sum.failed, err
		}
		sum.endStage("fuzz", fuzzStart, failedBefore)
	}
	printTimings(w, "slowest tests", slowest(sum.tests))
	printTimings(w, "slowest packages", slowest(sum.packages))
	printTimings(w, "stages", append(sum.stages, timing{"total", time.Since(start).Seconds()}))
	if len(sum.excuses) > 0 {
		fmt.Fprintf(w, "== inconclusive\n%s\n", strings.Join(sum.excuses, "\n"))
	}
	sum.digest.print(w)
	if sum.inconclusive > 0 {
		fmt.Fprintf(w, "%d inconclusive\n", sum.inconclusive)
	}
	if sum.skipped > 0 {
		fmt.Fprintf(w, "%d skipped\n", sum.skipped)
	}
	fmt.Fprintf(w, "%d passed, %d failed\n", sum.passed, sum.failed)
	if o.skippedFile != "" {
		return sum.failed, os.WriteFile(o.skippedFile, []byte(sum.skips.arguments()), 0o600)
	}
	return sum.failed, nil
}

// lockedWriter serializes writes, because the stderr and the events of go test arrive
// on separate pipes.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer // guarded by mu
}

func (l *lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(b)
}
