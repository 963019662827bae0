package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

var testFunc = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)

// errNoTests is the error of a filter that matches no test.
var errNoTests = errors.New("no test")

// filter holds the arguments of go test that choose its tests.
type filter struct {
	onlyTags   []string
	onlyPrefix string
	run, skip  string // patterns of go test
	tags       []string
	patterns   []string // of packages
	flags      []string // all that go test still needs
}

func parseFilter(args []string) (f filter) {
	for _, arg := range args {
		switch name, value, _ := strings.Cut(arg, "="); {
		case name == "-only-tag":
			f.onlyTags = strings.Split(value, ",")
		case name == "-only-prefix":
			f.onlyPrefix = value
		case name == "-run":
			f.run = value
		case name == "-skip":
			f.skip, f.flags = value, append(f.flags, arg)
		case name == "-tags":
			f.tags, f.flags = strings.Split(value, ","), append(f.flags, arg)
		case strings.HasPrefix(name, "-"):
			f.flags = append(f.flags, arg)
		default:
			f.patterns = append(f.patterns, arg)
		}
	}
	if slices.Contains(f.flags, "-race") {
		f.tags = append(f.tags, "race")
	}
	return f
}

// expandOnlyTag replaces -only-tag, -only-prefix, -run and the package patterns in the arguments of
// go test by the tests that match them all, and their packages. Without it, go test would repeat
// all untagged tests in every stage, and link packages that have nothing to run.
func expandOnlyTag(ctx context.Context, args []string) ([]string, error) {
	f := parseFilter(args)
	if f.onlyTags == nil {
		return args, nil
	}
	top, subtests, hasSubtests := strings.Cut(f.run, "/")
	run, runErr := regexp.Compile(top)
	skip, skipErr := regexp.Compile(cmp.Or(f.skip, "^$")) // one for subtests matches no name here
	files, err := f.taggedFiles(ctx)
	if err := errors.Join(runErr, skipErr, err); err != nil {
		return nil, err
	}
	tests, packages := map[string]bool{}, map[string]bool{}
	for file, pkg := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, match := range testFunc.FindAllStringSubmatch(string(source), -1) {
			if name := match[1]; strings.HasPrefix(name, f.onlyPrefix) && run.MatchString(name) && !skip.MatchString(name) {
				tests[name], packages[pkg] = true, true
			}
		}
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("%w needs the build tag %s and has a matching name", errNoTests, strings.Join(f.onlyTags, " and "))
	}
	pattern := "-run=^(" + strings.Join(slices.Sorted(maps.Keys(tests)), "|") + ")$"
	if hasSubtests {
		pattern += "/" + subtests
	}
	// The packages come before the flags, because go test passes on all that follows a flag of the tests.
	return slices.Concat([]string{pattern}, slices.Sorted(maps.Keys(packages)), f.flags), nil
}

// taggedFiles maps the path of each test file that needs all of f.onlyTags to its package.
func (f filter) taggedFiles(ctx context.Context) (map[string]string, error) {
	with, err := testFiles(ctx, f.tags, f.patterns)
	if err != nil {
		return nil, err
	}
	for _, needed := range f.onlyTags {
		without, err := testFiles(ctx, slices.DeleteFunc(slices.Clone(f.tags), func(tag string) bool { return tag == needed }), f.patterns)
		if err != nil {
			return nil, err
		}
		maps.DeleteFunc(with, func(file, _ string) bool { return without[file] != "" })
	}
	return with, nil
}

// testFiles maps the path of each test file that is built with tags to its package.
func testFiles(ctx context.Context, tags, patterns []string) (map[string]string, error) {
	const row = "{{$.ImportPath}} {{$.Dir}}/{{.}}\n"
	const format = "{{range .TestGoFiles}}" + row + "{{end}}{{range .XTestGoFiles}}" + row + "{{end}}"
	cmd := exec.CommandContext(ctx, "go", append([]string{"list", "-e", "-find", "-tags=" + strings.Join(tags, ","), "-f", format}, patterns...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		pkg, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[file] = pkg
	}
	return files, nil
}
