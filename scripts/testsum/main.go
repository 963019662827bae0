// Testsum runs the stages of a test tier and adds up the results.
//
//	testsum [-fuzz 3s [-fuzz-for regexp=10m]...] [-figures regexp] [-skipped file] -- 'name: command'...
//
// Stages run in order, also after a failure. A command is split at spaces. If it
// is go test, its tests are counted and it takes one more option: -only-tag=TAG
// runs only the tests whose files need that build tag (write all flags as
// -name=value). Any other command counts as one failure if it fails.
//
// With -fuzz, every fuzz target of the module then runs for that long, or for the
// time of the first -fuzz-for that matches its name.
//
// With -skipped, the file receives the arguments with which go test runs only the tests
// that were skipped, in whole or in part.
//
// The output of passing tests is hidden unless their names match -figures. The
// summary lists the slowest tests and packages, the time of each stage, the causes of
// failures, and the sum:
//
//	412 passed, 0 failed
//
// A package that does not build, or that fails outside of its tests, counts as
// one failed. Subtests count as tests. The exit status is 1 when anything
// failed and 2 when testsum could not work at all.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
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
	flag.Parse()
	show, err := regexp.Compile(*figures)
	if err != nil {
		fmt.Fprintln(os.Stderr, "testsum: -figures:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	failed, err := run(ctx, os.Stdout, flag.Args(), fuzzPlan{*fuzz, overrides}, show, *skipped)
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "testsum:", err)
		os.Exit(2)
	case failed > 0:
		os.Exit(1)
	}
}

// run runs all stages and prints the summary.
func run(ctx context.Context, w io.Writer, operands []string, fuzz fuzzPlan, figures *regexp.Regexp, skippedFile string) (failed int, err error) {
	stages := make([]stage, len(operands))
	for i, operand := range operands {
		stages[i], err = parseStage(operand)
		if err != nil {
			return 0, err
		}
	}
	start := time.Now()
	sum := newTotals(&lockedWriter{w: w})
	sum.figures = figures
	w = sum.w
	for _, st := range stages {
		if err := sum.runStage(ctx, st); err != nil {
			return sum.failed, err
		}
	}
	if fuzz.defaultTime > 0 {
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
	sum.digest.print(w)
	if sum.skipped > 0 {
		fmt.Fprintf(w, "%d skipped\n", sum.skipped)
	}
	fmt.Fprintf(w, "%d passed, %d failed\n", sum.passed, sum.failed)
	if skippedFile != "" {
		return sum.failed, os.WriteFile(skippedFile, []byte(sum.skips.arguments()), 0o600)
	}
	return sum.failed, nil
}

// fuzzPlan sets how long each target is fuzzed. A defaultTime of 0 disables fuzzing.
type fuzzPlan struct {
	defaultTime time.Duration
	overrides   fuzzOverrides
}

func (f fuzzPlan) timeFor(t target) time.Duration {
	for _, e := range f.overrides {
		if e.names.MatchString(t.name) {
			return e.time
		}
	}
	return f.defaultTime
}

// unused returns the overrides that match no target. A renamed target would otherwise
// silently get the default time.
func (f fuzzPlan) unused(targets []target) (patterns []string) {
	for _, e := range f.overrides {
		if !slices.ContainsFunc(targets, func(t target) bool { return e.names.MatchString(t.name) }) {
			patterns = append(patterns, e.names.String())
		}
	}
	return patterns
}

// fuzzOverrides holds the values of -fuzz-for.
type fuzzOverrides []fuzzOverride

type fuzzOverride struct {
	names *regexp.Regexp
	time  time.Duration
}

// String implements flag.Value.
func (e *fuzzOverrides) String() string {
	var parts []string
	for _, x := range *e {
		parts = append(parts, x.names.String()+"="+x.time.String())
	}
	return strings.Join(parts, " ")
}

// Set implements flag.Value.
func (e *fuzzOverrides) Set(text string) error {
	at := strings.LastIndex(text, "=")
	if at < 0 {
		return errors.New("want regexp=duration")
	}
	names, err := regexp.Compile(text[:at])
	if err != nil {
		return err
	}
	duration, err := time.ParseDuration(text[at+1:])
	if err != nil {
		return err
	}
	if duration <= 0 {
		return errors.New("the time must be positive")
	}
	*e = append(*e, fuzzOverride{names, duration})
	return nil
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

// event is one line of go test -json (go doc test2json).
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds; of tests and packages that have ended
}

// totals counts test events and prints the relevant output.
type totals struct {
	w       io.Writer
	figures *regexp.Regexp // names of tests whose log is shown; nil: none

	mu                      sync.Mutex // guards the fields below, as fuzz targets run concurrently
	ended                   int        // finished tests, with any result
	passed, failed, skipped int
	skips                   selection
	digest                  digest
	buffered                map[string][]string // output of tests that have not ended, by package and test
	failedTests             map[string]int      // by package
	tests, packages, stages []timing
	deadlineOnly            map[string]bool // packages whose only failure matched isDeadlineRace
}

func newTotals(w io.Writer) *totals {
	return &totals{w: w, buffered: map[string][]string{}, failedTests: map[string]int{}, deadlineOnly: map[string]bool{}}
}

// goTest runs go test once. Failing tests are counted, not returned as an error.
func (s *totals) goTest(ctx context.Context, args []string) error {
	cmd := s.command(ctx, "go", append([]string{"test", "-json"}, args...)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	sawFailure := s.read(out)
	err = cmd.Wait()
	if ctx.Err() != nil {
		return fmt.Errorf("interrupted: %w", context.Cause(ctx))
	}
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return fmt.Errorf("go test: %w", err)
	}
	if err != nil && !sawFailure {
		s.failed++ // go test failed without naming a package
	}
	clear(s.deadlineOnly)
	return nil
}

// isDeadlineRace reports whether a fuzz target failed only because its time was up. Up
// to Go 1.26, the end of -fuzztime is sometimes reported as a failure
// (golang/go#75804). A real failure has additional output.
func isDeadlineRace(test string, output []string) bool {
	if !strings.HasPrefix(test, "Fuzz") {
		return false
	}
	matches := 0
	for _, line := range output {
		line = strings.TrimSpace(line)
		switch {
		case line == "context deadline exceeded":
			matches++
		case line == "", strings.HasPrefix(line, "fuzz: "), strings.HasPrefix(line, "=== RUN "), strings.HasPrefix(line, "--- FAIL: "):
		default:
			return false
		}
	}
	return matches == 1
}

// read consumes the events of one run and reports whether any of them is a failure.
func (s *totals) read(r io.Reader) (sawFailure bool) {
	lines := bufio.NewReader(r)
	for {
		line, err := lines.ReadString('\n')
		var e event
		switch {
		case json.Unmarshal([]byte(line), &e) == nil:
			sawFailure = sawFailure || e.Action == "fail"
			s.mu.Lock()
			s.add(e)
			s.mu.Unlock()
		case line != "":
			fmt.Fprint(s.w, line) // not an event: output of the go command
		}
		if err != nil {
			return sawFailure
		}
	}
}

// endedCount returns the number of finished tests.
func (s *totals) endedCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended
}

