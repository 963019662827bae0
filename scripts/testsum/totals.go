package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"sync"
)

// event is one line of go test -json (go doc test2json).
type event struct {
	Action, Package, Test, Output string
	Key, Value                    string  // of an attribute
	Elapsed                       float64 // seconds; of tests and packages that have ended
}

// key identifies the event's test, or its package.
func (e event) key() string { return e.Package + " " + e.Test }

// totals counts test events and prints the relevant output.
type totals struct {
	w          io.Writer
	figures    *regexp.Regexp // names of tests whose log is shown; nil: none
	stage      string         // the name of the running one
	env        []string       // its variables
	allowEmpty bool           // a stage whose filter matches no test does not fail

	mu                      sync.Mutex // guards the fields below, as fuzz targets run concurrently
	ended                   int        // finished tests, with any result
	passed, failed, skipped int
	inconclusive            int
	evidence                map[string][]string // of running tests that are inconclusive, by package and test
	excuses                 []string            // the evidence of those that have ended
	recorder                *recorder
	skips                   selection
	digest                  digest
	buffered                map[string][]string // output of tests that have not ended, by package and test
	failedTests             map[string]int      // by package
	tests, packages, stages []timing
}

func newTotals(w io.Writer) *totals {
	return &totals{w: w, buffered: map[string][]string{}, evidence: map[string][]string{}, failedTests: map[string]int{}}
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
	return nil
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
	key := e.key()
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
	case "run", "cont":
		s.recorder.start(e)
	case "attr":
		if e.Key == inconclusive {
			s.evidence[key] = append(s.evidence[key], e.Value)
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			s.addPackage(e)
		} else {
			s.addTest(e)
		}
	}
}

// inconclusive is a result, and the attribute with which internal/test/realtime reports it.
const inconclusive = "inconclusive"

// addTest handles the end of a test.
func (s *totals) addTest(e event) {
	key, result := e.key(), e.Action
	output, evidence := s.buffered[key], s.evidence[key]
	delete(s.buffered, key)
	delete(s.evidence, key)
	s.ended++
	if !strings.Contains(e.Test, "/") {
		s.tests = append(s.tests, timing{key, e.Elapsed})
	}
	if result != "fail" && len(evidence) > 0 {
		result = inconclusive
	}
	switch {
	case result != "pass":
		fmt.Fprint(s.w, strings.Join(output, ""))
	case s.figures != nil && s.figures.MatchString(e.Test):
		s.show(e.Test, output)
	}
	s.digest.addRaces(output)
	s.recorder.end(s.stage, e, result)
	switch result {
	case "pass":
		s.passed++
	case "skip":
		s.skipped++
		s.skips.add(e.Package, e.Test)
	case inconclusive:
		s.inconclusive++
		s.excuses = append(s.excuses, e.Test+": "+strings.Join(evidence, "; "))
	default:
		s.failed++
		s.failedTests[e.Package]++
		s.digest.addFailure(e.Test, output)
	}
}

// logPrefix matches the file and line that t.Log prepends.
var logPrefix = regexp.MustCompile(`^\s+\w+_test\.go:\d+: `)

// show prints the log lines of a passing test. A long line comes in several pieces of output.
func (s *totals) show(test string, output []string) {
	for line := range strings.Lines(strings.Join(output, "")) {
		if at := logPrefix.FindString(line); at != "" {
			fmt.Fprintf(s.w, "%s: %s", test, line[len(at):])
		}
	}
}

// addPackage handles the end of a package. It counts a failure only if the package
// failed without a failing test (build, TestMain, data race, panic, timeout).
func (s *totals) addPackage(e event) {
	s.packages = append(s.packages, timing{e.Package, e.Elapsed})
	s.recorder.end(s.stage, e, e.Action)
	if e.Action != "fail" {
		return
	}
	if s.failedTests[e.Package] == 0 {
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
