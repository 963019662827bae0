package main

import (
	"slices"
	"strings"
)

// selection is a set of top-level tests.
type selection struct{ packages, tests []string }

// add adds a test, or the top-level test of a subtest.
func (s *selection) add(pkg, test string) {
	top, _, _ := strings.Cut(test, "/")
	s.packages, s.tests = append(s.packages, pkg), append(s.tests, top)
}

// arguments returns the arguments with which go test runs the tests.
func (s *selection) arguments() string {
	join := func(names []string, separator string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), separator)
	}
	return "-run=^(" + join(s.tests, "|") + ")$ " + join(s.packages, " ")
}