// add counts one event. A test's output is buffered until the test ends, and printed
// only if it failed or was skipped. A package's output is printed immediately.
func (s *totals) add(e event) {
	key := e.Package + " " + e.Test
	switch e.Action {
	case "output", "build-output":
		switch {
		case e.Test == "" && (e.Output == "PASS\n" || e.Output == "FAIL\n"):
			// redundant with the package's summary line
		case e.Test == "":
			fmt.Fprint(s.w, e.Output)
		default:
			s.buffered[key] = append(s.buffered[key], e.Output)
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			s.packages = append(s.packages, timing{e.Package, e.Elapsed})
			s.addPackage(e)
			return
		}
		s.ended++
		if !strings.Contains(e.Test, "/") {
			s.tests = append(s.tests, timing{key, e.Elapsed})
		}
		if e.Action == "fail" && isDeadlineRace(e.Test, s.buffered[key]) {
			fmt.Fprintf(s.w, "%s: time was up, nothing was found (golang/go#75804)\n", e.Test)
			s.deadlineOnly[e.Package], e.Action = true, "pass"
		}
		switch {
		case e.Action != "pass":
			fmt.Fprint(s.w, strings.Join(s.buffered[key], ""))
		case s.figures != nil && s.figures.MatchString(e.Test):
			s.show(e.Test, s.buffered[key])
		}
		s.digest.addRaces(s.buffered[key])
		if e.Action == "fail" {
			s.digest.addFailure(e.Test, s.buffered[key])
		}
		delete(s.buffered, key)
		switch e.Action {
		case "pass":
			s.passed++
		case "skip":
			s.skipped++
			s.skips.add(e.Package, e.Test)
		default:
			s.failed++
			s.failedTests[e.Package]++
		}
	}
}

// logPrefix matches the file and line that t.Log prepends.
var logPrefix = regexp.MustCompile(`^\s+\w+_test\.go:\d+: `)

// show prints the log lines of a passing test.
func (s *totals) show(test string, lines []string) {
	for _, line := range lines {
		if at := logPrefix.FindString(line); at != "" {
			fmt.Fprintf(s.w, "%s: %s", test, line[len(at):])
		}
	}
}

// addPackage handles the end of a package. It counts a failure only if the package
// failed without a failing test (build, TestMain, data race, panic, timeout).
func (s *totals) addPackage(e event) {
	if e.Action != "fail" {
		return
	}
	if s.failedTests[e.Package] == 0 && !s.deadlineOnly[e.Package] {
		s.failed++
	}
	// Print the output of unfinished tests, which holds the cause.
	for key, lines := range s.buffered {
		if strings.HasPrefix(key, e.Package+" ") {
			fmt.Fprint(s.w, strings.Join(lines, ""))
			s.digest.addRaces(lines)
			s.digest.addFailure(key, lines)
			delete(s.buffered, key)
		}
	}
	s.failedTests[e.Package] = 0 // reset for the next run
}
