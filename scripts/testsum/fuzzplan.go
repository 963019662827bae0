package main

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
)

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
	pattern, length, ok := strings.CutLast(text, "=")
	if !ok {
		return errors.New("want regexp=duration")
	}
	names, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	duration, err := time.ParseDuration(length)
	if err != nil {
		return err
	}
	if duration <= 0 {
		return errors.New("the time must be positive")
	}
	*e = append(*e, fuzzOverride{names, duration})
	return nil
}
