package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

var testFunc = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)

// expandOnlyTag replaces -only-tag=TAG and the package patterns in the arguments
// of go test by the tests, and their packages, whose files need that build tag, or each
// tag of a comma-separated list.
// Without it, go test would repeat all untagged tests in every stage.
func expandOnlyTag(ctx context.Context, args []string) ([]string, error) {
	var only, tags, flags, patterns []string
	for _, arg := range args {
		switch name, value, _ := strings.Cut(arg, "="); {
		case name == "-only-tag":
			only = strings.Split(value, ",")
		case name == "-tags":
			tags, flags = strings.Split(value, ","), append(flags, arg)
		case strings.HasPrefix(name, "-"):
			flags = append(flags, arg)
		default:
			patterns = append(patterns, arg)
		}
	}
	if only == nil {
		return args, nil
	}
	if slices.Contains(flags, "-race") {
		tags = append(tags, "race")
	}
	with, err := testFiles(ctx, tags, patterns)
	if err != nil {
		return nil, err
	}
	for _, needed := range only {
		without, err := testFiles(ctx, slices.DeleteFunc(slices.Clone(tags), func(tag string) bool { return tag == needed }), patterns)
		if err != nil {
			return nil, err
		}
		maps.DeleteFunc(with, func(file, _ string) bool { return without[file] != "" })
	}
	tests, packages := map[string]bool{}, map[string]bool{}
	for file, pkg := range with {
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, match := range testFunc.FindAllSubmatch(source, -1) {
			tests[string(match[1])], packages[pkg] = true, true
		}
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("no test needs the build tag %s", strings.Join(only, " and "))
	}
	// First, so that an explicit -run overrides it.
	run := "-run=^(" + strings.Join(slices.Sorted(maps.Keys(tests)), "|") + ")$"
	return slices.Concat([]string{run}, flags, slices.Sorted(maps.Keys(packages))), nil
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
